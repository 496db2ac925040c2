// Package rollcall is the client of the Rollcall service registry. One [Client] serves a whole program:
//
//   - [Client.Register] and [Client.ListenAndServe] keep an instance registered.
//   - [Client.Transport] calls other services over HTTP, and the package rollcallgrpc does so over gRPC.
//   - [Client.Pick] chooses an instance for any other protocol, and [Client.Instances] lists them.
//   - [Settings] follows settings.
//   - [Client.Lock] acquires a lock.
//
// Calls never pass through the registry, and keep working while it is down. All types are safe for concurrent use.
package rollcall

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"rollcall.example/rollcall/internal/cache"
	"rollcall.example/rollcall/internal/identity"
)

// maxStreams leaves room for renewals and reports among the 128 streams that a member accepts on a connection.
const maxStreams = 100

// Client is a connection to a cluster, which moves to another member when one fails.
type Client struct {
	config   Config
	log      *slog.Logger
	members  *pool
	cache    *cache.Directory
	follower *follower
	identity *identity.Files // Nil if the program has none.
	rules    heldRules
	http     *http.Transport
	named    namedTransports
	name     atomic.Pointer[string] // On the map; nil while unknown.
	streams  chan struct{}          // A semaphore.

	ctx    context.Context // Ends with Close.
	cancel context.CancelCauseFunc
	mu     sync.Mutex // Orders spawn and Close.
	tasks  sync.WaitGroup
}

// New checks the configuration and returns a client, without waiting for a member.
func New(config Config) (*Client, error) {
	config = config.withDefaults()
	if err := config.check(); err != nil {
		return nil, err
	}
	members, err := newPool(&config)
	if err != nil {
		return nil, err
	}
	c := &Client{
		config:  config,
		log:     config.Logger.With("component", "rollcall"),
		members: members,
		rules:   heldRules{all: map[serviceName]heldRule{}},
		http:    newBaseTransport(),
		streams: make(chan struct{}, maxStreams),
	}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.cache = cache.Open(config.CacheDirectory, config.Servers, c.log)
	c.follower = newFollower(c)
	if config.Service != "" {
		c.name.Store(&config.Service)
	}
	return c, c.followIdentity()
}

// Close deregisters the remaining instances at once, and waits for the client's goroutines: up to 3 s if no member
// responds. Held locks are lost and left to expire, so that their holders have time to stop. Unreported calls go
// into a last report, which takes up to 1 s. The error is always nil.
func (c *Client) Close() error {
	c.mu.Lock()
	c.cancel(errClosed)
	c.mu.Unlock()
	c.tasks.Wait()
	c.cache.Close()
	c.members.close()
	c.http.CloseIdleConnections()
	c.named.closeIdleConnections()
	for _, f := range c.follower.list() {
		f.service.Retire()
	}
	return nil
}

// spawn starts goroutines that Close waits for.
func (c *Client) spawn(tasks ...func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return errClosed
	}
	for _, task := range tasks {
		c.tasks.Go(task)
	}
	return nil
}

// reserveStream fails where HTTP/2 would silently queue a stream, and the renewals behind it.
func (c *Client) reserveStream() error {
	if c.ctx.Err() != nil {
		return errClosed
	}
	select {
	case c.streams <- struct{}{}:
		return nil
	default:
		return newError(ErrTooMany,
			"the client has %d registrations, views of settings and waiting locks; close some, or use a second client",
			maxStreams)
	}
}

func (c *Client) releaseStream() { <-c.streams }

// joinContexts returns a child of ctx that also ends with other.
func joinContexts(ctx, other context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(other, func() { cancel(context.Cause(other)) })
	return ctx, func() { stop(); cancel(nil) }
}

// sleep reports whether ctx has outlasted the pause.
func sleep(ctx context.Context, pause time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
	return ctx.Err() == nil
}

// notify leaves a signal in a channel with a capacity of one.
func notify(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default:
	}
}

func milliseconds(d time.Duration) uint64 { return uint64(max(0, d.Milliseconds())) }
