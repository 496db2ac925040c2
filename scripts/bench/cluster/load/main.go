// The one client that scripts/bench/cluster.ts uses for both stores. Its argument is a job, as JSON.
//
// It prints a line when the measured time begins, and the number of operations when that time ends.
// It exits when its input closes, so the script can still read its processor time.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// job is described in scripts/bench/cluster/load-client.ts.
type job struct {
	Store, Kind                   string
	Addresses                     []string
	Connections, Lanes, Instances int
	Services, Rate                int
	WarmMs, MeasuredMs            int
}

func fail(reason any) {
	fmt.Fprintln(os.Stderr, reason)
	os.Exit(1)
}

func check(err error) {
	if err != nil {
		fail(err)
	}
}

func expect(holds bool, what string, answer message) {
	if !holds {
		fail(fmt.Sprintf("expected %s, got %q", what, []byte(answer)))
	}
}

// eachLane runs work for all lanes at once, and waits for them. Connections take the members in turn.
func (j job) eachLane(work func(c connection)) {
	var lanes sync.WaitGroup
	for i := range j.Connections {
		c := connect(j.Addresses[i%len(j.Addresses)])
		for range j.Lanes {
			lanes.Go(func() { work(c) })
		}
	}
	lanes.Wait()
}

// repeat runs each step in a loop of its own, and counts the steps that end within the measured time.
func (j job) repeat(steps ...func()) int {
	var count atomic.Int64
	var over atomic.Bool
	for _, step := range steps {
		go func() {
			for !over.Load() {
				step()
				count.Add(1)
			}
		}()
	}
	time.Sleep(time.Duration(j.WarmMs) * time.Millisecond)
	before := count.Load()
	begin()
	time.Sleep(time.Duration(j.MeasuredMs) * time.Millisecond)
	// A slow machine may need longer for a single step.
	for count.Load() == before {
		time.Sleep(time.Millisecond)
	}
	over.Store(true)
	return int(count.Load() - before)
}

// repeatInLanes prepares all lanes before the first one starts.
func (j job) repeatInLanes(prepare func(c connection) func()) int {
	prepared := make(chan func(), j.Connections*j.Lanes)
	j.eachLane(func(c connection) { prepared <- prepare(c) })
	close(prepared)
	var steps []func()
	for step := range prepared {
		steps = append(steps, step)
	}
	return j.repeat(steps...)
}

var began time.Time

// The median and the 99th percentile, for the jobs that measure them.
var medianLatency, highLatency time.Duration

func begin() {
	began = time.Now()
	fmt.Println("begun")
}

func main() {
	// The client shares the processors with the members, so it trades memory for time.
	debug.SetGCPercent(800)
	var j job
	check(json.Unmarshal([]byte(os.Args[1]), &j))
	go func() {
		operations := kinds[j.Kind](j, map[string]store{"Rollcall": rollcall{}, "etcd": etcd{}}[j.Store])
		fmt.Println(operations, time.Since(began).Seconds(), medianLatency.Seconds(), highLatency.Seconds())
	}()
	_, err := io.Copy(io.Discard, os.Stdin)
	check(err)
}
