package routing

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"rollcall.example/rollcall/internal/figures"
	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

func serviceWith(query Query, answers ...*pb.FollowResponse) *Service {
	s := NewService(query)
	for _, answer := range answers {
		s.Update(answer, nil)
	}
	return s
}

// shares checks the percentages of 1,000 picks. The wheel keeps each within one point, wherever it starts.
func shares(t *testing.T, s *Service, want map[string]int) {
	t.Helper()
	got := map[string]int{}
	for range 1000 {
		id := s.Pick(time.Now(), nil).Endpoint.Id
		if got[id]++; want[id] == 0 {
			t.Fatalf("picked %s", id)
		}
	}
	for id, percent := range want {
		Between(t, got[id], percent*10-10, percent*10+10)
	}
}

func finish(s *Service, outcome Outcome, indexes ...int) {
	reason := map[Outcome]figures.Reason{
		Erred: figures.ServerError, Unavailable: figures.ServerError, Abandoned: figures.Abandoned, NoResponse: figures.Timeout,
	}[outcome]
	for _, i := range indexes {
		s.Done(s.targets[i], Attempt{Start: time.Now()}, outcome, reason)
	}
}

func TestOnlyALateCancellationIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, report := serviceWith(Query{}, Answer("one", 1, "a")), figures.Report{}
		finish(s, Abandoned, 0, 0)
		s.Done(s.targets[0], Attempt{Start: time.Now().Add(-time.Second)}, Abandoned, figures.Abandoned)
		report.Take("default", "web", &s.Meter)
		d := report.Request().Digests[0]
		Equal(t, fmt.Sprint(d.Calls, d.Errors, d.Latency.Counts), "3 1 [2]")
		Equal(t, Reasons(d.Reasons), "abandoned abandoned timeout")
	})
}
