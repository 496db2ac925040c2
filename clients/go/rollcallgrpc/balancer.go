package rollcallgrpc

import (
	"context"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"

	"rollcall.example/rollcall/internal/figures"
	"rollcall.example/rollcall/internal/identity"
	"rollcall.example/rollcall/internal/routing"
)

const (
	// Further targets are connected when they are first picked.
	eagerConnections = 32
	// After this time, calls no longer wait for a connection if there is any alternative.
	slowConnection = 3 * time.Second
)

func init() { balancer.Register(balancerBuilder{}) }

type balancerBuilder struct{}

func (balancerBuilder) Name() string { return name }

func (balancerBuilder) Build(cc balancer.ClientConn, _ balancer.BuildOptions) balancer.Balancer {
	return &serviceBalancer{cc: cc}
}

type state int

const (
	pending state = iota // Idle or connecting.
	ready
	slow
	failed // Until it is ready again.
	states
)

type connection struct {
	subConn balancer.SubConn
	state   state
	timer   *time.Timer // Runs while connecting.
}

// serviceBalancer is its own picker. It picks from the live service instead of a snapshot, so no call uses a former
// answer after the client has acknowledged a new one.
type serviceBalancer struct {
	cc balancer.ClientConn
	// The target of each open call's failed attempt, by the Done channel that all attempts of a call share.
	failures sync.Map

	mu          sync.RWMutex
	service     *routing.Service
	mutual      *identity.Mutual       // Of all connections; nil if they use the channel's credentials.
	connections map[string]*connection // By Target.Key.
	counts      [states]int
	lastFailure error
}

func (b *serviceBalancer) UpdateClientConnState(update balancer.ClientConnState) error {
	service, ok := update.ResolverState.Attributes.Value(serviceKey{}).(*routing.Service)
	if !ok {
		return balancer.ErrBadResolverState
	}
	targets, _ := service.Targets()
	mutual, blocked := service.Security()
	if blocked != nil {
		targets = nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if mutual != b.mutual {
		b.shutDown(b.connections)
		b.mutual, b.connections = mutual, nil
	}
	former, eager := b.connections, eagerConnections
	b.service, b.connections = service, make(map[string]*connection, len(targets))
	for _, target := range targets {
		if b.connections[target.Key] != nil {
			continue
		}
		c := former[target.Key]
		delete(former, target.Key)
		if c == nil {
			if c = b.open(target); c == nil {
				continue
			}
		}
		b.connections[target.Key] = c
		if target.Priority == 0 && eager > 0 {
			eager--
			c.subConn.Connect()
		}
	}
	b.shutDown(former)
	b.publish()
	return nil
}

// open returns nil if the channel is closing.
func (b *serviceBalancer) open(target *routing.Target) *connection {
	c, key := &connection{}, target.Key
	options := balancer.NewSubConnOptions{StateListener: func(s balancer.SubConnState) { b.changed(key, c, s) }}
	if b.mutual != nil {
		//lint:ignore SA1019 Its replacement needs a change to the program's credentials.
		options.CredsBundle = mutualBundle{b.mutual}
	}
	//lint:ignore SA1019 Only SubConns with several addresses are deprecated.
	subConn, err := b.cc.NewSubConn([]resolver.Address{{Addr: target.HostPort}}, options)
	if err != nil {
		return nil
	}
	c.subConn = subConn
	b.counts[pending]++
	return c
}

func (b *serviceBalancer) changed(key string, c *connection, update balancer.SubConnState) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.connections[key] != c {
		return
	}
	c.stopTimer()
	switch now := update.ConnectivityState; {
	case now == connectivity.Ready:
		b.setState(c, ready)
	case now == connectivity.TransientFailure:
		b.lastFailure = update.ConnectionError
		b.service.Unreachable(key)
		b.setState(c, failed)
	case now == connectivity.Idle && c.state == failed:
		c.subConn.Connect()
	case now == connectivity.Idle:
		b.setState(c, pending)
	case now == connectivity.Connecting && c.state == pending:
		c.timer = time.AfterFunc(slowConnection, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			if c.timer != nil {
				b.setState(c, slow)
			}
		})
	}
}

func (c *connection) stopTimer() {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}

func (b *serviceBalancer) setState(c *connection, next state) {
	b.counts[c.state]--
	b.counts[next]++
	c.state = next
	b.publish()
}

// publish also makes waiting calls pick again.
func (b *serviceBalancer) publish() {
	overall := connectivity.TransientFailure
	if b.counts[ready] > 0 {
		overall = connectivity.Ready
	} else if b.counts[pending]+b.counts[slow] > 0 || b.service.Problem() == nil {
		overall = connectivity.Connecting
	}
	b.cc.UpdateState(balancer.State{ConnectivityState: overall, Picker: b})
}

// shutDown lets open calls finish.
func (b *serviceBalancer) shutDown(connections map[string]*connection) {
	for _, c := range connections {
		b.counts[c.state]--
		c.stopTimer()
		c.subConn.Shutdown()
	}
}

