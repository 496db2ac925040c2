package rollcall

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"rollcall.example/rollcall/internal/pb"
)

const defaultDrainTimeout = 5 * time.Second

// Instance describes one running copy of a service. It needs a service and a port.
type Instance struct {
	// Service defaults to Config.Service.
	Service string
	// ID is unique within the service. Default: Config.ID, or else address:port.
	ID string
	// Address is where callers reach the instance. Default: the address from which the member sees this client.
	Address string
	Port    int
	// Protocol defaults to "http". Use "grpc" for a gRPC server.
	Protocol string
	// MoreEndpoints are further ports. The first endpoint, made of the fields above, has the name "main".
	MoreEndpoints []Endpoint

	Version  string
	Tags     []string
	Metadata map[string]string
	// Weight is relative to the other instances, up to 1,000,000. Default: 100.
	Weight uint32
	// Down keeps calls away until [Registration.SetUp].
	Down bool
	// Check lets the members check the instance. Default: they do not.
	Check *HealthCheck

	// TTL is how long the instance stays registered after the process dies. Default: 10 s.
	TTL time.Duration
	// DrainTimeout limits how long [Registration.Shutdown] waits for callers. Default: 5 s.
	DrainTimeout time.Duration

	// StopTimeout limits the drain and the wait for open requests together. Default: 20 s more than DrainTimeout.
	// Only for [Client.ListenAndServe].
	StopTimeout time.Duration
	// OnRegistered runs on its own goroutine after the first registration. Only for [Client.ListenAndServe].
	OnRegistered func(*Registration)
}

// HealthCheck is an HTTP GET if it has a path. Otherwise it uses the health service of a "grpc" endpoint, or only
// connects.
type HealthCheck struct {
	Path     string
	Endpoint string        // Default: "main".
	Interval time.Duration // Default: 10 s.
	Timeout  time.Duration // Default: 2 s.
}

// Endpoint is a further port at the address of an [Instance].
type Endpoint struct {
	Name     string
	Protocol string // Default: "http".
	Port     int
}

// Registration keeps an instance registered, and registers it again after an outage.
type Registration struct {
	id            string
	drainTimeout  time.Duration
	changeTimeout time.Duration
	changes       changeQueue
	incarnation   atomic.Uint64
	failure       atomic.Pointer[Error] // Why the session is interrupted.
	retire, end   context.CancelFunc
	registered    chan struct{}
	done          chan struct{}
	err           error // Valid after done.
}

// Register registers an instance whose port already accepts calls, and takes over its id if necessary. The context
// and Config.StartTimeout limit only this call: the instance stays until [Registration.Shutdown] or [Client.Close].
func (c *Client) Register(ctx context.Context, instance Instance) (*Registration, error) {
	if instance.StopTimeout != 0 || instance.OnRegistered != nil {
		return nil, invalidField("Instance", "StopTimeout and OnRegistered apply only to ListenAndServe; remove them")
	}
	ctx, cancel := context.WithTimeout(ctx, c.config.StartTimeout)
	defer cancel()
	if ctx.Err() != nil {
		return nil, waitError(ctx, "the registration", nil)
	}
	r, err := c.startRegistration(instance)
	if err != nil {
		return nil, err
	}
	select {
	case <-r.registered:
		return r, nil
	case <-r.done:
		if r.Incarnation() != 0 {
			return r, nil
		}
		return nil, cmp.Or[error](r.err, errClosed)
	case <-ctx.Done():
		r.end()
		return nil, waitError(ctx, "the registration", r.failure.Load())
	}
}

func (c *Client) startRegistration(instance Instance) (*Registration, error) {
	r := &Registration{
		drainTimeout:  cmp.Or(instance.DrainTimeout, defaultDrainTimeout),
		changeTimeout: c.config.StartTimeout,
		changes:       changeQueue{added: make(chan struct{}, 1)},
		registered:    make(chan struct{}),
		done:          make(chan struct{}),
	}
	ttl := cmp.Or(instance.TTL, 10*time.Second)
	spec, err := c.specOf(instance)
	if err := cmp.Or(err, checkDuration("TTL", ttl), checkDuration("DrainTimeout", r.drainTimeout)); err != nil {
		return nil, err
	}
	if err := c.reserveStream(); err != nil {
		return nil, err
	}
	s := &session{Registration: r, client: c, spec: spec, ttl: ttl, failover: c.members.failover()}
	s.retiring, r.retire = context.WithCancel(context.Background())
	s.ending, r.end = context.WithCancel(c.ctx)
	return r, c.spawn(func() {
		s.run()
		r.end()
		c.releaseStream()
		close(r.done)
	})
}

