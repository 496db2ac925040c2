package figures

import (
	"math"
	"slices"
	"time"

	"rollcall.example/rollcall/internal/pb"
)

// As in the message LatencyBuckets.
const (
	bucketCount        = 80
	baseUs             = 100
	bucketsPerDoubling = 4
)

func bucketOf(duration time.Duration) int {
	doublings := math.Log2(float64(max(duration.Microseconds(), baseUs)) / baseUs)
	return min(int(bucketsPerDoubling*doublings), bucketCount-1)
}

type histogram [bucketCount]uint32

func (h *histogram) add(other *histogram) {
	for i, count := range other {
		h[i] += count
	}
}

func (h *histogram) message() *pb.LatencyBuckets {
	if h == nil {
		return nil
	}
	first := slices.IndexFunc(h[:], func(count uint32) bool { return count > 0 })
	if first < 0 {
		return nil
	}
	end := bucketCount
	for h[end-1] == 0 {
		end--
	}
	return &pb.LatencyBuckets{First: uint32(first), Counts: h[first:end]}
}

type counter struct {
	calls, errors  uint32
	clientErrors   uint32 // Among the successful calls.
	reasons        [reasonCount]uint32
	retried        uint32
	total, slowest time.Duration
	buckets        histogram  // Only successful calls.
	pauses         *histogram // Nil except in the counter of a whole version.
	openBodies     *histogram // Likewise.
}

func allocated(h **histogram) *histogram {
	if *h == nil {
		*h = &histogram{}
	}
	return *h
}

func (c *counter) add(other *counter) {
	c.calls += other.calls
	c.errors += other.errors
	c.clientErrors += other.clientErrors
	c.retried += other.retried
	for i, count := range other.reasons {
		c.reasons[i] += count
	}
	c.total += other.total
	c.slowest = max(c.slowest, other.slowest)
	c.buckets.add(&other.buckets)
	if other.pauses != nil {
		allocated(&c.pauses).add(other.pauses)
	}
	if other.openBodies != nil {
		allocated(&c.openBodies).add(other.openBodies)
	}
}

func (c *counter) mean() float64 { return float64(c.total) / float64(max(1, c.calls)) }

// reconcile fits in the errors of calls that an earlier report has counted. Members reject an error without a call,
// so each replaces a success, or else adds a call.
func (c *counter) reconcile() {
	c.calls = max(c.calls, c.errors+c.reasons[Abandoned])
	c.clientErrors = min(c.clientErrors, c.calls-c.errors)
	outcomes := c.errors
	for _, count := range c.buckets {
		outcomes += count
	}
	for ; outcomes > c.calls; outcomes-- {
		c.buckets[slices.Index(c.buckets[:], slices.Max(c.buckets[:]))]--
	}
}
