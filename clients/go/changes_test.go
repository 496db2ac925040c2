package rollcall

import (
	"context"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

func TestStatusSurvivesAnOutageAndAnExpiry(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		_, r := registerWeb(n, c)
		Is(t, r.SetUp(t.Context(), false), ErrOutcomeUnknown)
		call, _ := openSession(n)
		down := pb.InstanceStatus_INSTANCE_STATUS_DOWN
		Equal(t, completeWrite(call, &pb.SessionResult{Incarnation: 7}).Operations[0].GetUpdate().Instance.Status, down)
		call.End(errExpired)
		call, _ = openSession(n)
		Equal(t, nextWrite(call).Operations[0].GetRegister().Instance.Status, down)
	})
}

func TestRejectedMetadataKeepsTheRegistration(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		call, r := registerWeb(n, c)
		result := Async(func() (any, error) { return nil, r.SetMetadata(t.Context(), map[string]string{"": "x"}) })
		nextWrite(call)
		call.End(Failure(codes.InvalidArgument, "INVALID_FIELD", 0))
		Is(t, errorOf(result()), ErrInvalidField)
		result = Async(func() (any, error) { return nil, r.SetUp(t.Context(), true) })
		call = n.Accept(pb.MethodSession)
		opened := &pb.SessionOpened{SessionId: 3, LastSequence: 1}
		call.Send(&pb.SessionResponse{Response: &pb.SessionResponse_Opened{Opened: opened}})
		write := completeWrite(call, &pb.SessionResult{Incarnation: 7})
		Equal(t, fmt.Sprint(write.Sequence, write.Operations[0].GetUpdate().Instance.Metadata), "2 map[]")
		Check(t, errorOf(result()))
	})
}

func TestRestoreHasTheUnconfirmedChangesUnlessRejected(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		call, r := registerWeb(n, c)
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		Is(t, r.SetMetadata(ended, map[string]string{"role": "standby"}), ErrOutcomeUnknown)
		Is(t, r.SetUp(ended, false), ErrOutcomeUnknown)
		call.End(errExpired)
		n.Accept(pb.MethodSession).End(Failure(codes.ResourceExhausted, "OVERLOADED", 0))
		for _, metadata := range []string{"map[role:standby]", "map[]"} {
			call, _ = openSession(n)
			spec := nextWrite(call).Operations[0].GetRegister().Instance
			Equal(t, fmt.Sprint(spec.Status, spec.Metadata), "INSTANCE_STATUS_DOWN "+metadata)
			call.End(Failure(codes.InvalidArgument, "INVALID_FIELD", 0))
		}
	})
}
