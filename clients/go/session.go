package rollcall

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall.example/rollcall/internal/pb"
)

const (
	maxPingInterval = 30 * time.Second
	closeTimeout    = 3 * time.Second
)

// session runs the Session protocol for one registration, on one goroutine.
type session struct {
	*Registration
	client   *Client
	spec     *pb.InstanceSpec
	ttl      time.Duration
	failover *failover
	retiring context.Context // Ends when the instance should drain.
	ending   context.Context // Ends when the session should end at once.
	drainEnd time.Time
	retired  bool
	attached bool    // The last stream has opened the session, so its error may be that of a write.
	change   *change // Being written. It outlasts an expiry.
	sessionState
}

// sessionState is discarded when the cluster no longer knows the session.
type sessionState struct {
	requestID, clusterID            string
	sessionID, attachment, sequence uint64
	pending                         *pb.SessionOperation // The write of sequence, until its response.
	held                            bool                 // The instance is registered in this session.
	notice                          *pb.SessionLost      // A loss that has overtaken the response to the registration.
	dropped                         bool                 // A write was given up, so only the member knows the last sequence.
	keepsMetadata                   bool                 // A restore was rejected, perhaps for its new metadata.
}

func (s *session) run() {
	// The streams outlive s.ending, since they have to deregister.
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		<-s.ending.Done()
		sleep(ctx, closeTimeout)
		cancel()
	}()
	defer func() { s.end(); cancel(); <-stopped }()
	defer s.deregisterExpired(ctx)

	s.failover.maxPause = min(maxPause, s.ttl/10)
	for ctx.Err() == nil && !s.isFinished() {
		s.attached = false
		err := s.attach(ctx)
		switch {
		case err == nil:
			return
		case err.Reason == errUnknownSession:
			s.sessionState = sessionState{}
		case s.attached && s.pending.GetUpdate() != nil &&
			(err.Reason == ErrInvalidField || err.Reason == "OVERLOADED" && s.change.mayGrow):
			s.pending, s.dropped = nil, true
			s.client.log.Warn("a change of the instance was rejected", "service", s.spec.Service, "error", err)
			s.endChange(err)
		case s.attached && s.pending.GetRegister() != nil && !s.keepsMetadata && s.Incarnation() != 0 &&
			(err.Reason == ErrInvalidField || err.Reason == "OVERLOADED"):
			s.keepsMetadata = true
			s.pending = s.registration()
		case !err.Retryable && (s.Incarnation() == 0 || s.retiring.Err() != nil):
			s.finish(err)
		}
		pause := s.failover.failed(err)
		s.failure.Store(s.failover.last)
		if !s.isFinished() {
			s.client.warnOfOutage(s.failover, "cannot keep the instance registered; retrying", "service", s.spec.Service)
			sleep(ctx, pause)
		}
	}
}

// deregisterExpired removes an instance that no session holds, since callers may get it as a missing instance.
func (s *session) deregisterExpired(ctx context.Context) {
	if s.held || s.retired || s.err != nil || s.Incarnation() == 0 {
		return
	}
	request := &pb.DeregisterRequest{Key: s.key(), Incarnation: s.Incarnation(), Reason: "the session was closed"}
	// The id may belong to another process by now. Whatever else fails, the registration has ended.
	_ = s.failover.repeat(ctx, "the removal of the instance", func(m *member) *Error {
		return m.invoke(ctx, closeTimeout/2, pb.MethodDeregister, request, &pb.DeregisterResponse{})
	})
}

func (s *session) key() *pb.InstanceKey {
	return &pb.InstanceKey{Namespace: s.spec.Namespace, Service: s.spec.Service, Id: s.spec.Id}
}

// isFinished reports whether the session should end, and has nothing to deregister. An empty session just expires.
// An expired instance still retires, in a new session, since callers may get it as a missing instance.
func (s *session) isFinished() bool {
	if s.err != nil && !s.held {
		return true
	}
	hasRetired := s.retiring.Err() != nil && (s.retired || s.Incarnation() == 0)
	return (s.ending.Err() != nil || hasRetired) && !s.held && s.pending == nil
}

func (s *session) finish(err error) {
	if s.err == nil {
		s.err = err
	}
	s.end()
}

