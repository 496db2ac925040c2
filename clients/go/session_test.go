package rollcall

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

var (
	webInstance = Instance{Service: "web", Port: 80, TTL: 6 * time.Second}
	errExpired  = Failure(codes.NotFound, "UNKNOWN_SESSION", 0)
)

func openSession(n *Network) (*Call, *pb.SessionOpen) {
	call := n.Accept(pb.MethodSession)
	open := Receive[pb.SessionRequest](call).GetOpen()
	opened := &pb.SessionOpened{SessionId: 3, Header: &pb.ResponseHeader{ClusterId: "one"}}
	call.Send(&pb.SessionResponse{Response: &pb.SessionResponse_Opened{Opened: opened}})
	return call, open
}

func pong(renewed bool) *pb.SessionResponse {
	return &pb.SessionResponse{Response: &pb.SessionResponse_Pong{Pong: &pb.SessionPong{Renewed: renewed}}}
}

func lostTo(incarnation uint64) *pb.SessionResponse {
	return &pb.SessionResponse{Response: &pb.SessionResponse_Lost{Lost: &pb.SessionLost{Incarnation: incarnation, Cause: 99}}}
}

func nextWrite(call *Call) *pb.SessionWrite {
	for {
		if write := Receive[pb.SessionRequest](call).GetWrite(); write != nil {
			return write
		}
	}
}

func completeWrite(call *Call, result *pb.SessionResult) *pb.SessionWrite {
	write := nextWrite(call)
	written := &pb.SessionWritten{Sequence: write.Sequence, Results: []*pb.SessionResult{result}}
	call.Send(&pb.SessionResponse{Response: &pb.SessionResponse_Written{Written: written}})
	return write
}

func refused(reason string, incarnation uint64) *pb.SessionResult {
	return &pb.SessionResult{
		Status:      pb.SessionResultStatus_SESSION_RESULT_STATUS_REFUSED,
		Incarnation: incarnation,
		ErrorStatus: Encode(Failure(codes.FailedPrecondition, reason, 0)),
	}
}

// endsWithHalfClose reads the rest of a stream.
func endsWithHalfClose(call *Call) bool {
	defer call.End(nil)
	for {
		if err := call.RecvMsg(&pb.SessionRequest{}); err != nil {
			return err == io.EOF
		}
	}
}

func startRegistering(c *Client) func() (*Registration, error) {
	return Async(func() (*Registration, error) { return c.Register(context.Background(), webInstance) })
}

func registerWeb(n *Network, c *Client) (*Call, *Registration) {
	result := startRegistering(c)
	call, _ := openSession(n)
	completeWrite(call, &pb.SessionResult{Incarnation: 7, Instance: &pb.InstanceSpec{Service: "web", Id: "filled"}})
	r, err := result()
	Check(n.T, err)
	return call, r
}

func TestLostResponsesAreRepeated(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		result := startRegistering(c)
		first := Receive[pb.SessionRequest](n.Accept(pb.MethodSession)).GetOpen()
		call, second := openSession(n)
		Equal(t, first.RequestId != "" && first.RequestId == second.RequestId, true)
		write := nextWrite(call)
		call.Send(pong(true))
		call, third := openSession(n)
		Equal(t, fmt.Sprintln(third.SessionId, third.ClusterId, third.Attachment), "3 one 3\n")
		Equal(t, proto.Equal(completeWrite(call, &pb.SessionResult{Incarnation: 7}), write), true)
		Check(t, errorOf(result()))
	})
}

func TestPingsCountFromSending(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		call, _ := registerWeb(n, c)
		for i, start := 0, time.Now(); i < 5; i++ {
			Equal(t, Receive[pb.SessionRequest](call).GetPing() != nil, true)
			Equal(t, time.Since(start), time.Duration(i)*webInstance.TTL/3)
			time.Sleep(time.Second)
			call.Send(pong(true))
		}
	})
}

func TestSessionMovesWithoutAHalfClose(t *testing.T) {
	for after, response := range map[time.Duration]*pb.SessionResponse{
		time.Second:     {Response: &pb.SessionResponse_Going{Going: &pb.SessionGoing{}}},
		2 * time.Second: pong(false),
		4 * time.Second: pong(true), // Then silence.
	} {
		scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
			first, _ := registerWeb(n, c)
			start := time.Now()
			time.Sleep(time.Second)
			first.Send(response)
			Equal(t, endsWithHalfClose(first), false)
			Equal(t, time.Since(start), after)
			second, open := openSession(n)
			Equal(t, second.Address == first.Address, false)
			Equal(t, open.Attachment, 2)
		})
	}
}

