package rollcall

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	. "rollcall.example/rollcall/internal/membertest"
)

func TestEachAttemptHasASpan(t *testing.T) {
	type spanKey struct{}
	var ended string
	tracer := func(ctx context.Context, namespace, service string, target Target) (context.Context, func(string)) {
		Equal(t, ctx.Value(spanKey{}), nil)
		return context.WithValue(ctx, spanKey{}, target.HostPort()), func(errorType string) {
			ended += fmt.Sprintln(namespace, service, target.ID, target.Version, errorType)
		}
	}
	scripted(t, Config{Tracer: tracer}, func(t *testing.T, n *Network, c *Client) {
		answer, statuses := Answer("one", 1, "a", "b"), map[string]int{"a:80": 503, "b:80": 200}
		answer.Targets[1].Priority = 1
		web := httpClient(n, c, func(r *http.Request) (*http.Response, error) {
			Equal(t, r.Context().Value(spanKey{}), any(r.URL.Host))
			return &http.Response{StatusCode: statuses[r.URL.Host], Body: http.NoBody}, nil
		}, answer, "http https")
		Check(t, errorOf(web.Get("http://web/")))
		Equal(t, ended, "default web a v1 UNAVAILABLE\ndefault web b v1 \n")
	})
}

func TestACallWithoutAnInstanceHasASpan(t *testing.T) {
	var ended string
	tracer := func(ctx context.Context, namespace, service string, _ Target) (context.Context, func(string)) {
		return ctx, func(errorType string) { ended += namespace + " " + service + " " + errorType }
	}
	scripted(t, Config{Tracer: tracer}, func(t *testing.T, n *Network, c *Client) {
		web := httpClient(n, c, nil, Answer("one", 1), "http https")
		Equal(t, errorOf(web.Get("http://web/")) != nil, true)
		Equal(t, ended, "default web NOT_CALLABLE")
	})
}
