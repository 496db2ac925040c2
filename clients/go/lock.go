package rollcall

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"rollcall.example/rollcall/internal/pb"
)

// LockOption configures [Client.Lock].
type LockOption func(*lockOptions)

type lockOptions struct {
	ttl     time.Duration
	waitEnd time.Time
	reason  string
}

// LockTTL sets how long the lock outlives a dead holder. Default: 15 s.
func LockTTL(ttl time.Duration) LockOption { return func(o *lockOptions) { o.ttl = ttl } }

// LockWait limits the wait for another holder, after which Lock returns [ErrLocked]. Zero or less means no wait.
func LockWait(wait time.Duration) LockOption {
	return func(o *lockOptions) { o.waitEnd = time.Now().Add(max(0, wait)) }
}

// LockReason sets the text that `rollcall locks` shows.
func LockReason(reason string) LockOption { return func(o *lockOptions) { o.reason = reason } }

// Lock is a held lock. Once lost, it is never restored.
type Lock struct {
	client *Client
	name   string
	ttl    time.Duration
	lease  *pb.RenewLeaseRequest
	fence  uint64
	ctx    context.Context
	cancel context.CancelCauseFunc

	unlock    sync.Once
	unlockErr error

	mu        sync.Mutex
	renewedAt time.Time // When the last confirmed renewal was sent.
	held      bool
}

// Lock waits in the queue of a lock until it is acquired. The context limits only the wait: the lock is held until
// [Lock.Unlock], or until it is lost.
func (c *Client) Lock(ctx context.Context, name string, options ...LockOption) (*Lock, error) {
	o := lockOptions{ttl: 15 * time.Second}
	for _, option := range options {
		option(&o)
	}
	err := cmp.Or(checkDuration("LockTTL", o.ttl), checkEncoding("name", &pb.LockRequest{Name: name}),
		checkEncoding("LockReason", &pb.LockRequest{Reason: o.reason}))
	if err != nil {
		return nil, err
	}
	if err := c.reserveStream(); err != nil {
		return nil, err
	}
	defer c.releaseStream()
	if !o.waitEnd.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, o.waitEnd.Add(c.config.StartTimeout))
		defer cancel()
	}
	for {
		l := &Lock{client: c, name: name, ttl: o.ttl, renewedAt: time.Now()}
		if err := l.grant(ctx); err != nil {
			return nil, err
		}
		err := l.acquire(ctx, o)
		if err == nil {
			return l, nil
		}
		// The lock may have been granted without a response. If this fails too, the lease expires.
		cleanup, cancel := context.WithTimeout(c.ctx, time.Second)
		lost := errors.Is(l.Unlock(cleanup), ErrLockLost)
		cancel()
		// If an outage has ended the lease during the wait, queue again.
		if !lost || !sleep(ctx, minPause) {
			return nil, err
		}
	}
}

// Fence returns the fencing token, which rises with each holder. The protected resource should reject a token below
// the highest that it has seen.
func (l *Lock) Fence() uint64 { return l.fence }

// Context ends with Unlock, Close, or the loss of the lock; [context.Cause] is then [ErrLockLost]. If renewals fail, it
// ends while a third of the TTL remains, so that the work can stop before another holder starts.
func (l *Lock) Context() context.Context {
	// After a pause of the process, the timer may not have fired yet.
	l.checkExpiry()
	return l.ctx
}

// Unlock releases the lock, or returns [ErrLockLost]. After any other error, the lock expires with its TTL.
// If ctx has already ended, or is derived from [Lock.Context], the release still gets one second.
func (l *Lock) Unlock(ctx context.Context) error {
	l.unlock.Do(func() {
		// A lost lease is not revoked, since its id may belong to somebody else in a new cluster.
		if l.unlockErr = context.Cause(l.Context()); l.unlockErr != nil {
			return
		}
		l.cancel(nil)
		if ctx.Err() != nil {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
		}
		l.unlockErr = l.revoke(ctx)
	})
	return l.unlockErr
}

