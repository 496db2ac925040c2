package rollcall

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"rollcall.example/rollcall/internal/figures"
	"rollcall.example/rollcall/internal/routing"
)

// watchedBody turns a successful attempt into an error if its response breaks, and into an abandoned one if a
// deadline or cancellation fails a read. The span ends with the body, as that of otelhttp does.
type watchedBody struct {
	source  io.ReadCloser
	request *http.Request
	attempt attempt
	reason  figures.Reason
	endless bool
	latency time.Duration
	open    figures.OpenBody
	span    routing.Span
	begun   atomic.Bool
	ended   atomic.Bool
	// Since the headers. Another goroutine may close the body during a read.
	lastPart, longestPause atomic.Int64
}

// hasBody is false for an upgraded connection, whose type the program relies on.
func hasBody(response *http.Response) bool {
	_, isConnection := response.Body.(io.Writer)
	return response.Body != nil && response.Body != http.NoBody && !isConnection
}

// isEventStream is true for a body that may have no other end than its cancellation, so only a timeout abandons it.
func isEventStream(response *http.Response) bool {
	mediaType, _, _ := strings.Cut(response.Header.Get("Content-Type"), ";")
	return strings.EqualFold(strings.TrimSpace(mediaType), "text/event-stream")
}

func (b *watchedBody) Read(p []byte) (int, error) {
	// Nobody waits for a body that is left unread.
	if b.reason == figures.OK && !b.begun.Swap(true) {
		b.attempt.service.Meter.Opened(&b.open)
	}
	n, err := b.source.Read(p)
	b.received()
	if err != nil {
		b.end(err)
	}
	return n, err
}

// received returns the longest pause so far.
func (b *watchedBody) received() time.Duration {
	now := int64(time.Since(b.open.Start))
	longest := max(b.longestPause.Load(), now-b.lastPart.Swap(now))
	b.longestPause.Store(longest)
	return time.Duration(longest)
}

func (b *watchedBody) Close() error {
	b.end(io.EOF)
	return b.source.Close()
}

func (b *watchedBody) end(err error) {
	if b.ended.Swap(true) {
		return
	}
	b.attempt.service.Meter.Closed(&b.open)
	outcome, endpoint := routing.Succeeded, b.attempt.target.Endpoint
	switch {
	case err != io.EOF && !hasGivenUp(b.request, err):
		outcome = routing.Erred
		b.attempt.service.Meter.FailLate(endpoint.Version, endpoint.Id, b.latency)
	case b.reason != figures.OK:
	case err == io.EOF, b.endless && !isLate(b.request) && !errors.Is(err, context.DeadlineExceeded):
		b.attempt.service.Meter.Paused(endpoint.Version, endpoint.Id, b.received())
	default:
		b.attempt.service.Meter.AbandonLate(endpoint.Version, endpoint.Id, b.latency)
	}
	b.span.End(outcome)
}

// hasGivenUp includes deadlines, which also end healthy streams. A base transport may have a context of its own.
func hasGivenUp(request *http.Request, err error) bool {
	return request.Context().Err() != nil || isLate(request) ||
		errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		strings.HasPrefix(err.Error(), "net/http: request canceled")
}
