package rollcall

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"rollcall.example/rollcall/internal/routing"
)

// secure reads the service's TLS settings for the next attempt. It fails if nothing may be sent.
func (t *transport) secure(s *sender, service *routing.Service) (err error) {
	if s.mutual, err = service.Security(); s.mutual == nil {
		return err
	}
	//lint:ignore SA1019 Programs still set DialTLS.
	if base, _ := t.base.(*http.Transport); base == nil || base.DialTLSContext != nil || base.DialTLS != nil {
		return invalidField("base", "%s is called with mutual TLS, which needs nil or an *http.Transport without a TLS "+
			"dialer; wrap the result of Transport instead", s.request.URL.Host)
	}
	return nil
}

// returnSecurely handles a redirect of another host, such as a login page, back to an instance of the first service.
func (t *transport) returnSecurely(response *http.Response, first *http.Request) {
	f, err := t.client.follower.feed(t.queryFor(first.URL))
	if err != nil {
		return
	}
	if mutual, _ := f.service.Security(); mutual != nil {
		keepSecure(response, first, f.service, mutual.Config.ServerName, t.names.Host, first.Host)
	}
}

// keepSecure leads a redirect to any instance or name of the service to its URL, since those would get plaintext.
func keepSecure(response *http.Response, own *http.Request, service *routing.Service, names ...string) {
	to, err := url.Parse(response.Header.Get("Location"))
	if err != nil || to.Host == "" {
		return
	}
	names = append(names, own.URL.Host)
	// A proxy forwards its public name, and the redirect to HTTPS is meant for its client.
	if to.Scheme != "https" {
		names = append(names, own.Host)
	}
	hosts := slices.Clone(names)
	targets, _ := service.Targets()
	for _, target := range targets {
		hosts = append(hosts, target.HostPort)
		for _, name := range names {
			hosts = append(hosts, fmt.Sprintf("%s:%d", name, target.Endpoint.Port))
		}
	}
	withoutPort := func(host string) string { return strings.TrimSuffix(strings.TrimSuffix(host, ":80"), ":443") }
	if slices.ContainsFunc(hosts, func(host string) bool { return strings.EqualFold(withoutPort(host), withoutPort(to.Host)) }) {
		to.Scheme, to.Host = own.URL.Scheme, own.URL.Host
		response.Header.Set("Location", to.String())
	}
}
