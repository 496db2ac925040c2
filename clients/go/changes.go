package rollcall

import (
	"cmp"
	"context"
	"maps"
	"sync"

	"google.golang.org/protobuf/proto"

	"rollcall.example/rollcall/internal/pb"
)

// SetUp says whether the instance can take calls. If no member confirms that within Config.StartTimeout, or before ctx
// ends, it returns [ErrOutcomeUnknown], and the client keeps trying.
func (r *Registration) SetUp(ctx context.Context, up bool) error {
	return r.await(ctx, r.changes.add(statusChange, func(spec *pb.InstanceSpec) {
		if spec.Status = pb.InstanceStatus_INSTANCE_STATUS_DOWN; up {
			spec.Status = pb.InstanceStatus_INSTANCE_STATUS_UP
		}
	}))
}

// SetMetadata replaces all metadata. It waits like [Registration.SetUp].
func (r *Registration) SetMetadata(ctx context.Context, metadata map[string]string) error {
	metadata = maps.Clone(metadata)
	if err := checkEncoding("metadata", &pb.InstanceSpec{Metadata: metadata}); err != nil {
		return err
	}
	return r.await(ctx, r.changes.add(metadataChange, func(spec *pb.InstanceSpec) { spec.Metadata = metadata }))
}

func (r *Registration) await(ctx context.Context, c *change) error {
	ctx, cancel := context.WithTimeout(ctx, r.changeTimeout)
	defer cancel()
	select {
	case <-c.done:
		return c.err
	case <-r.done:
		return cmp.Or[error](r.err, newError(ErrClosed, "the registration has ended; register the instance again"))
	case <-ctx.Done():
		return outcomeUnknown(waitError(ctx, "the change of the instance", r.failure.Load()))
	}
}

// The kinds of change are separate writes, so that rejected metadata cannot hold back a status.
const (
	statusChange = iota
	metadataChange
	changeKinds
)

type change struct {
	apply   func(*pb.InstanceSpec)
	mayGrow bool // A full cluster may reject it for a long time.
	done    chan struct{}
	err     error // Valid after done.
}

// changeQueue keeps the latest unsent change of each kind.
type changeQueue struct {
	added   chan struct{}
	mu      sync.Mutex
	waiting [changeKinds]*change
}

func (q *changeQueue) add(kind int, apply func(*pb.InstanceSpec)) *change {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting[kind] == nil {
		q.waiting[kind] = &change{mayGrow: kind == metadataChange, done: make(chan struct{})}
	}
	q.waiting[kind].apply = apply
	notify(q.added)
	return q.waiting[kind]
}

// applied returns a copy of spec with the change in flight, which may be nil, and the waiting ones.
func (q *changeQueue) applied(spec *pb.InstanceSpec, sent *change, mayGrow bool) *pb.InstanceSpec {
	q.mu.Lock()
	defer q.mu.Unlock()
	spec = proto.CloneOf(spec)
	for _, c := range append([]*change{sent}, q.waiting[:]...) {
		if c != nil && (mayGrow || !c.mayGrow) {
			c.apply(spec)
		}
	}
	return spec
}

func (q *changeQueue) take() *change {
	q.mu.Lock()
	defer q.mu.Unlock()
	for kind, c := range q.waiting {
		if c != nil {
			q.waiting[kind] = nil
			return c
		}
	}
	return nil
}
