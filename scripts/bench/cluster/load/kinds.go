package main

import (
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Each kind of job calls begin, and returns how many operations it has made since.
var kinds = map[string]func(job, store) int{
	"register":     registrations,
	"session":      sessions,
	"paced":        pacedSessions,
	"stale":        func(j job, s store) int { return reads(j, s, true) },
	"linearizable": func(j job, s store) int { return reads(j, s, false) },
	"watch":        changes,
	"keep-alive":   renewals,
	"fill":         fill,
	"await":        await,
}

const (
	smallService  = "small"
	usualServices = 1000
	// An etcd transaction allows at most 128 operations.
	instancesPerWrite = 100
	// Rollcall confirms renewals with its next heartbeat. With few leases, the row would only count heartbeats.
	leasesPerStream = 60
	pollPause       = 5 * time.Millisecond
)

var smallIDs = []string{"first", "second", "third"}

// Several jobs write to one cluster, and none may replace the instances of another.
var ownName = fmt.Sprintf("job-%07d", os.Getpid())
var lastNumber atomic.Int64

func newInstance() instance { return numbered(ownName, int(lastNumber.Add(1)), usualServices) }

func registrations(j job, s store) int {
	return j.repeatInLanes(func(c connection) func() {
		return func() { s.register(c, newInstance()) }
	})
}

func sessions(j job, s store) int {
	return j.repeatInLanes(func(c connection) func() {
		write := s.session(c)
		return func() { write(newInstance()) }
	})
}

// pacedSessions writes at a fixed rate. A latency begins when its write is due, so that a stall counts in full.
func pacedSessions(j job, s store) int {
	warm, count := j.Rate*j.WarmMs/1000, max(1, j.Rate*j.MeasuredMs/1000)
	latencies := make([]time.Duration, warm+count)
	due := make(chan int, len(latencies))
	var start time.Time
	dueAt := func(n int) time.Time { return start.Add(time.Duration(n) * time.Second / time.Duration(j.Rate)) }
	var lanes sync.WaitGroup
	j.eachLane(func(c connection) {
		write := s.session(c)
		lanes.Go(func() {
			for n := range due {
				write(newInstance())
				latencies[n] = time.Since(dueAt(n))
			}
		})
	})
	start = time.Now()
	for n := range latencies {
		if n == warm {
			begin()
		}
		time.Sleep(time.Until(dueAt(n)))
		due <- n
	}
	close(due)
	lanes.Wait()
	measured := latencies[warm:]
	slices.Sort(measured)
	medianLatency, highLatency = measured[count/2], measured[count*99/100]
	return count
}

func putSmallService(j job, s store) {
	c := connect(j.Addresses[0])
	for n, id := range smallIDs {
		s.put(c, instanceOf(smallService, id, n))
	}
}

func expectSmallService(specs []message) {
	if len(specs) != len(smallIDs) {
		fail(fmt.Sprintf("expected %d instances, got %d", len(smallIDs), len(specs)))
	}
	for n, spec := range specs {
		id := spec.all(specID)
		expect(len(id) == 1 && string(id[0]) == smallIDs[n], "the instances in order", spec)
	}
}

func reads(j job, s store, stale bool) int {
	putSmallService(j, s)
	return j.repeatInLanes(func(c connection) func() {
		read := func(stale bool) {
			specs, err := s.read(c, smallService, stale)
			check(err)
			expectSmallService(specs)
		}
		// After a linearizable read the member has the instances, so stale reads must show them too.
		read(false)
		return func() { read(stale) }
	})
}

// changes makes the next change once every watcher has the last one. Each watcher has its own stream.
func changes(j job, s store) int {
	var waiting sync.WaitGroup
	j.eachLane(func(c connection) {
		next := s.watch(c, ownName)
		go func() {
			for n := 1; ; {
				for _, spec := range next() {
					version := spec.all(specVersion)
					expect(len(version) == 1 && string(version[0]) == versionOf(n), "the next change", spec)
					n++
					waiting.Done()
				}
			}
		}()
	})
	writer, n := connect(j.Addresses[0]), 0
	return j.repeat(func() {
		n++
		waiting.Add(j.Connections * j.Lanes)
		s.put(writer, instanceOf(ownName, "changing", n))
		waiting.Wait()
	})
}

// renewals keeps one renewal in flight per lease. Each message names one lease, which is all that etcd allows.
func renewals(j job, s store) int {
	return j.repeatInLanes(func(c connection) func() {
		var leases [leasesPerStream]uint64
		for i := range leases {
			leases[i] = s.grant(c)
		}
		ask, confirm := s.keepAlive(c)
		for _, lease := range leases {
			ask(lease)
		}
		n := 0
		return func() {
			lease := leases[n%leasesPerStream]
			n++
			confirm(lease)
			ask(lease)
		}
	})
}

// fill writes the small service last. A member that shows it has therefore applied everything.
func fill(j job, s store) int {
	begin()
	var taken atomic.Int64
	j.eachLane(func(c connection) {
		for {
			first := int(taken.Add(instancesPerWrite)) - instancesPerWrite
			if first >= j.Instances {
				return
			}
			var all []instance
			for n := first; n < min(first+instancesPerWrite, j.Instances); n++ {
				all = append(all, numbered("filled", n, j.Services))
			}
			for err := s.registerAll(c, all); err != nil; err = s.registerAll(c, all) {
				pauseAfter(err)
			}
		}
	})
	putSmallService(j, s)
	return j.Instances
}

// pauseAfter ends the program unless another try can succeed.
func pauseAfter(err error) {
	switch status.Code(err) {
	case codes.Unavailable, codes.ResourceExhausted, codes.DeadlineExceeded:
		time.Sleep(pollPause)
	default:
		fail(err)
	}
}

// await ends once each member has answered a linearizable read. The script starts them when the time begins.
func await(j job, s store) int {
	begin()
	for _, address := range j.Addresses {
		// A plain socket finds the open port: gRPC would wait a second after a refused connection.
		socket, err := net.Dial("tcp", address)
		for ; err != nil; socket, err = net.Dial("tcp", address) {
			time.Sleep(pollPause)
		}
		check(socket.Close())
		c := connect(address)
		specs, err := s.read(c, smallService, false)
		for ; err != nil; specs, err = s.read(c, smallService, false) {
			pauseAfter(err)
		}
		if j.Instances > 0 {
			expectSmallService(specs)
		}
	}
	return 1
}
