package routing

import (
	"slices"
	"sync/atomic"
	"time"

	"rollcall.example/rollcall/internal/figures"
)

// Outcome is the end of one attempt.
type Outcome int

// The outcomes.
const (
	Succeeded   Outcome = iota
	Rejected            // Like Succeeded, but its speed proves nothing.
	Erred               // A server error. Only an outlier is avoided.
	Abandoned           // Like Erred, but the caller gave up. The figures count a timeout after maxCancelTime.
	Unavailable         // The target responded that it cannot serve. It is avoided at once.
	NoResponse          // Like Unavailable, but also drops a kept target.
)

// IsSuccess reports whether the target has worked, perhaps by rejecting the request.
func (o Outcome) IsSuccess() bool { return o == Succeeded || o == Rejected }

const (
	minAvoidance  = time.Second
	maxAvoidance  = 30 * time.Second
	outlierErrors = 5
	maxCancelTime = time.Second
	// So many targets without a connection, and no success between them, make a larger group unreachable.
	maxUnconnected = 10
	// After its avoidance, a target returns slowly, so that few calls are at risk if it still fails.
	slowStartShare = 0.1
	slowStartTime  = 10 * time.Second
)

// health is the record of an instance, which lasts across answers.
type health struct {
	errors, avoidances        int    // Since the last success.
	lastSuccess, failingSince uint64 // By Service.outcomes.
	avoidUntil                time.Time
	avoided                   bool
	unconnected               bool // The last attempt.
	named, timedOut           atomic.Bool
	cost                      cost
}

func (h *health) isProven() bool { return h.lastSuccess > 0 && h.errors == 0 }

// Missed records a call that found no target.
func (s *Service) Missed(reason figures.Reason) { s.Meter.Count("", "", 0, reason) }

// Done records the end of an attempt, and returns its duration.
func (s *Service) Done(t *Target, call Attempt, outcome Outcome, reason figures.Reason) time.Duration {
	duration := time.Since(call.Start)
	now := call.Start.Add(duration)
	if outcome == Abandoned {
		if outcome = Erred; duration >= maxCancelTime {
			reason = figures.Timeout
		}
	}
	s.Meter.Count(t.Endpoint.Version, t.Endpoint.Id, duration, reason)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outcomes++
	h := t.health
	h.cost.end(call, now, outcome != Succeeded)
	if unconnected := reason == figures.NoConnection || reason == figures.TLS; unconnected != h.unconnected {
		h.unconnected, s.refreshAt = unconnected, time.Time{}
	}
	if outcome.IsSuccess() {
		if s.hasUnreachable {
			s.refreshAt = time.Time{}
		}
		recovered := h.errors >= outlierErrors
		h.errors, h.avoidances, h.lastSuccess = 0, 0, s.outcomes
		if recovered && len(s.kept) > 0 {
			s.rebuild()
		}
		return duration
	}
	if h.errors++; h.errors == 1 {
		h.failingSince = s.outcomes
	}
	if !now.Before(h.avoidUntil) && (outcome != Erred || t.isOutlier()) {
		h.avoidUntil = now.Add(min(minAvoidance<<min(h.avoidances, 5), maxAvoidance))
		h.failingSince = s.outcomes
		h.avoidances++
		s.refreshAt = time.Time{}
	}
	if outcome == NoResponse {
		s.dropKept(t.Key)
	} else if h.errors == outlierErrors && len(s.kept) > 0 {
		s.rebuild()
	}
	return duration
}

// isOutlier is false unless others succeed meanwhile: then the requests or a shared dependency are at fault.
func (t *Target) isOutlier() bool {
	return t.health.errors >= outlierErrors && slices.ContainsFunc(t.group.targets, func(other *Target) bool {
		return other.health.lastSuccess > t.health.failingSince
	})
}