func (l *Lock) revoke(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, min(l.ttl, maxRepeatTime))
	defer cancel()
	subject := "the release of the lock " + l.name
	// Only a renewal checks the cluster id, and the cluster may have been replaced since the last one.
	err := l.client.write(ctx, l.ttl, subject, pb.MethodRenewLease, l.lease, &pb.RenewLeaseResponse{})
	if errors.Is(err, errUnknownLease) {
		return newError(ErrLockLost, "the lock %s was lost before its release; check the work that it guarded", l.name)
	}
	if err != nil {
		return err
	}
	request := &pb.RevokeLeaseRequest{LeaseId: l.lease.LeaseId, RequestId: rand.Text(), Reason: "unlocked"}
	return l.client.write(ctx, l.ttl, subject, pb.MethodRevokeLease, request, &pb.RevokeLeaseResponse{})
}

func (l *Lock) grant(ctx context.Context) error {
	c := l.client
	request, response := &pb.GrantLeaseRequest{TtlMs: milliseconds(l.ttl), RequestId: rand.Text()}, &pb.GrantLeaseResponse{}
	err := c.write(ctx, c.config.StartTimeout, "a lease for the lock "+l.name, pb.MethodGrantLease, request, response)
	if err != nil {
		return err
	}
	l.lease = &pb.RenewLeaseRequest{LeaseId: response.LeaseId, ClusterId: response.Header.GetClusterId()}
	l.ctx, l.cancel = context.WithCancelCause(c.ctx)
	return c.spawn(func() {
		for sleep(l.ctx, max(l.ttl/20, l.ttl/5-l.age())) {
			l.renew(l.ctx)
		}
	})
}

func (l *Lock) acquire(ctx context.Context, o lockOptions) error {
	ctx, cancel := joinContexts(ctx, l.ctx)
	defer cancel()
	request := &pb.LockRequest{Namespace: l.client.config.Namespace, Name: l.name, LeaseId: l.lease.LeaseId, Reason: o.reason}
	response, repeated := &pb.LockResponse{}, false
	err := l.client.members.failover().repeat(ctx, "the lock "+l.name, func(m *member) *Error {
		if repeated {
			// Only a renewal names the cluster, and so proves that the lease id is still ours.
			if err := m.invoke(ctx, attemptTimeout, pb.MethodRenewLease, l.lease, &pb.RenewLeaseResponse{}); err != nil {
				return err
			}
		}
		repeated = true
		var timeout time.Duration
		if !o.waitEnd.IsZero() {
			wait := max(0, time.Until(o.waitEnd))
			waitMs := milliseconds(wait)
			request.WaitMs, timeout = &waitMs, wait+attemptTimeout
		}
		return m.invoke(ctx, timeout, pb.MethodLock, request, response)
	})
	if err == nil && l.age() > l.ttl/3 {
		err = l.renew(ctx)
	}
	if err != nil {
		if err.Reason == errUnknownLease {
			l.lose("its lease has ended")
		}
		return err
	}
	l.mu.Lock()
	l.fence, l.held = response.Fence, true
	l.mu.Unlock()
	return cmp.Or(context.Cause(l.Context()), l.client.spawn(func() {
		for sleep(l.ctx, l.checkExpiry()) {
		}
	}))
}

func (l *Lock) renew(ctx context.Context) *Error {
	f := l.client.members.failover()
	f.maxPause = min(maxPause, l.ttl/20)
	var sent time.Time
	err := f.repeat(ctx, "the lease of the lock "+l.name, func(m *member) *Error {
		sent = time.Now()
		return m.invoke(ctx, f.timeout(min(attemptTimeout, l.ttl/6)), pb.MethodRenewLease, l.lease, &pb.RenewLeaseResponse{})
	})
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		if sent.After(l.renewedAt) {
			l.renewedAt = sent
		}
	} else if err.Reason == errUnknownLease {
		l.lose("its lease has ended")
	}
	return err
}

func (l *Lock) age() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.renewedAt)
}

// checkExpiry returns how long a held lock remains safe without a renewal, and gives it up after that.
func (l *Lock) checkExpiry() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := l.ttl*2/3 - time.Since(l.renewedAt)
	if l.held && left <= 0 {
		l.lose("its lease was not renewed in time")
	}
	return left
}

func (l *Lock) lose(why string) {
	l.cancel(newError(ErrLockLost, "the lock %s is lost: %s; stop the work, and acquire it again", l.name, why))
}
