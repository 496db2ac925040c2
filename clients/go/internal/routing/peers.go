package routing

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Begin makes an attempt count for the cost of its target, until [Service.Done].
func (s *Service) Begin(t *Target, now time.Time) Attempt {
	if !s.PassOverSlow {
		return Attempt{Start: now}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return t.health.cost.begin(now)
}

// findPeers divides the open targets, so that passing one over keeps the shares of routes and zones.
func (g *group) findPeers(now time.Time, zone string) {
	type side struct {
		priority uint32
		near     bool
	}
	sides := map[side]*wheel[*Target]{}
	for _, t := range g.targets {
		if t.peers = nil; t.health.avoided {
			continue
		}
		key := side{t.Priority, zone != "" && t.Endpoint.Zone == zone}
		if sides[key] == nil {
			sides[key] = &wheel[*Target]{}
		}
		t.peers, t.place = sides[key], len(sides[key].items)
		t.peers.add(t, t.weight(now))
	}
}

// orFasterPeer compares t with one other peer.
func (t *Target) orFasterPeer(now time.Time, usable func(*Target) bool) *Target {
	peers := t.peers
	if peers == nil || len(peers.items) < 2 {
		return t
	}
	second := peers.drawExcept(t.place)
	if usable != nil && !usable(second) {
		second = best(peers.items, func(other *Target) bool { return other != t && usable(other) })
	}
	mean := peers.total / float64(len(peers.items))
	if second != nil && t.health.cost.yieldsTo(&second.health.cost, now, t.weight(now)/mean, second.weight(now)/mean) {
		return second
	}
	return t
}

// drawExcept draws at random by weight, among all items but one.
func (w *wheel[T]) drawExcept(place int) T {
	start := 0.0
	if place > 0 {
		start = w.ends[place-1]
	}
	point := rand.Float64() * (start + w.total - w.ends[place])
	if point < start || place == len(w.items)-1 {
		i, _ := slices.BinarySearch(w.ends[:place-1], point)
		return w.items[i]
	}
	i, _ := slices.BinarySearch(w.ends[place+1:len(w.ends)-1], point-start+w.ends[place])
	return w.items[place+1+i]
}