// attach opens or resumes the session at one member. It returns nil once the session has ended.
func (s *session) attach(ctx context.Context) *Error {
	timeout := s.failover.timeout(min(attemptTimeout, max(time.Second, s.ttl/3)))
	stream := openStream[pb.SessionResponse](ctx, s.failover.member, pb.MethodSession, timeout)
	defer stream.close()
	if s.attachment++; s.requestID == "" {
		s.requestID = rand.Text()
	}
	open := &pb.SessionOpen{SessionId: s.sessionID, ClusterId: s.clusterID, Attachment: s.attachment}
	if s.sessionID == 0 {
		open = &pb.SessionOpen{TtlMs: milliseconds(s.ttl), RequestId: s.requestID}
	}
	stream.send(&pb.SessionRequest{Request: &pb.SessionRequest_Open{Open: open}})
	for {
		select {
		case <-stream.ctx.Done():
			return stream.err()
		case response := <-stream.responses:
			if opened := response.GetOpened(); opened != nil {
				s.sessionID, s.clusterID = opened.SessionId, opened.Header.GetClusterId()
				if s.dropped {
					s.sequence, s.dropped = opened.LastSequence, false
				}
				s.attached = true
				return s.serve(stream)
			} else if response.GetGoing() != nil {
				return stream.member.unreachable("stopping, or without a leader")
			}
		}
	}
}

func (s *session) serve(stream *stream[pb.SessionResponse]) *Error {
	interval, pongTimeout := min(s.ttl/3, maxPingInterval), min(s.ttl/3, attemptTimeout)
	stream.watchdog.Reset(s.failover.timeout(pongTimeout))
	ping, retiring := time.After(0), s.retiring.Done()
	var (
		pingID       uint64
		pingSent     time.Time
		writeTimeout <-chan time.Time // Set while a write is in flight on this stream.
	)
	for s.ending.Err() == nil && !s.isFinished() {
		if writeTimeout == nil {
			writeTimeout = s.write(stream)
		}
		select {
		case <-stream.ctx.Done():
			return stream.err()
		case <-writeTimeout:
			return stream.member.unreachable("no response to a write")
		case <-s.ending.Done():
		case <-s.changes.added:
		case <-retiring:
			retiring = nil
		case <-ping:
			pingID, pingSent = pingID+1, time.Now()
			stream.send(&pb.SessionRequest{Request: &pb.SessionRequest_Ping{Ping: &pb.SessionPing{PingId: pingID}}})
		case response := <-stream.responses:
			switch {
			case response.GetGoing() != nil:
				return stream.member.unreachable("stopping, or without a leader")
			case response.GetPong().GetRenewed():
				pause := max(0, interval-time.Since(pingSent))
				ping = time.After(pause)
				stream.watchdog.Reset(pause + pongTimeout)
				if s.held {
					s.recovered()
				}
			case response.GetPong() != nil:
				ping = time.After(pongTimeout / 4)
			case response.GetLost() != nil:
				s.lost(response.GetLost())
			case s.pending != nil && response.GetWritten().GetSequence() == s.sequence:
				writeTimeout = nil
				if err := s.written(stream.member, response.GetWritten()); err != nil {
					return err
				}
			}
		}
	}
	return s.close(stream)
}

func (s *session) recovered() {
	s.failover.succeeded()
	s.failure.Store(nil)
}

// write sends the pending or the next write, and returns its timeout. It returns nil if there is nothing to write.
func (s *session) write(stream *stream[pb.SessionResponse]) <-chan time.Time {
	if s.pending == nil {
		if s.pending = s.nextOperation(); s.pending == nil {
			return nil
		}
		s.sequence++
	}
	timeout := s.failover.timeout(attemptTimeout)
	if retire := s.pending.GetRetire(); retire != nil {
		// The former attempt may never have arrived, so callers still get a second.
		wait := max(time.Second, time.Until(s.drainEnd))
		retire.TimeoutMs, timeout = milliseconds(wait), timeout+wait
	}
	write := &pb.SessionWrite{Sequence: s.sequence, Operations: []*pb.SessionOperation{s.pending}}
	stream.send(&pb.SessionRequest{Request: &pb.SessionRequest_Write{Write: write}})
	return time.After(timeout)
}

func (s *session) nextOperation() *pb.SessionOperation {
	if !s.held && (s.retiring.Err() == nil || s.Incarnation() == 0) {
		return s.registration()
	}
	if s.retiring.Err() == nil {
		return s.nextUpdate()
	}
	s.drainEnd = time.Now().Add(s.drainTimeout)
	retire := &pb.SessionRetire{Key: s.key(), Incarnation: s.Incarnation()}
	return &pb.SessionOperation{Operation: &pb.SessionOperation_Retire{Retire: retire}}
}

