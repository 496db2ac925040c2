package figures

import (
	"strings"
	"time"
)

const (
	firstOpenBucket = 52     // As in the message CallDigest.
	maxOpenBodies   = 10_000 // Bounds the memory for bodies that a program never closes.
)

// OpenBody is the body of a success that the program reads.
type OpenBody struct {
	Version, ID string
	Start       time.Time
	closed      bool
}

// Opened reports the body until it is closed, unless its instance is in another cluster.
func (m *Meter) Opened(body *OpenBody) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if body.closed || len(m.open) >= maxOpenBodies || strings.Contains(body.ID, "/") {
		return
	}
	if m.open == nil {
		m.open = map[*OpenBody]int{}
	}
	m.open[body] = firstOpenBucket
}

// Closed may come before Opened, since another goroutine can close a body.
func (m *Meter) Closed(body *OpenBody) {
	m.mu.Lock()
	defer m.mu.Unlock()
	body.closed = true
	delete(m.open, body)
}

// countOpenBodies counts each body once in each doubling of its age.
func (m *Meter) countOpenBodies() {
	for body, due := range m.open {
		bucket := bucketOf(time.Since(body.Start))
		if bucket < due {
			continue
		}
		allocated(&m.group(body.Version).of("").openBodies)[bucket]++
		if next := bucket - bucket%bucketsPerDoubling + bucketsPerDoubling; next < bucketCount {
			m.open[body] = next
		} else {
			delete(m.open, body)
		}
	}
}