func TestRestoreOutwaitsABackupAndYieldsToATakeover(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		call, r := registerWeb(n, c)
		call.End(errExpired)
		call, open := openSession(n)
		Equal(t, open.SessionId, 0)
		completeWrite(call, refused("SUPERSEDED", 2))
		call, _ = openSession(n)
		restore := completeWrite(call, &pb.SessionResult{Incarnation: 9}).Operations[0].GetRegister()
		Equal(t, fmt.Sprintln(restore.Mode, restore.OwnIncarnation, restore.Instance.Id), "SESSION_REGISTER_MODE_RESTORE 7 filled\n")
		Equal(t, r.Incarnation(), 9)

		call.End(errExpired)
		call, _ = openSession(n)
		completeWrite(call, refused("SUPERSEDED", 12))
		n.ExpectNone(pb.MethodSession)
		Is(t, r.Err(), ErrSuperseded)
	})
}

func TestLateLossIsIgnoredAndRemovalIsFinal(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		call, r := registerWeb(n, c)
		call.Send(lostTo(6))
		call.Send(lostTo(0))
		n.ExpectNone(pb.MethodSession)
		Is(t, r.Err(), ErrDeregistered)
		Check(t, r.Shutdown(t.Context()))
	})
}

func TestLossOvertakesTheRegistration(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		result := startRegistering(c)
		call, _ := openSession(n)
		call.Send(lostTo(8))
		completeWrite(call, &pb.SessionResult{Incarnation: 7})
		n.ExpectNone(pb.MethodSession)
		r, _ := result()
		Is(t, r.Err(), ErrSuperseded)
	})
}

func TestRejectedRegistration(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		result := startRegistering(c)
		call, _ := openSession(n)
		completeWrite(call, refused("PERMISSION_DENIED", 0))
		Is(t, errorOf(result()), ErrPermissionDenied)
	})
}

func TestShutdownRetiresAcrossMembers(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		call, r := registerWeb(n, c)
		result := Async(func() (any, error) { return nil, r.Shutdown(t.Context()) })
		Equal(t, nextWrite(call).Operations[0].GetRetire().Key.Id, r.ID())
		call, _ = openSession(n)
		repeated := completeWrite(call, &pb.SessionResult{})
		Equal(t, repeated.Sequence, 2)
		Between(t, int(repeated.Operations[0].GetRetire().TimeoutMs), 2900, 3000)
		Equal(t, endsWithHalfClose(call), true)
		Check(t, errorOf(result()))
	})
}

func TestExpiredInstanceRetiresWithoutBeingRestored(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		call, r := registerWeb(n, c)
		go r.Shutdown(t.Context())
		nextWrite(call)
		call.End(errExpired)
		call, _ = openSession(n)
		Equal(t, completeWrite(call, &pb.SessionResult{}).Operations[0].GetRetire().GetIncarnation(), 7)
		Equal(t, endsWithHalfClose(call), true)
		n.ExpectNone(pb.MethodSession)
		Check(t, r.Err())
	})
}

func TestShutdownEndsDuringAnOutage(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		_, r := registerWeb(n, c)
		Is(t, r.Shutdown(t.Context()), ErrOutcomeUnknown)
	})
}

func TestCloseDeregistersAtAnotherMember(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		call, _ := registerWeb(n, c)
		call.End(errBroken)
		go c.Close()
		call, _ = openSession(n)
		Equal(t, endsWithHalfClose(call), true)
		n.ExpectNone(pb.MethodDeregister)
	})
}

func TestCloseDeregistersAnExpiredInstance(t *testing.T) {
	for _, isRestoring := range []bool{false, true} {
		scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
			call, r := registerWeb(n, c)
			if isRestoring {
				call.End(errExpired)
				call, _ = openSession(n)
				nextWrite(call)
			}
			closed := Async(func() (any, error) { return nil, c.Close() })
			<-c.ctx.Done()
			if isRestoring {
				Equal(t, endsWithHalfClose(call), true)
			} else {
				call.End(errExpired)
			}
			n.Accept(pb.MethodDeregister).End(errBroken)
			call = n.Accept(pb.MethodDeregister)
			request := Receive[pb.DeregisterRequest](call)
			Equal(t, fmt.Sprintln(request.Key.Service, request.Key.Id, request.Incarnation), "web filled 7\n")
			// Close returns also without a response.
			Check(t, errorOf(closed()))
			Check(t, r.Err())
		})
	}
}

func TestServerRunsWithoutARegistryAndUnderRun(t *testing.T) {
	for run, registrations := range map[string]int{"": 1, "1": 0} {
		t.Setenv("ROLLCALL_RUN", run)
		c := connect(&Network{T: t}, Config{StartTimeout: time.Millisecond})
		ctx, stop := context.WithCancel(t.Context())
		address := make(chan string, 1)
		server := &http.Server{Addr: "127.0.0.1:0", BaseContext: func(l net.Listener) context.Context {
			address <- l.Addr().String()
			return t.Context()
		}}
		result := Async(func() (any, error) { return nil, c.ListenAndServe(ctx, server, Instance{Service: "web"}) })
		for len(c.streams) < registrations {
			time.Sleep(time.Millisecond)
		}
		Check(t, errorOf(http.Head("http://"+<-address)))
		Equal(t, len(c.streams), registrations)
		stop()
		Check(t, errorOf(result()))
	}
}
