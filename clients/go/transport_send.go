package rollcall

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"sync/atomic"

	"rollcall.example/rollcall/internal/identity"
	"rollcall.example/rollcall/internal/routing"
)

// sender sends one request repeatedly, and finds out whether an attempt has sent anything.
type sender struct {
	request     *http.Request
	host        string           // Replaces the instance's address in the Host header.
	body        *heldBody        // The streamed body of the last attempt.
	mutual      *identity.Mutual // Of the last attempt; nil if it goes as registered.
	repeated    bool
	unsent      bool // The last attempt has failed, and has certainly sent nothing.
	unconnected bool // The last attempt has failed while it waited for a connection.
}

func (s *sender) send(base http.RoundTripper, target *routing.Target) (response *http.Response, err error) {
	outgoing := s.addressed(target)
	s.unsent, s.unconnected = false, false
	if hasStreamedBody(s.request) {
		s.body = &heldBody{source: s.request.Body}
		outgoing.Body = s.body
	} else if s.repeated && s.request.GetBody != nil {
		if outgoing.Body, err = s.request.GetBody(); err != nil {
			return nil, bodyError{err}
		}
	}
	s.repeated = true
	// HTTP/2 would keep a connection that a NAT has forgotten. Pings are no remedy, since gRPC servers forbid them.
	outgoing.Close = outgoing.Close || outgoing.Header.Get("Upgrade") == "" && target.TimedOut().Swap(false)
	var trace *connectionTrace
	isTLS := outgoing.URL.Scheme == "https"
	if _, hasDeadline := outgoing.Context().Deadline(); isTLS || hasDeadline {
		trace = &connectionTrace{}
		outgoing = trace.follow(outgoing)
	}
	if response, err = base.RoundTrip(outgoing); err != nil {
		s.unconnected = trace.hasFailed()
		s.unsent = (isDialError(err) || isTLS && s.unconnected) && (s.body == nil || s.body.withdraw())
		if isLate(s.request) || isTimeout(err) {
			target.TimedOut().Store(true)
		}
	}
	return response, err
}

// finish ends the last attempt's hold on a streamed body.
func (s *sender) finish() {
	if s.body != nil {
		s.body.release()
	}
}

// addressed returns a shallow copy of the request for one target, in a single allocation.
func (s *sender) addressed(target *routing.Target) *http.Request {
	c := &struct {
		request http.Request
		url     url.URL
	}{*s.request, *s.request.URL}
	c.request.URL, c.url.Host = &c.url, target.HostPort
	if s.request.Host == "" || s.request.Host == s.request.URL.Host {
		c.request.Host = s.host
	}
	c.url.Scheme = s.scheme(target)
	return &c.request
}

func (s *sender) scheme(target *routing.Target) string {
	if s.mutual != nil {
		return "https"
	}
	return s.ownScheme(target)
}

// ownScheme returns the scheme that the call would have without a rule.
func (s *sender) ownScheme(target *routing.Target) string {
	if target.Endpoint.Protocol == "https" {
		return "https"
	}
	return s.request.URL.Scheme
}

func isDialError(err error) bool {
	failure, ok := errors.AsType[*net.OpError](err)
	return ok && failure.Op == "dial"
}

// bodyError is a failure of GetBody.
type bodyError struct{ error }

// connectionTrace recognizes failed handshakes and deadlines during a dial, whose errors look like those of later stages.
type connectionTrace struct{ wanted, connected atomic.Bool }

func (c *connectionTrace) follow(request *http.Request) *http.Request {
	return request.WithContext(httptrace.WithClientTrace(request.Context(), &httptrace.ClientTrace{
		GetConn: func(string) { c.wanted.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { c.connected.Store(true) },
	}))
}

func (c *connectionTrace) hasFailed() bool { return c != nil && c.wanted.Load() && !c.connected.Load() }

// heldBody delays the closing of a body that was never read, so that another attempt can send it.
type heldBody struct {
	source io.ReadCloser

	mu               sync.Mutex
	released, closed bool
}

func (b *heldBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	closed := b.closed
	b.released = b.released || !closed
	b.mu.Unlock()
	if closed {
		return 0, http.ErrBodyReadAfterClose
	}
	return b.source.Read(p)
}

func (b *heldBody) Close() error { return b.set(&b.closed) }

func (b *heldBody) release() { _ = b.set(&b.released) }

// set closes the source once both flags are set.
func (b *heldBody) set(flag *bool) error {
	b.mu.Lock()
	wasSet := *flag
	*flag = true
	isDue := !wasSet && b.released && b.closed
	b.mu.Unlock()
	if isDue {
		return b.source.Close()
	}
	return nil
}

// withdraw takes an unread body from its attempt, and reports whether it was unread.
func (b *heldBody) withdraw() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = b.closed || !b.released
	return !b.released
}
