package rollcall

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"
)

const preferredProbeInterval = 30 * time.Second

var (
	errStreamEnded     = newError(ErrUnreachable, "the member has ended the stream")
	errPreferredIsBack = newError(ErrUnreachable, "moving back to a preferred member")
)

// stream adapts a gRPC stream to select statements. Every failure, even that of opening it, ends ctx.
type stream[Response any] struct {
	ctx       context.Context
	fail      context.CancelCauseFunc
	responses chan *Response
	watchdog  *time.Timer // Fails the stream, unless it is reset in time.

	member *member
	call   grpc.ClientStream
	tasks  sync.WaitGroup
}

func openStream[Response any](ctx context.Context, m *member, method string, timeout time.Duration) *stream[Response] {
	s := &stream[Response]{member: m, responses: make(chan *Response)}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	s.watchdog = time.AfterFunc(timeout, func() { s.fail(m.unreachable("no response in time")) })
	conn, err := m.connection()
	if err == nil {
		s.call, err = conn.NewStream(s.ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	}
	if err != nil {
		s.fail(err)
	} else {
		s.tasks.Go(s.receive)
	}
	return s
}

func (s *stream[Response]) receive() {
	for {
		response := new(Response)
		if err := s.call.RecvMsg(response); err != nil {
			if err == io.EOF {
				err = errStreamEnded
			}
			s.fail(err)
			return
		}
		select {
		case s.responses <- response:
		case <-s.ctx.Done():
			return
		}
	}
}

// send leaves errors to receive, which gets the status.
func (s *stream[Response]) send(request proto.Message) {
	if s.ctx.Err() == nil {
		_ = s.call.SendMsg(request)
	}
}

func (s *stream[Response]) halfClose() {
	if s.ctx.Err() == nil {
		_ = s.call.CloseSend()
	}
}

// err returns why ctx has ended.
func (s *stream[Response]) err() *Error { return s.member.callError(context.Cause(s.ctx)) }

// close resets the stream without a half-close, so a session survives it.
func (s *stream[Response]) close() {
	s.watchdog.Stop()
	s.fail(nil)
	s.tasks.Wait()
}

// returnToPreferred ends the stream once a preferred member can take it over.
func (s *stream[Response]) returnToPreferred(p *pool) {
	if len(p.preferred) == 0 || slices.Contains(p.preferred, s.member) {
		return
	}
	s.tasks.Go(func() {
		for i := 0; sleep(s.ctx, preferredProbeInterval); i++ {
			m, response := p.preferred[i%len(p.preferred)], &health.HealthCheckResponse{}
			err := m.invoke(s.ctx, attemptTimeout, health.Health_Check_FullMethodName, &health.HealthCheckRequest{}, response)
			if err == nil && response.Status == health.HealthCheckResponse_SERVING {
				p.current.Store(m)
				s.fail(errPreferredIsBack)
			}
		}
	})
}