func (b *serviceBalancer) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shutDown(b.connections)
	b.connections = nil
}

func (b *serviceBalancer) ExitIdle() {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.service != nil && b.counts[ready] == 0 {
		b.pick(time.Now())
	}
}

func (*serviceBalancer) ResolverError(error)                                        {}
func (*serviceBalancer) UpdateSubConnState(balancer.SubConn, balancer.SubConnState) {}

func (b *serviceBalancer) Pick(call balancer.PickInfo) (balancer.PickResult, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if failed, ok := b.failures.LoadAndDelete(call.Ctx.Done()); ok {
		endpoint := failed.(*routing.Target).Endpoint
		b.service.Meter.Retried(endpoint.Version, endpoint.Id)
	}
	// Read before the pick, which could otherwise just miss the first answer and fail.
	service, start, problem := b.service, time.Now(), b.service.Problem()
	target, wait := b.pick(start)
	mutual, blocked := service.Security()
	missed := figures.NoInstance
	switch {
	case blocked != nil:
		problem, missed = blocked, figures.TLS
	case mutual != b.mutual:
		// The update from the resolver has not arrived yet.
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	case target != nil:
		_, span := service.StartSpan(call.Ctx, target)
		attempt := routing.Attempt{Start: start}
		// A balancer sees no headers, and the end of a stream says nothing about the instance's speed.
		if !isStream(call.FullMethodName) {
			attempt = service.Begin(target, start)
		}
		return balancer.PickResult{SubConn: b.connections[target.Key].subConn, Done: func(info balancer.DoneInfo) {
			outcome := routing.NoResponse
			// Otherwise gRPC has discarded the pick.
			if info.Err != nil || info.BytesSent {
				var reason figures.Reason
				outcome, reason = outcomeOf(info, call.Ctx.Err() != nil)
				service.Done(target, attempt, outcome, reason)
				// A balancer sees no messages, so all of a cancelled stream counts as a pause.
				if reason == figures.OK && info.Err != nil {
					service.Meter.Paused(target.Endpoint.Version, target.Endpoint.Id, time.Since(start))
				}
				if done := call.Ctx.Done(); done != nil && !outcome.IsSuccess() {
					b.failures.Store(done, target)
					context.AfterFunc(call.Ctx, func() { b.failures.Delete(done) })
				}
			}
			span.End(outcome)
		}}, nil
	case wait || problem == nil:
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	case b.counts[failed] > 0:
		problem = fmt.Errorf("rollcall: no instance accepts a connection; last error: %v", b.lastFailure)
		if missed = routing.ReasonOf(b.lastFailure); missed != figures.TLS {
			missed = figures.NoConnection
		}
	}
	service.Missed(missed)
	return balancer.PickResult{}, problem
}

// pick returns a connected target, or else whether a connection is in progress.
func (b *serviceBalancer) pick(now time.Time) (target *routing.Target, wait bool) {
	target = b.service.Pick(now, func(t *routing.Target) bool { return b.stateOf(t) <= ready })
	if target == nil || b.stateOf(target) == ready {
		return target, b.counts[slow] > 0
	}
	if c := b.connections[target.Key]; c != nil {
		c.subConn.Connect()
	}
	return b.service.Substitute(target, func(t *routing.Target) bool { return b.stateOf(t) == ready }), true
}

// stateOf is pending for a target whose update from the resolver has not arrived yet.
func (b *serviceBalancer) stateOf(target *routing.Target) state {
	if c := b.connections[target.Key]; c != nil {
		return c.state
	}
	return pending
}

func outcomeOf(info balancer.DoneInfo, canceledByCaller bool) (routing.Outcome, figures.Reason) {
	switch code := status.Code(info.Err); {
	case code == codes.Unavailable && !info.BytesReceived:
		return routing.NoResponse, figures.NoConnection
	case code == codes.Unavailable:
		return routing.Unavailable, figures.ServerError
	case code == codes.DeadlineExceeded && !info.BytesReceived:
		return routing.NoResponse, figures.Timeout
	case code == codes.DeadlineExceeded:
		return routing.Erred, figures.Timeout
	case code == codes.Canceled && !info.BytesReceived:
		return routing.Abandoned, figures.Abandoned
	// A cancellation is the usual end of a stream.
	case code == codes.OK, code == codes.Canceled && canceledByCaller:
		return routing.Succeeded, figures.OK
	case code == codes.Canceled:
		return routing.Succeeded, figures.Abandoned
	case code == codes.Unknown, code == codes.Internal, code == codes.DataLoss, code == codes.ResourceExhausted:
		return routing.Erred, figures.ServerError
	case code == codes.Unauthenticated, code == codes.PermissionDenied:
		return routing.Rejected, figures.Denied
	}
	return routing.Rejected, figures.Rejected
}
