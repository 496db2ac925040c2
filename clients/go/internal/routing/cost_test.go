package routing

import (
	"math"
	"testing"
	"time"

	. "rollcall.example/rollcall/internal/membertest"
)

type vectorStep struct {
	Op, Target, Call, First, Second, Takes string
	At, Status, Times                      int
	Share, Cost, FirstShare, SecondShare   float64
}

func TestSharedVectors(t *testing.T) {
	for _, each := range Vectors[vectorStep](t, "slow-instance") {
		t.Run(each.Name, func(t *testing.T) { replay(t, each.Steps) })
	}
}

func replay(t *testing.T, steps []vectorStep) {
	costs := map[string]*cost{"a": {}, "b": {}, "c": {}}
	calls, owners, origin := map[string]Attempt{}, map[string]*cost{}, time.Now()
	for i, step := range steps {
		now, c := origin.Add(time.Duration(step.At)*time.Millisecond), costs[step.Target]
		switch step.Op {
		case "begin":
			calls[step.Call], owners[step.Call] = c.begin(now), c
		case "end":
			owners[step.Call].end(calls[step.Call], now, step.Status == 0 || step.Status >= 400)
		case "cost":
			if got := c.at(now, step.Share) / float64(time.Millisecond); !(math.Abs(got-step.Cost) <= 0.001) {
				t.Fatalf("step %d: got the cost %v, want %v", i, got, step.Cost)
			}
		case "pick":
			for range step.Times {
				yields := costs[step.First].yieldsTo(costs[step.Second], now, step.FirstShare, step.SecondShare)
				if yields != (step.Takes == step.Second) {
					t.Fatalf("step %d: %s was not taken", i, step.Takes)
				}
			}
		default:
			t.Fatalf("step %d: unknown op %q", i, step.Op)
		}
	}
}
