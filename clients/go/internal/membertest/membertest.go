// Package membertest provides in-memory gRPC servers whose responses a test scripts. In a testing/synctest bubble
// they run on virtual time, and a leaked goroutine fails the test.
package membertest

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"rollcall.example/rollcall/internal/pb"
)

// Network holds servers by address.
type Network struct {
	T                 *testing.T
	listeners, queues sync.Map
}

// Serve starts a server for the rest of the test.
func (n *Network) Serve(address string, options ...grpc.ServerOption) *grpc.Server {
	handler := func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		call := &Call{ServerStream: stream, Address: address, t: n.T, end: make(chan error, 1)}
		for queue := n.queue(method); ; {
			select {
			case queue <- call:
				queue = nil
			case err := <-call.end:
				return err
			case <-stream.Context().Done():
				return status.FromContextError(stream.Context().Err()).Err()
			}
		}
	}
	server := grpc.NewServer(append(options, grpc.UnknownServiceHandler(handler),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}))...)
	listener := bufconn.Listen(1 << 18)
	n.listeners.Store(address, listener)
	go server.Serve(listener)
	n.T.Cleanup(server.Stop)
	return server
}

// Dial connects to a server.
func (n *Network) Dial(ctx context.Context, address string) (net.Conn, error) {
	if listener, ok := n.listeners.Load(address); ok {
		return listener.(*bufconn.Listener).DialContext(ctx)
	}
	return nil, errors.New("connection refused")
}

func (n *Network) queue(method string) chan *Call {
	queue, _ := n.queues.LoadOrStore(method, make(chan *Call))
	return queue.(chan *Call)
}

// Accept waits for the next call of a method, at any server.
func (n *Network) Accept(method string) *Call {
	n.T.Helper()
	synctest.Wait()
	select {
	case call := <-n.queue(method):
		return call
	case <-time.After(time.Minute):
		n.T.Fatalf("no call of %s", method)
		return nil
	}
}

// ExpectNone fails if the method is called within a minute.
func (n *Network) ExpectNone(method string) {
	n.T.Helper()
	select {
	case <-n.queue(method):
		n.T.Fatalf("unexpected call of %s", method)
	case <-time.After(time.Minute):
	}
}

// Call is the server's side of a call.
type Call struct {
	grpc.ServerStream
	Address string
	t       *testing.T
	end     chan error
}

// Receive returns the next request of a call.
func Receive[Request any](c *Call) *Request {
	c.t.Helper()
	defer time.AfterFunc(time.Minute, func() { c.end <- errors.New("no request") }).Stop()
	request := new(Request)
	Check(c.t, c.RecvMsg(request))
	return request
}

// Send returns when the client has handled the response.
func (c *Call) Send(response proto.Message) {
	c.t.Helper()
	Check(c.t, c.SendMsg(response))
	synctest.Wait()
}

// End returns when the client has handled the status.
func (c *Call) End(err error) {
	c.end <- err
	synctest.Wait()
}

// Respond completes a unary call.
func (c *Call) Respond(response proto.Message) {
	c.t.Helper()
	c.Send(response)
	c.End(nil)
}

// Failure returns a member's error. It has a RetryInfo if retryAfter is positive.
func Failure(code codes.Code, reason string, retryAfter time.Duration) error {
	s, _ := status.New(code, "scripted failure").WithDetails(&errdetails.ErrorInfo{Reason: reason})
	if retryAfter > 0 {
		s, _ = s.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(retryAfter)})
	}
	return s.Err()
}

// Encode returns the error for a field error_status.
func Encode(err error) []byte {
	encoded, _ := proto.Marshal(status.Convert(err).Proto())
	return encoded
}

// Answer returns an answer for the first follow, with equal targets at the addresses ID:80.
func Answer(cluster string, revision uint64, ids ...string) *pb.FollowResponse {
	answer := &pb.FollowResponse{FollowId: 1, Sequence: revision}
	answer.Header = &pb.ResponseHeader{ClusterId: cluster, Revision: revision}
	for _, id := range ids {
		endpoint := &pb.ResolvedEndpoint{Id: id, Address: id, Port: 80, Version: "v1"}
		answer.Targets = append(answer.Targets, &pb.Target{Endpoint: endpoint, Share: 1000})
	}
	return answer
}

// Async starts f, and returns a function that waits for its result.
func Async[T any](f func() (T, error)) func() (T, error) {
	var value T
	var err error
	done := make(chan struct{})
	go func() { value, err = f(); close(done) }()
	return func() (T, error) { <-done; return value, err }
}

// Check ends the test on an error.
func Check(t *testing.T, err error) {
	t.Helper()
	Is(t, err, nil)
}

// Is ends the test unless err matches want.
func Is(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
}

// Equal ends the test unless the values are equal.
func Equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}

// Between ends the test unless low <= got <= high.
func Between[T ~int | ~int64](t *testing.T, got, low, high T) {
	t.Helper()
	if got < low || got > high {
		t.Fatalf("got %v, want %v to %v", got, low, high)
	}
}
