package routing

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	maxAttempts    = 3
	callsPerRetry  = 5
	initialRetries = 10
	maxRetries     = 100
	// Calls spill into other zones once the remaining targets would exceed this multiple of their usual load.
	zoneHeadroom = 1.4
)

// Pick returns the target for a new call, or nil. A non-nil usable excludes targets, and must not call s.
func (s *Service) Pick(now time.Time, usable func(*Target) bool) *Target {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refresh(now)
	s.retryCredit = min(s.retryCredit+1, maxRetries*callsPerRetry)
	first := s.byShare(&s.groups, usable)
	if instead := s.insteadOf(first, usable, nil); instead != nil {
		first = s.byShare(&s.reachable, instead)
	}
	if first == nil || !s.PassOverSlow {
		return first
	}
	return first.orFasterPeer(now, usable)
}

// insteadOf returns a filter for the targets that replace t because its whole group is unreachable, or the call has
// missed it twice. It is nil if t stays.
func (s *Service) insteadOf(t *Target, usable func(*Target) bool, tried []*Target) func(*Target) bool {
	if t == nil {
		return nil
	}
	missedTwice := len(tried) > 1 &&
		!slices.ContainsFunc(tried, func(other *Target) bool { return other.group != t.group || !other.health.unconnected })
	if !t.group.unreachable && !missedTwice {
		return nil
	}
	instead := func(other *Target) bool {
		return other.group != t.group && other.group.share > 0 && !other.group.unreachable && (usable == nil || usable(other))
	}
	if !slices.ContainsFunc(s.targets, instead) {
		return nil
	}
	return instead
}

func (s *Service) byShare(groups *wheel[*group], usable func(*Target) bool) *Target {
	if g := groups.next(); g != nil {
		if t := g.open.next(); t != nil && (usable == nil || usable(t)) {
			return t
		}
		if t := best(g.targets, usable); t != nil {
			return t
		}
	}
	return best(s.targets, usable)
}

// Substitute returns a usable target with the group and priority of t, or nil.
func (s *Service) Substitute(t *Target, usable func(*Target) bool) *Target {
	s.mu.Lock()
	defer s.mu.Unlock()
	return best(s.targets, func(other *Target) bool {
		return other.group == t.group && other.Priority == t.Priority && !other.health.avoided && usable(other)
	})
}

// Retry returns the target for another attempt, or nil if there is none or the retry budget is spent.
func (s *Service) Retry(now time.Time, tried []*Target) *Target {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(tried) >= maxAttempts || s.retryCredit < callsPerRetry {
		return nil
	}
	s.refresh(now)
	last := tried[len(tried)-1]
	untried := func(t *Target) bool {
		return !slices.ContainsFunc(tried, func(other *Target) bool { return other.Key == t.Key })
	}
	next := s.after(last, untried)
	if instead := s.insteadOf(next, untried, tried); instead != nil {
		next = s.after(last, instead)
	}
	if next != nil {
		s.retryCredit -= callsPerRetry
	}
	return next
}

func (s *Service) after(last *Target, usable func(*Target) bool) *Target {
	var sameGroup *group
	if i := slices.IndexFunc(s.targets, func(t *Target) bool { return t.Key == last.Key }); i >= 0 {
		sameGroup = s.targets[i].group
	}
	for _, preferred := range []func(*Target) bool{
		// A restored backup may list many dead instances.
		func(t *Target) bool { return t.kept && !last.kept && t.Priority == called },
		// A remote cluster may be partitioned as a whole.
		func(t *Target) bool {
			return last.Endpoint.Cluster != "" && t.Endpoint.Cluster != last.Endpoint.Cluster
		},
		func(t *Target) bool { return t.group == sameGroup },
		func(*Target) bool { return true },
	} {
		allowed := func(t *Target) bool { return preferred(t) && usable(t) }
		if t := best(s.targets, allowed); t != nil {
			// Attempts are scarce, so prefer a target whose last call has succeeded.
			proven := best(t.group.targets, func(other *Target) bool {
				return other.rank() == t.rank() && other.health.isProven() && allowed(other)
			})
			if proven != nil {
				return proven
			}
			return t
		}
	}
	return nil
}

// best draws by share among the usable targets of the lowest rank.
func best(targets []*Target, usable func(*Target) bool) (chosen *Target) {
	lowest, sum := uint64(math.MaxUint64), 0.0
	for _, t := range targets {
		if t.rank() > lowest || usable != nil && !usable(t) {
			continue
		}
		if t.rank() < lowest {
			lowest, sum = t.rank(), 0
		}
		if sum += t.share; rand.Float64()*sum <= t.share {
			chosen = t
		}
	}
	return chosen
}

