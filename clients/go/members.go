package rollcall

import (
	"context"
	"math/rand/v2"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/proto"
)

const (
	minPause       = 50 * time.Millisecond
	maxPause       = 2 * time.Second
	attemptTimeout = 3 * time.Second
	// Members remember a request id for 60 s.
	maxRepeatTime = 45 * time.Second
)

// pool holds the members in a ring, the preferred ones first. New work starts at the current one.
type pool struct {
	all, preferred []*member
	current        atomic.Pointer[member]
	hasCertificate bool
}

type member struct {
	address string
	next    *member
	options []grpc.DialOption

	mu     sync.Mutex
	conn   *grpc.ClientConn
	closed bool
}

func newPool(config *Config) (*pool, error) {
	options, err := dialOptions(config)
	if err != nil {
		return nil, err
	}
	p := &pool{hasCertificate: config.Certificate != ""}
	add := func(addresses []string) {
		for _, i := range rand.Perm(len(addresses)) {
			if !slices.ContainsFunc(p.all, func(m *member) bool { return m.address == addresses[i] }) {
				p.all = append(p.all, &member{address: addresses[i], options: options})
			}
		}
	}
	add(config.PreferredServers)
	p.preferred = p.all
	add(config.Servers)
	for i, m := range p.all {
		m.next = p.all[(i+1)%len(p.all)]
	}
	p.current.Store(p.all[0])
	return p, nil
}

func dialOptions(config *Config) ([]grpc.DialOption, error) {
	transport := insecure.NewCredentials()
	if config.TLS {
		if _, err := config.loadTLS(""); err != nil {
			return nil, err
		}
		transport = reloadingTLS{credentials.NewTLS(nil), config}
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithNoProxy(),
		grpc.WithIdleTimeout(time.Minute),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(16 << 20)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: minPause, Multiplier: 2, Jitter: 0.2, MaxDelay: time.Second},
			MinConnectTimeout: 5 * time.Second,
		}),
	}
	if config.Token != "" || config.TokenFile != "" {
		token := &bearerToken{config: config}
		if err := token.load(); err != nil {
			return nil, err
		}
		options = append(options, grpc.WithPerRPCCredentials(token))
	}
	if config.Dial != nil {
		options = append(options, grpc.WithContextDialer(config.Dial))
	}
	return options, nil
}

func (p *pool) close() {
	for _, m := range p.all {
		m.disconnect(true)
	}
}

func (m *member) connection() (conn *grpc.ClientConn, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, errClosed
	}
	if m.conn == nil {
		m.conn, err = grpc.NewClient("passthrough:///"+url.PathEscape(m.address), m.options...)
	}
	return m.conn, err
}

func (m *member) disconnect(final bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.conn != nil {
		m.conn.Close()
	}
	m.conn, m.closed = nil, m.closed || final
}

// invoke makes one attempt. A timeout of 0 means none.
func (m *member) invoke(ctx context.Context, timeout time.Duration, method string, in, out proto.Message) *Error {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	conn, err := m.connection()
	if err == nil {
		err = conn.Invoke(ctx, method, in, out)
	}
	if err != nil {
		return m.callError(err)
	}
	return nil
}

// failover leads one task through the members. Each task has its own position, since tasks that advanced a shared
// one could keep skipping the only working member.
type failover struct {
	pool     *pool
	member   *member
	failures int           // Consecutive ones.
	last     *Error        // The most useful of them.
	maxPause time.Duration // Lower for tasks that must return before a lease ends.
}

func (p *pool) failover() *failover {
	return &failover{pool: p, member: p.current.Load(), maxPause: maxPause}
}

func (f *failover) succeeded() { f.failures, f.last = 0, nil }

// rounds returns how often all members have failed.
func (f *failover) rounds() int { return f.failures / len(f.pool.all) }

// timeout grows up to fourfold, for slow links and busy members.
func (f *failover) timeout(base time.Duration) time.Duration { return base << min(f.rounds(), 2) }

// failed moves to another member, and returns the pause before the next attempt.
func (f *failover) failed(err *Error) time.Duration {
	if err.Reason == ErrUnauthenticated && f.pool.hasCertificate {
		// Only a new connection presents a renewed certificate.
		f.member.disconnect(false)
	}
	f.pool.current.CompareAndSwap(f.member, f.member.next)
	if f.member = f.member.next; f.failures == 0 || err == errPreferredIsBack {
		f.member = f.pool.current.Load()
	}
	pause := min(minPause<<min(f.rounds(), 6), f.maxPause)
	f.failures++
	f.last = moreUseful(f.last, err)
	return max(pause/2+rand.N(pause/2), err.retryAfter)
}

// repeat tries the members until one succeeds or rejects the request, or ctx ends.
func (f *failover) repeat(ctx context.Context, subject string, attempt func(*member) *Error) *Error {
	for ctx.Err() == nil {
		err := attempt(f.member)
		switch {
		case err == nil:
			f.succeeded()
			return nil
		case ctx.Err() != nil:
		case !err.Retryable && (err.Reason != ErrUnauthenticated || f.failures > 0):
			return err
		default: // Includes one more attempt with credentials that may have been renewed.
			sleep(ctx, f.failed(err))
		}
	}
	return waitError(ctx, subject, f.last)
}

// write repeats a request that is idempotent or has a request id.
func (c *Client) write(ctx context.Context, timeout time.Duration, subject, method string, in, out proto.Message) error {
	ctx, cancel := context.WithTimeout(ctx, min(timeout, maxRepeatTime))
	defer cancel()
	ctx, stop := joinContexts(ctx, c.ctx)
	defer stop()
	f := c.members.failover()
	err := f.repeat(ctx, subject, func(m *member) *Error {
		return m.invoke(ctx, f.timeout(attemptTimeout), method, in, out)
	})
	if err == nil {
		return nil
	}
	return outcomeUnknown(err)
}

// outcomeUnknown marks a write that has ended without a response.
func outcomeUnknown(err *Error) *Error {
	if err.Reason != ErrTimeout && err.Reason != ErrCanceled {
		return err
	}
	return &Error{Reason: ErrOutcomeUnknown, Message: err.Message, Retryable: err.Retryable, causes: []error{err}}
}
