package rollcall

import (
	"testing"

	"rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
	"rollcall.example/rollcall/internal/routing"
)

var vectorModes = map[string]pb.CallerMode{
	"open":    pb.CallerMode_CALLER_MODE_OPEN,
	"report":  pb.CallerMode_CALLER_MODE_REPORT,
	"enforce": pb.CallerMode_CALLER_MODE_ENFORCE,
	"unknown": 99,
}

type vectorResponse struct {
	Cluster  string
	Revision uint64
	Rule     *struct{ Mode, Cluster string }
}

func (r *vectorResponse) answer() *pb.FollowResponse {
	answer := membertest.Answer(r.Cluster, r.Revision)
	if r.Rule != nil {
		answer.Rule = &pb.CallerRule{Mode: vectorModes[r.Rule.Mode], ClusterId: r.Rule.Cluster}
	}
	return answer
}

func TestHeldRuleVectors(t *testing.T) {
	type step struct {
		Query, Holds     string
		Cached, Response *vectorResponse
		Restart          bool
	}
	for _, each := range membertest.Vectors[step](t, "held-rules") {
		t.Run(each.Name, func(t *testing.T) {
			rules := heldRules{all: map[serviceName]heldRule{}}
			var saved *pb.FollowResponse
			for i, step := range each.Steps {
				query := routing.Query{Service: "web"}
				query.AddTag(step.Query)
				if step.Cached != nil {
					rules.recalled(query, step.Cached.answer())
				}
				if step.Restart {
					clear(rules.all)
					rules.recalled(query, saved)
				}
				saved = step.Response.answer()
				rules.answered(query, saved)
				if rule := saved.Rule; strength(rule) != vectorModes[step.Holds] {
					t.Fatalf("step %d: holds %v, want %s", i, strength(rule), step.Holds)
				}
			}
		})
	}
}
