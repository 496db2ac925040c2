package routing

import (
	"slices"
	"sync/atomic"
	"time"
)

// Outcome is the end of one attempt.
type Outcome int

// The outcomes.
const (
	Succeeded   Outcome = iota
	Erred               // A server error, or the caller gave up. Only an outlier is avoided.
	Unavailable         // The target responded that it cannot serve. It is avoided at once.
	NoResponse          // Like Unavailable, but also drops a kept target.
)

const (
	minAvoidance  = time.Second
	maxAvoidance  = 30 * time.Second
	outlierErrors = 5
	// After its avoidance, a target gets a part of its share until a call succeeds, or the trial ends.
	trialShare = 0.1
	trialTime  = 10 * time.Second
	// Calls to further versions count without a version.
	maxVersions = 16
)

// health is the record of an instance, which lasts across answers.
type health struct {
	errors, avoidances        int    // Since the last success.
	lastSuccess, failingSince uint64 // By Service.outcomes.
	avoidUntil, trialUntil    time.Time
	avoided                   bool
	named, timedOut           atomic.Bool
}

func (h *health) isProven() bool { return h.lastSuccess > 0 && h.errors == 0 }

// Figures sums up attempts for the map.
type Figures struct {
	Calls, Errors  uint32
	Total, Slowest time.Duration
}

// Plus returns the figures of both.
func (f Figures) Plus(g Figures) Figures {
	return Figures{f.Calls + g.Calls, f.Errors + g.Errors, f.Total + g.Total, max(f.Slowest, g.Slowest)}
}

// TakeFigures returns the figures by version, and resets them.
func (s *Service) TakeFigures() map[string]Figures {
	s.mu.Lock()
	defer s.mu.Unlock()
	figures := s.figures
	s.figures = map[string]Figures{}
	return figures
}

// Missed records a call that found no target.
func (s *Service) Missed() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count("", 0, NoResponse)
}

// Done records the end of an attempt.
func (s *Service) Done(t *Target, start time.Time, outcome Outcome) {
	duration := time.Since(start)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count(t.Endpoint.Version, duration, outcome)
	s.outcomes++
	h := t.health
	if outcome == Succeeded {
		if h.avoidances > 0 {
			s.refreshAt = time.Time{}
		}
		h.errors, h.avoidances, h.lastSuccess, h.trialUntil = 0, 0, s.outcomes, time.Time{}
		return
	}
	if h.errors++; h.errors == 1 {
		h.failingSince = s.outcomes
	}
	if now := start.Add(duration); !now.Before(h.avoidUntil) && (outcome != Erred || t.isOutlier()) {
		h.avoidUntil = now.Add(min(minAvoidance<<min(h.avoidances, 5), maxAvoidance))
		h.trialUntil, h.failingSince = h.avoidUntil.Add(trialTime), s.outcomes
		h.avoidances++
		s.refreshAt = time.Time{}
	}
	if outcome == NoResponse {
		s.dropKept(t.Key)
	}
}

// isOutlier is false unless others succeed meanwhile: then the requests or a shared dependency are at fault.
func (t *Target) isOutlier() bool {
	return t.health.errors >= outlierErrors && slices.ContainsFunc(t.group.targets, func(other *Target) bool {
		return other.health.lastSuccess > t.health.failingSince
	})
}

func (s *Service) count(version string, duration time.Duration, outcome Outcome) {
	if len(s.figures) >= maxVersions && s.figures[version].Calls == 0 {
		version = ""
	}
	attempt := Figures{Calls: 1, Total: duration, Slowest: duration}
	if outcome != Succeeded {
		attempt.Errors = 1
	}
	s.figures[version] = s.figures[version].Plus(attempt)
}