func (s *session) registration() *pb.SessionOperation {
	// A restored instance must not return with a status or role that the program has given up.
	spec := s.changes.applied(s.spec, s.change, !s.keepsMetadata)
	register := &pb.SessionRegister{Instance: spec, OwnIncarnation: s.Incarnation()}
	if register.OwnIncarnation != 0 {
		register.Mode = pb.SessionRegisterMode_SESSION_REGISTER_MODE_RESTORE
	}
	return &pb.SessionOperation{Operation: &pb.SessionOperation_Register{Register: register}}
}

func (s *session) nextUpdate() *pb.SessionOperation {
	if s.change == nil {
		if s.change = s.changes.take(); s.change == nil {
			return nil
		}
	}
	update := &pb.SessionUpdate{Instance: proto.CloneOf(s.spec)}
	s.change.apply(update.Instance)
	return &pb.SessionOperation{Operation: &pb.SessionOperation_Update{Update: update}}
}

func (s *session) endChange(err error) {
	s.change.err = err
	close(s.change.done)
	s.change = nil
}

func (s *session) written(m *member, written *pb.SessionWritten) *Error {
	if len(written.Results) != 1 {
		return m.unreachable("corrupt response to a write")
	}
	result, isRetire, update := written.Results[0], s.pending.GetRetire() != nil, s.pending.GetUpdate()
	register := s.pending.GetRegister()
	isRejected := result.Status == pb.SessionResultStatus_SESSION_RESULT_STATUS_REFUSED
	s.pending = nil
	switch {
	case update != nil && isRejected:
		s.endChange(m.statusError(result.ErrorStatus))
	case update != nil:
		s.spec = update.Instance
		s.endChange(nil)
	case isRejected:
		err := m.statusError(result.ErrorStatus)
		// An older incarnation comes from a restored backup. The id is free again when that expires.
		isOlder := result.Incarnation != 0 && result.Incarnation < s.Incarnation()
		if err.Reason != ErrSuperseded || isOlder {
			return err
		}
		s.lose(ErrSuperseded)
	case isRetire:
		s.held, s.retired = false, true
		if count := result.UnacknowledgedWatchers; count > 0 {
			s.client.log.Warn("callers have not acknowledged the drain", "service", s.spec.Service, "callers", count)
		}
	case result.Incarnation == 0:
		return m.unreachable("registration without an incarnation")
	default:
		s.spec = cmp.Or(result.Instance, register.GetInstance(), s.spec)
		s.hold(result)
	}
	return nil
}

func (s *session) hold(result *pb.SessionResult) {
	s.held = true
	s.recovered()
	if s.incarnation.Swap(result.Incarnation) == 0 {
		s.id = s.spec.Id
		if s.client.name.CompareAndSwap(nil, &s.spec.Service) {
			notify(s.client.follower.reportDue)
		}
		close(s.registered)
	} else {
		s.client.log.Info("registered the instance again", "service", s.spec.Service, "id", s.spec.Id)
	}
	if s.notice != nil {
		s.lost(s.notice)
	}
}

// lost needs no verification of a removal, because a session registers its instance only once.
func (s *session) lost(notice *pb.SessionLost) {
	switch {
	case !s.held:
		s.notice = notice
	case notice.Incarnation == 0:
		s.lose(ErrDeregistered)
	case notice.Incarnation > s.Incarnation():
		s.lose(ErrSuperseded)
	}
}

func (s *session) lose(reason Reason) {
	what := "was deregistered by another client; register it again if it should get calls"
	if reason == ErrSuperseded {
		what = "was taken over by another process; stop this one, or give each its own id"
	}
	err := newError(reason, "instance %s of %s %s", s.spec.Id, s.spec.Service, what)
	s.client.log.Warn("lost the registration", "error", err)
	s.held = false
	s.finish(err)
}

func isLoss(err error) bool { return errors.Is(err, ErrSuperseded) || errors.Is(err, ErrDeregistered) }

// close ends the session, and with it the instance, by a half-close.
func (s *session) close(stream *stream[pb.SessionResponse]) *Error {
	s.end()
	if s.pending.GetRetire() != nil && s.err == nil {
		stream.send(&pb.SessionRequest{Request: &pb.SessionRequest_EndWait{EndWait: &pb.SessionEndWait{}}})
	}
	stream.halfClose()
	for {
		select {
		case <-stream.responses:
		case <-stream.ctx.Done():
			if err := stream.err(); err != errStreamEnded && !s.isFinished() {
				return err
			}
			return nil
		}
	}
}
