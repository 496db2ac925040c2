package rollcall

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"rollcall.example/rollcall/internal/figures"
	"rollcall.example/rollcall/internal/routing"
)

// Transport returns a round tripper that sends a request for http://orders/list to an instance of the service orders.
//
// If the instance is unreachable, or responds with 502, 503 or 504, up to two others are tried. That requires an
// idempotent method, an Idempotency-Key header, or a request that was never sent; a sent body also needs GetBody.
//
// With HTTPS, a certificate may be for the instance's address or, unless base wraps its [http.Transport], for the
// service's name.
//
// A service that restricts its callers is called with mutual TLS, which needs nil or an [http.Transport] as base.
//
// The requests are sent by base. If it is nil, they use no proxy, and a connection may take 1 s.
func (c *Client) Transport(base http.RoundTripper, options ...QueryOption) http.RoundTripper {
	if base == nil {
		base = c.http
	}
	t := &transport{client: c, base: base, namable: namable(base), query: queryOf(options)}
	t.names, t.query.Names = t.query.Names, routing.Names{}
	return t
}

func newBaseTransport() *http.Transport {
	return &http.Transport{
		// A dead machine does not refuse connections, and the call needs time for another instance.
		DialContext:           (&net.Dialer{Timeout: time.Second}).DialContext,
		ForceAttemptHTTP2:     true,
		MaxIdleConns:          1000,
		MaxIdleConnsPerHost:   100,
		IdleConnTimeout:       90 * time.Second,
		TLSHandshakeTimeout:   10 * time.Second,
		ExpectContinueTimeout: time.Second,
	}
}

type transport struct {
	client  *Client
	base    http.RoundTripper
	namable *http.Transport
	query   routing.Query
	names   routing.Names
}

func (t *transport) CloseIdleConnections() {
	(&http.Client{Transport: t.base}).CloseIdleConnections()
	t.client.named.closeIdleConnections()
	for _, f := range t.client.follower.list() {
		if mutual, _ := f.service.Security(); mutual != nil {
			mutual.CloseIdleConnections()
		}
	}
}

func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	// A redirect to another host has an address rather than a service.
	if first := firstRequest(request); first.URL.Host != request.URL.Host {
		response, err := t.base.RoundTrip(request)
		if err == nil && response.StatusCode/100 == 3 {
			t.returnSecurely(response, first)
		}
		return response, err
	}
	a, err := t.firstAttempt(request)
	if err != nil {
		if request.Body != nil {
			request.Body.Close()
		}
		return nil, err
	}
	s := sender{request: request, host: t.names.Host}
	defer s.finish()
	var tried []*routing.Target
	for {
		if err := t.secure(&s, a.service); err != nil {
			a.service.Done(a.target, a.call, routing.Abandoned, figures.Abandoned)
			// After an attempt, the base or s.finish closes it.
			if request.Body != nil && !s.repeated {
				request.Body.Close()
			}
			return nil, err
		}
		ctx, span := a.service.StartSpan(request.Context(), a.target)
		if span != nil {
			s.request = request.WithContext(ctx)
		}
		response, err := t.send(&s, a.target)
		if failure, ok := err.(bodyError); ok {
			span.End(routing.Erred)
			return nil, failure.error
		}
		outcome, reason := outcomeOf(&s, response, err)
		latency := a.service.Done(a.target, a.call, outcome, reason)
		if outcome.IsSuccess() && hasBody(response) {
			response.Body = &watchedBody{
				source: response.Body, request: request, attempt: a, latency: latency, span: span,
				reason: reason, endless: isEventStream(response),
				open: figures.OpenBody{Version: a.target.Endpoint.Version, ID: a.target.Endpoint.Id, Start: time.Now()},
			}
		} else {
			span.End(outcome)
		}
		if (outcome == routing.Unavailable || outcome == routing.NoResponse) && mayRetry(&s) {
			tried = append(tried, a.target)
			if next := a.next(tried, err); next != nil {
				if err == nil {
					response.Body.Close()
				}
				a.service.Meter.Retried(a.target.Endpoint.Version, a.target.Endpoint.Id)
				a.target, a.call = next, a.service.Begin(next, time.Now())
				continue
			}
		}
		if err != nil {
			return nil, instanceError{a.target, err}
		}
		response.Request = request
		if response.StatusCode/100 == 3 {
			keepInService(response, s.scheme(a.target), cmp.Or(s.host, a.target.HostPort))
			if s.mutual != nil {
				keepSecure(response, request, a.service, s.mutual.Config.ServerName, s.host)
				keepInService(response, request.URL.Scheme, request.URL.Host)
			}
		}
		return response, nil
	}
}

// send accepts a certificate for the instance's address or the service's name, unless an option has a name.
func (t *transport) send(s *sender, target *routing.Target) (*http.Response, error) {
	if s.mutual != nil {
		defer s.mutual.Release()
		return s.send(s.mutual.Transport(t.base.(*http.Transport), s.ownScheme(target)), target)
	}
	if t.namable == nil || s.scheme(target) != "https" {
		return s.send(t.base, target)
	}
	as := func(named bool) (*http.Response, error) {
		if !named {
			return s.send(t.base, target)
		}
		return s.send(t.client.named.get(t.namable, cmp.Or(t.names.Server, s.request.URL.Host)), target)
	}
	named := t.names.Server != "" || target.Named().Load()
	response, first := as(named)
	if !s.unsent || t.names.Server != "" || isDialError(first) || isTimeout(first) || !mayRetry(s) {
		return response, first
	}
	response, err := as(!named)
	if s.unsent {
		return nil, fmt.Errorf("%w; with the other name: %w", first, err)
	}
	target.Named().Store(!named)
	return response, err
}

