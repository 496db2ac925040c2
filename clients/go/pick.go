package rollcall

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"rollcall.example/rollcall/internal/figures"
	"rollcall.example/rollcall/internal/routing"
)

// QueryOption selects the instances for [Client.Pick], [Client.Instances] and [Client.Transport].
type QueryOption func(*routing.Query)

// WithNamespace looks for services in another namespace than the client's.
func WithNamespace(name string) QueryOption { return func(q *routing.Query) { q.Namespace = name } }

// WithTag selects instances that have the tag. Repeat it to require several.
func WithTag(tag string) QueryOption { return func(q *routing.Query) { q.AddTag(tag) } }

// WithVersion selects a range of semantic versions, such as "^1.2".
func WithVersion(versions string) QueryOption { return func(q *routing.Query) { q.Version = versions } }

// WithEndpoint selects the endpoint with this name.
func WithEndpoint(name string) QueryOption { return func(q *routing.Query) { q.Endpoint = name } }

// WithCluster selects the instances of a remote cluster.
func WithCluster(name string) QueryOption { return func(q *routing.Query) { q.Cluster = name } }

// WithMetadata selects instances that have this pair. Repeat it to require several keys, or to allow several values.
func WithMetadata(key, value string) QueryOption {
	return func(q *routing.Query) { q.AddMetadata(key, value) }
}

// WithServerName makes a transport send this name in the TLS handshake, and require it of certificates.
func WithServerName(name string) QueryOption { return func(q *routing.Query) { q.Server = name } }

// WithHostHeader makes a transport send this Host header instead of the instance's address and port.
func WithHostHeader(host string) QueryOption { return func(q *routing.Query) { q.Host = host } }

func queryOf(options []QueryOption) (query routing.Query) {
	for _, option := range options {
		option(&query)
	}
	return query
}

func queryFor(service string, options []QueryOption) (routing.Query, error) {
	query := queryOf(options)
	query.Service = service
	if namespace, name, found := strings.Cut(service, "/"); found {
		if query.Namespace != "" && query.Namespace != namespace {
			return query, invalidField("Namespace", "%q contradicts %q; name it once", query.Namespace, service)
		}
		query.Namespace, query.Service = namespace, name
	}
	if query.Names != (routing.Names{}) {
		return query, invalidField("options", "WithServerName and WithHostHeader apply only to Transport; remove them")
	}
	return query, nil
}

// Target is the endpoint of an instance that was picked for a call.
type Target struct {
	ID       string
	Address  string // An IP address without brackets, or a host name.
	Port     int
	Protocol string
	Version  string
	Zone     string
	Cluster  string // Empty for the client's own cluster.
}

// HostPort returns the address for [net.Dial].
func (t Target) HostPort() string { return net.JoinHostPort(t.Address, strconv.Itoa(t.Port)) }

// Pick chooses the instance for one call to a service, named "service" or "namespace/service". Only the first pick
// of a service waits for the registry.
//
// Call done when the call has ended: with nil if the instance responded, with [ErrRejected] if it rejected the
// request, or else with the error, so that further picks avoid it for a while. The time until then is the
// instance's latency, so call it when the response begins, and not after a long stream. An error counts as a failed
// connection only if it wraps a [net.Error] or an EOF.
func (c *Client) Pick(
	ctx context.Context, service string, options ...QueryOption,
) (target Target, done func(error), err error) {
	query, err := queryFor(service, options)
	if err != nil {
		return Target{}, nil, err
	}
	a, err := c.firstAttempt(ctx, query)
	if err != nil {
		return Target{}, nil, err
	}
	_, span := a.service.StartSpan(ctx, a.target)
	var once sync.Once
	done = func(err error) {
		outcome, reason := outcomeOfPick(err)
		once.Do(func() {
			a.service.Done(a.target, a.call, outcome, reason)
			span.End(outcome)
		})
	}
	return targetOf(a.target), done, nil
}

func outcomeOfPick(err error) (routing.Outcome, figures.Reason) {
	switch {
	case err == nil:
		return routing.Succeeded, figures.OK
	case errors.Is(err, ErrRejected):
		return routing.Rejected, figures.Rejected
	case errors.Is(err, context.Canceled):
		return routing.Abandoned, figures.Abandoned
	}
	reason := routing.ReasonOf(err)
	// The program's own error must not make a version count as unreachable, which would override its route.
	isOfNetwork := errors.As(err, new(net.Error)) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	if reason == figures.NoConnection && !isOfNetwork {
		reason = figures.ServerError
	}
	return routing.NoResponse, reason
}

func targetOf(t *routing.Target) Target {
	e := t.Endpoint
	return Target{e.Id, e.Address, int(e.Port), e.Protocol, e.Version, e.Zone, e.Cluster}
}

type attempt struct {
	service *routing.Service
	target  *routing.Target
	call    routing.Attempt
}

func (c *Client) firstAttempt(ctx context.Context, query routing.Query) (attempt, error) {
	f, err := c.follower.feed(query)
	if err == nil {
		err = f.wait(ctx)
	}
	if err == nil {
		_, err = f.service.Security()
	}
	if err != nil {
		return attempt{}, err
	}
	now := time.Now()
	target := f.service.Pick(now, nil)
	if target == nil {
		f.service.Missed(figures.NoInstance)
		// The HTTP client never sees this call, so no other span records it.
		if tracer := c.config.Tracer; tracer != nil {
			_, end := tracer(ctx, f.query.Namespace, query.Service, Target{})
			end("NOT_CALLABLE")
		}
		return attempt{}, f.service.Problem()
	}
	return attempt{f.service, target, f.service.Begin(target, now)}, nil
}