// rank orders targets by priority, with avoided ones last.
func (t *Target) rank() uint64 {
	if t.health.avoided {
		return 1<<32 + uint64(t.Priority)
	}
	return uint64(t.Priority)
}

// refresh brings the wheels up to date, so that most picks need only binary searches.
func (s *Service) refresh(now time.Time) {
	if now.Before(s.refreshAt) {
		return
	}
	if len(s.kept) > 0 && !now.Before(s.keptUntil) {
		s.kept = nil
		s.rebuild()
	}
	s.refreshAt = now.Add(time.Hour)
	due := func(at time.Time) {
		if at.After(now) && at.Before(s.refreshAt) {
			s.refreshAt = at
		}
	}
	due(s.keptUntil)
	s.reachable, s.hasUnreachable = wheel[*group]{position: s.reachable.position}, false
	for _, t := range s.targets {
		due(t.health.avoidUntil)
		if t.weight(now) < t.share {
			due(now.Add(time.Second))
		}
		if t == t.group.targets[0] {
			t.group.markAvoided(now)
			t.group.fillWheel(now)
			t.group.findPeers(now, s.Zone)
			if t.group.unreachable = t.group.isUnreachable(now); t.group.unreachable {
				s.hasUnreachable = true
			} else {
				s.reachable.add(t.group, t.group.share)
			}
		}
	}
}

// group is one part of a route. The share of a failing target stays within it, unless the group is unreachable.
type group struct {
	targets     []*Target
	open        wheel[*Target]
	share       float64
	unreachable bool
}

// isUnreachable lets some targets stand for a large group, because trying each would use up the retries.
func (g *group) isUnreachable(now time.Time) bool {
	var lastSuccess uint64
	for _, t := range g.targets {
		lastSuccess = max(lastSuccess, t.health.lastSuccess)
	}
	down, lately, avoided := 0, 0, false
	for _, t := range g.targets {
		if h := t.health; h.unconnected {
			down++
			if h.failingSince > lastSuccess {
				lately, avoided = lately+1, avoided || h.avoidUntil.After(now)
			}
		}
	}
	return avoided && (down == len(g.targets) || lately >= maxUnconnected)
}

// markAvoided spares half of the group: if more fail, the fault is probably elsewhere.
func (g *group) markAvoided(now time.Time) {
	var failing []*health
	for _, t := range g.targets {
		if t.health.avoided = false; t.health.avoidUntil.After(now) {
			failing = append(failing, t.health)
		}
	}
	slices.SortStableFunc(failing, func(a, b *health) int { return b.avoidances - a.avoidances })
	for _, h := range failing[:min(len(failing), len(g.targets)/2)] {
		h.avoided = true
	}
}

func (g *group) fillWheel(now time.Time) {
	var all, open, weights [lastResort]float64
	for _, t := range g.targets {
		if t.Priority < lastResort {
			all[t.Priority]++
		}
		if t.rank() < lastResort {
			open[t.Priority]++
			weights[t.Priority] += t.weight(now)
		}
	}
	near := min(1, zoneHeadroom*open[called]/max(1, all[called]))
	parts := [lastResort]float64{near, 1 - near}
	g.open = wheel[*Target]{position: g.open.position}
	for _, t := range g.targets {
		if t.rank() < lastResort {
			g.open.add(t, parts[t.Priority]*t.weight(now)/weights[t.Priority])
		}
	}
}

func (t *Target) weight(now time.Time) float64 {
	return t.share * min(1, max(slowStartShare, float64(now.Sub(t.health.avoidUntil))/float64(slowStartTime)))
}

// wheel draws items by weight. It advances by the golden ratio, which spreads even a few draws evenly.
type wheel[T any] struct {
	items    []T
	ends     []float64
	total    float64
	position uint64
}

func (w *wheel[T]) add(item T, weight float64) {
	if weight > 0 {
		w.total += weight
		w.items, w.ends = append(w.items, item), append(w.ends, w.total)
	}
}

func (w *wheel[T]) next() (item T) {
	if len(w.items) == 0 {
		return item
	}
	w.position += 0x9e3779b97f4a7c15
	i, _ := slices.BinarySearch(w.ends, float64(w.position)/(1<<64)*w.total)
	return w.items[i]
}