// next gives an only instance a second connection, since a lost SYN is repeated just after the dial timeout.
func (a attempt) next(tried []*routing.Target, err error) *routing.Target {
	if targets, _ := a.service.Targets(); len(targets) == 1 && len(tried) == 1 && isDialError(err) && isTimeout(err) {
		return targets[0]
	}
	return a.service.Retry(time.Now(), tried)
}

// keepInService makes a redirect to the called instance relative. net/http drops credentials for another host.
func keepInService(response *http.Response, scheme, host string) {
	port := ":80"
	if scheme == "https" {
		port = ":443"
	}
	to, err := url.Parse(response.Header.Get("Location"))
	if err != nil || to.Scheme != scheme || strings.TrimSuffix(to.Host, port) != strings.TrimSuffix(host, port) {
		return
	}
	if to.Scheme, to.Host, to.Path = "", "", cmp.Or(to.Path, "/"); strings.HasPrefix(to.Path, "//") || to.User != nil {
		to.Host = response.Request.URL.Host
	}
	response.Header.Set("Location", to.String())
}

func (t *transport) firstAttempt(request *http.Request) (attempt, error) {
	if t.names.Server != "" && t.namable == nil {
		return attempt{}, invalidField("base", "WithServerName needs nil, or an *http.Transport without a name or TLS dialer")
	}
	query := t.queryFor(request.URL)
	if request.URL.Scheme != "http" && request.URL.Scheme != "https" {
		return attempt{}, invalidField("URL", "write http://SERVICE/PATH or https://SERVICE/PATH")
	}
	if strings.Contains(query.Service, ":") {
		return attempt{}, invalidField("URL", "%q is not a service; write http://SERVICE/PATH, without a port", query.Service)
	}
	return t.client.firstAttempt(request.Context(), query)
}

func (t *transport) queryFor(to *url.URL) routing.Query {
	query := t.query
	query.Service, query.Protocols = to.Host, "http https"
	if to.Scheme == "https" {
		query.Protocols = "https"
	}
	return query
}

// firstRequest returns the request with which a series of redirects began.
func firstRequest(request *http.Request) *http.Request {
	for request.Response != nil && request.Response.Request != nil {
		request = request.Response.Request
	}
	return request
}

func outcomeOf(s *sender, response *http.Response, err error) (routing.Outcome, figures.Reason) {
	if err == nil {
		return outcomeOfStatus(response.StatusCode)
	}
	reason, late := routing.ReasonOf(err), isLate(s.request)
	if late {
		reason = figures.Timeout
	}
	if reason == figures.Timeout && (s.unconnected || isDialError(err)) {
		reason = figures.NoConnection
	}
	switch {
	case late:
		return routing.NoResponse, reason
	case s.request.Context().Err() != nil:
		return routing.Abandoned, figures.Abandoned
	case mayBeCallersFault(s, err):
		return routing.Erred, reason
	}
	return routing.NoResponse, reason
}

func outcomeOfStatus(status int) (routing.Outcome, figures.Reason) {
	switch {
	case status < http.StatusBadRequest:
		return routing.Succeeded, figures.OK
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return routing.Rejected, figures.Denied
	case status == http.StatusTooManyRequests:
		return routing.Rejected, figures.Throttled
	case status < http.StatusInternalServerError:
		return routing.Rejected, figures.Rejected
	case status >= http.StatusBadGateway && status <= http.StatusGatewayTimeout:
		return routing.Unavailable, figures.ServerError
	}
	return routing.Erred, figures.ServerError
}

// mayBeCallersFault covers invalid requests, for which net/http has no error types, and failures of streamed bodies.
func mayBeCallersFault(s *sender, err error) bool {
	text := err.Error()
	return strings.HasPrefix(text, "net/http: invalid ") || strings.Contains(text, "http: ContentLength=") ||
		hasStreamedBody(s.request) && !s.unsent && !isDialError(err)
}

// isLate reads the clock, because http.Client.Timeout may end a request just before its context.
func isLate(request *http.Request) bool {
	deadline, ok := request.Context().Deadline()
	return ok && !time.Now().Before(deadline)
}

func hasStreamedBody(request *http.Request) bool {
	return request.Body != nil && request.Body != http.NoBody && request.GetBody == nil
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

func mayRetry(s *sender) bool {
	request := s.request
	if request.Context().Err() != nil || isLate(request) {
		return false
	}
	if s.unsent || hasStreamedBody(request) {
		return s.unsent
	}
	switch request.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace, http.MethodPut, http.MethodDelete:
		return true
	}
	return request.Header.Get("Idempotency-Key") != ""
}

// instanceError names the instance in an error of the base transport.
type instanceError struct {
	target *routing.Target
	cause  error
}

func (e instanceError) Error() string {
	return fmt.Sprintf("instance %s at %s: %v", e.target.Endpoint.Id, e.target.HostPort, e.cause)
}

func (e instanceError) Unwrap() error { return e.cause }

// Timeout serves url.Error, which does not unwrap.
func (e instanceError) Timeout() bool { return isTimeout(e.cause) }
