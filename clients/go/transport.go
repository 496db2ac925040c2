package rollcall

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"rollcall.example/rollcall/internal/routing"
)

// Transport returns a round tripper that sends a request for http://orders/list to an instance of the service orders.
//
// If the instance is unreachable, or responds with 502, 503 or 504, up to two others are tried. That requires an
// idempotent method, an Idempotency-Key header, or a request that was never sent; a body also needs GetBody.
//
// The requests are sent by base. If it is nil, they use no proxy, and a connection may take 1 s.
func (c *Client) Transport(base http.RoundTripper, options ...QueryOption) http.RoundTripper {
	if base == nil {
		base = c.http
	}
	return &transport{client: c, base: base, query: queryOf(options)}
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
	client *Client
	base   http.RoundTripper
	query  routing.Query
}

func (t *transport) CloseIdleConnections() { (&http.Client{Transport: t.base}).CloseIdleConnections() }

func (t *transport) RoundTrip(request *http.Request) (*http.Response, error) {
	if leavesService(request) {
		return t.base.RoundTrip(request)
	}
	a, err := t.firstAttempt(request)
	if err != nil {
		if request.Body != nil {
			request.Body.Close()
		}
		return nil, err
	}
	var tried []*routing.Target
	for {
		outgoing := addressed(request, a.target)
		if len(tried) > 0 && request.GetBody != nil {
			if outgoing.Body, err = request.GetBody(); err != nil {
				return nil, err
			}
		}
		response, err := t.base.RoundTrip(outgoing)
		outcome := outcomeOf(request, response, err)
		a.service.Done(a.target, a.start, outcome)
		if (outcome == routing.Unavailable || outcome == routing.NoResponse) && mayRetry(request, err) {
			tried, a.start = append(tried, a.target), time.Now()
			if next := a.service.Retry(a.start, tried); next != nil {
				if a.target = next; err == nil {
					response.Body.Close()
				}
				continue
			}
		}
		if err != nil {
			return nil, instanceError{a.target, err}
		}
		response.Request = request
		return response, nil
	}
}

func (t *transport) firstAttempt(request *http.Request) (attempt, error) {
	query := t.query
	query.Service, query.Protocols = request.URL.Host, "http https"
	if request.URL.Scheme == "https" {
		query.Protocols = "https"
	} else if request.URL.Scheme != "http" {
		return attempt{}, invalidField("URL", "write http://SERVICE/PATH or https://SERVICE/PATH")
	}
	if strings.Contains(query.Service, ":") {
		return attempt{}, invalidField("URL", "%q is not a service; write http://SERVICE/PATH, without a port", query.Service)
	}
	return t.client.firstAttempt(request.Context(), query)
}

// leavesService reports whether a redirect has led to another host, which is an address rather than a service.
func leavesService(request *http.Request) bool {
	first := request
	for first.Response != nil && first.Response.Request != nil {
		first = first.Response.Request
	}
	return first.URL.Host != request.URL.Host
}

// addressed returns a shallow copy of the request for one target, in a single allocation.
func addressed(request *http.Request, target *routing.Target) *http.Request {
	c := &struct {
		request http.Request
		url     url.URL
	}{*request, *request.URL}
	c.request.URL, c.url.Host = &c.url, target.HostPort
	if request.Host == request.URL.Host {
		c.request.Host = ""
	}
	if target.Endpoint.Protocol == "https" {
		c.url.Scheme = "https"
	}
	return &c.request
}

func outcomeOf(request *http.Request, response *http.Response, err error) routing.Outcome {
	switch {
	case err == nil && response.StatusCode < http.StatusInternalServerError:
		return routing.Succeeded
	case err == nil && response.StatusCode >= http.StatusBadGateway && response.StatusCode <= http.StatusGatewayTimeout:
		return routing.Unavailable
	case err == nil:
		return routing.Erred
	case isLate(request):
		return routing.NoResponse
	case request.Context().Err() != nil || mayBeCallersFault(request, err):
		return routing.Erred
	}
	return routing.NoResponse
}

// mayBeCallersFault covers invalid requests, for which net/http has no error types, and failures of streamed bodies.
func mayBeCallersFault(request *http.Request, err error) bool {
	text := err.Error()
	return strings.HasPrefix(text, "net/http: invalid ") || strings.Contains(text, "http: ContentLength=") ||
		hasStreamedBody(request) && !wasNotSent(err)
}

// isLate reads the clock, because http.Client.Timeout may end a request just before its context.
func isLate(request *http.Request) bool {
	deadline, ok := request.Context().Deadline()
	return ok && !time.Now().Before(deadline)
}

func hasStreamedBody(request *http.Request) bool {
	return request.Body != nil && request.Body != http.NoBody && request.GetBody == nil
}

func wasNotSent(err error) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	return ok && failure.Op == "dial"
}

func mayRetry(request *http.Request, err error) bool {
	if request.Context().Err() != nil || isLate(request) || hasStreamedBody(request) {
		return false
	}
	switch request.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace, http.MethodPut, http.MethodDelete:
		return true
	}
	return request.Header.Get("Idempotency-Key") != "" || wasNotSent(err)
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
func (e instanceError) Timeout() bool {
	failure, ok := errors.AsType[net.Error](e.cause)
	return ok && failure.Timeout()
}
