// Package figures counts calls by version and instance, and turns the counts into reports.
package figures

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	maxVersions  = 16 // Calls to further versions count without a version.
	maxDigests   = 1000
	maxInstances = 1000
	// A meter has more than a report, so that it rarely sorts them.
	maxCounters = 2 * maxInstances
	minPause    = 50 * time.Millisecond // As in the message CallDigest.
)

// Meter counts the calls of one query since the last report. Its zero value is ready for concurrent use.
type Meter struct {
	mu        sync.Mutex
	versions  map[string]group
	instances int
	open      map[*OpenBody]int // The bucket from which each counts next.
}

// Count adds an attempt. The version and id are empty if it found no instance.
func (m *Meter) Count(version, id string, duration time.Duration, reason Reason) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counter(m.group(version), id).count(duration, reason)
}

func (c *counter) count(duration time.Duration, reason Reason) {
	c.calls++
	c.total += duration
	c.slowest = max(c.slowest, duration)
	if reason != OK {
		c.reasons[reason]++
	}
	if reason.isError() {
		c.errors++
		return
	}
	c.buckets[bucketOf(duration)]++
	if reason.isClientError() {
		c.clientErrors++
	}
}

// Retried notes that the call of a failed attempt was tried again.
func (m *Meter) Retried(version, id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.counter(m.group(version), id).retried++
}

// FailLate turns an attempt that was counted as a success into an error.
func (m *Meter) FailLate(version, id string, duration time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	g, bucket := m.group(version), bucketOf(duration)
	if g[id] == nil && g[""] != nil && g[""].buckets[bucket] > 0 {
		id = "" // The instance was left out meanwhile.
	}
	c := m.counter(g, id)
	c.errors++
	c.reasons[ServerError]++
	if c.buckets[bucket] > 0 {
		c.buckets[bucket]--
	}
}

// AbandonLate turns an attempt that was counted as a success into an abandoned one. If it was in an earlier report,
// another success stands in for it. Without one it counts again, since members reject an instance without calls.
func (m *Meter) AbandonLate(version, id string, duration time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := m.counter(m.group(version), id)
	if c.calls > c.errors+c.clientErrors+c.reasons[Abandoned] {
		c.reasons[Abandoned]++
	} else {
		c.count(duration, Abandoned)
	}
}

// Paused counts the longest pause in the body of a success, unless the instance is in another cluster.
func (m *Meter) Paused(version, id string, duration time.Duration) {
	if duration < minPause || strings.Contains(id, "/") {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	allocated(&m.group(version).of("").pauses)[bucketOf(duration)]++
}

func (m *Meter) take() map[string]group {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.countOpenBodies()
	taken := m.versions
	m.versions, m.instances = nil, 0
	return taken
}

func (m *Meter) group(version string) group {
	if g := m.versions[version]; g != nil {
		return g
	}
	if len(m.versions) >= maxVersions && version != "" {
		return m.group("")
	}
	if m.versions == nil {
		m.versions = map[string]group{}
	}
	m.versions[version] = group{}
	return m.versions[version]
}

func (m *Meter) counter(g group, id string) *counter {
	if id != "" && g[id] == nil {
		if m.instances >= maxCounters {
			limitInstances(m.versions)
			m.instances = maxInstances
		}
		m.instances++
	}
	return g.of(id)
}

// group has the counters of one digest, by instance id. The empty id has the calls that count only for the digest.
type group map[string]*counter

func (g group) of(id string) *counter {
	c := g[id]
	if c == nil {
		c = &counter{}
		g[id] = c
	}
	return c
}

func (g group) sum() *counter {
	sum := &counter{}
	for _, c := range g {
		sum.add(c)
	}
	return sum
}

// limitInstances keeps the instances with the most errors, and then the slowest relative to their group.
func limitInstances[K comparable](groups map[K]group) {
	type instance struct {
		group    group
		id       string
		errors   uint32
		slowness float64
	}
	var all []instance
	for _, g := range groups {
		usual := max(1, g.sum().mean())
		for id, c := range g {
			if id != "" {
				all = append(all, instance{g, id, c.errors, c.mean() / usual})
			}
		}
	}
	if len(all) <= maxInstances {
		return
	}
	slices.SortFunc(all, func(a, b instance) int {
		return cmp.Or(cmp.Compare(b.errors, a.errors), cmp.Compare(b.slowness, a.slowness))
	})
	for _, each := range all[maxInstances:] {
		each.group.of("").add(each.group[each.id])
		delete(each.group, each.id)
	}
}