func (c *Client) specOf(instance Instance) (*pb.InstanceSpec, error) {
	spec := &pb.InstanceSpec{
		Namespace: c.config.Namespace,
		Service:   cmp.Or(instance.Service, c.config.Service),
		Id:        cmp.Or(instance.ID, c.config.ID),
		Version:   instance.Version,
		Tags:      slices.Clone(instance.Tags),
		Metadata:  maps.Clone(instance.Metadata),
	}
	if instance.Weight != 0 {
		spec.Weight = &instance.Weight
	}
	if c.config.Zone != "" {
		spec.Locality = &pb.Locality{Zone: c.config.Zone}
	}
	for _, e := range append([]Endpoint{{"main", instance.Protocol, instance.Port}}, instance.MoreEndpoints...) {
		if e.Port < 1 || e.Port > 65535 {
			return nil, invalidField("Port", "endpoint %q has the port %d; use 1 to 65535", e.Name, e.Port)
		}
		spec.Endpoints = append(spec.Endpoints, &pb.Endpoint{
			Name: e.Name, Protocol: cmp.Or(e.Protocol, "http"), Address: instance.Address, Port: uint32(e.Port),
		})
	}
	if instance.Down {
		spec.Status = pb.InstanceStatus_INSTANCE_STATUS_DOWN
	}
	return spec, cmp.Or(checkService(spec.Service), instance.Check.addTo(spec), checkEncoding("Instance", spec))
}

func (h *HealthCheck) addTo(spec *pb.InstanceSpec) error {
	if h == nil {
		return nil
	}
	for _, d := range []time.Duration{h.Interval, h.Timeout} {
		if d != 0 && (d < time.Millisecond || d > time.Hour) {
			return invalidField("Check", "%v is out of range; use a duration such as 5*time.Second", d)
		}
	}
	i := slices.IndexFunc(spec.Endpoints, func(e *pb.Endpoint) bool { return e.Name == cmp.Or(h.Endpoint, "main") })
	if i < 0 {
		return invalidField("Check", "there is no endpoint %q; add it to MoreEndpoints", h.Endpoint)
	}
	spec.Check = &pb.HealthCheck{
		Kind: pb.CheckKind_CHECK_KIND_TCP, Endpoint: h.Endpoint, Path: h.Path,
		IntervalMs: uint32(milliseconds(h.Interval)), TimeoutMs: uint32(milliseconds(h.Timeout)),
	}
	if protocol := spec.Endpoints[i].Protocol; h.Path != "" {
		spec.Check.Kind, spec.Check.Tls = pb.CheckKind_CHECK_KIND_HTTP, protocol == "https"
	} else if protocol == "grpc" {
		spec.Check.Kind = pb.CheckKind_CHECK_KIND_GRPC
	}
	return nil
}

// ID returns the id of the instance, which the member may have filled in.
func (r *Registration) ID() string { return r.id }

// Incarnation identifies the current registration of the id. It changes if the instance is registered again.
func (r *Registration) Incarnation() uint64 { return r.incarnation.Load() }

// Done is closed when the registration has ended for good. An outage does not end it.
func (r *Registration) Done() <-chan struct{} { return r.done }

// Err returns why the registration has ended, such as [ErrSuperseded] or [ErrDeregistered]. It is nil before Done is
// closed, and after a successful Shutdown or Close.
func (r *Registration) Err() error {
	select {
	case <-r.done:
		return r.err
	default:
		return nil
	}
}

// Shutdown drains the instance, waits until its callers have acknowledged that, and deregisters it. Keep serving
// until it returns, and then shut the server down. It returns nil if the instance was already lost.
//
// If ctx ends first, or after DrainTimeout and another second, it returns [ErrOutcomeUnknown]. The instance is then
// removed without a wait, or expires.
func (r *Registration) Shutdown(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, r.drainTimeout+time.Second)
	defer cancel()
	r.retire()
	select {
	case <-r.done:
		if isLoss(r.err) {
			return nil
		}
		return r.err
	case <-ctx.Done():
		r.end()
		return outcomeUnknown(waitError(ctx, "the removal of the instance", r.failure.Load()))
	}
}
