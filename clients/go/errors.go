package rollcall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	statuspb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// Reason classifies an [Error]. Test for one with [errors.Is]. Members have further reasons, such as
// Reason("NO_LEADER").
type Reason string

// The reasons that most programs handle.
const (
	ErrInvalidField     Reason = "INVALID_FIELD"     // An option or argument is invalid.
	ErrUnauthenticated  Reason = "UNAUTHENTICATED"   // The token or certificate is missing or was rejected.
	ErrPermissionDenied Reason = "PERMISSION_DENIED" // The identity lacks a permission.
	ErrUnreachable      Reason = "UNREACHABLE"       // The connection to a member failed.
	ErrUnsupported      Reason = "UNKNOWN_METHOD"    // The members are older than the library.
	ErrTimeout          Reason = "TIMEOUT"           // A wait has reached its limit.
	ErrCanceled         Reason = "CANCELLED"         // The caller's context was canceled.
	ErrOutcomeUnknown   Reason = "OUTCOME_UNKNOWN"   // A write may or may not have been applied.
	ErrNotCallable      Reason = "NOT_CALLABLE"      // The service has no callable instance.
	ErrNoIdentity       Reason = "NO_IDENTITY"       // The service needs an identity that this program lacks.
	ErrSuperseded       Reason = "SUPERSEDED"        // Another process has registered the id.
	ErrDeregistered     Reason = "DEREGISTERED"      // Another client has removed the instance.
	ErrInvalidSettings  Reason = "INVALID_SETTINGS"  // The parser has rejected the settings.
	ErrLocked           Reason = "LOCKED"            // Another holder has the lock.
	ErrLockLost         Reason = "LOCK_LOST"         // The lease of the lock has ended, or may end soon.
	ErrTooMany          Reason = "TOO_MANY"          // The client has reached a limit.
	ErrClosed           Reason = "CLOSED"            // The client is closed.

	errUnknownSession Reason = "UNKNOWN_SESSION"
	errUnknownLease   Reason = "UNKNOWN_LEASE"
)

// ErrRejected is for the done function of [Client.Pick]: the instance works, but has rejected the request, as with an
// HTTP status from 400 to 499.
const ErrRejected Reason = "REJECTED"

func (r Reason) Error() string { return "rollcall: " + string(r) }

// Error is a failure of the library or of a member.
type Error struct {
	Reason Reason
	// Message describes the problem and the next step.
	Message string
	// Field names the invalid input, for [ErrInvalidField].
	Field string
	// Retryable reports whether the same operation may succeed later.
	Retryable bool

	retryAfter time.Duration
	causes     []error
}

func (e *Error) Error() string { return fmt.Sprintf("rollcall: %s (%s)", e.Message, string(e.Reason)) }

// Is reports whether target is the reason of e.
func (e *Error) Is(target error) bool { return target == e.Reason }

// Unwrap returns the causes, such as the context's error and the last failure before a timeout.
func (e *Error) Unwrap() []error { return e.causes }

var errClosed = newError(ErrClosed, "the client is closed; create a new one")

func newError(reason Reason, format string, args ...any) *Error {
	return &Error{
		Reason:    reason,
		Message:   fmt.Sprintf(format, args...),
		Retryable: reason == ErrUnreachable || reason == ErrTimeout || reason == ErrNotCallable,
	}
}

func invalidField(field, format string, args ...any) *Error {
	return &Error{Reason: ErrInvalidField, Field: field, Message: field + ": " + fmt.Sprintf(format, args...)}
}

// waitError explains why the wait for subject has ended with ctx. The last failure may be nil.
func waitError(ctx context.Context, subject string, last *Error) *Error {
	if context.Cause(ctx) == errClosed {
		return errClosed
	}
	err := newError(ErrCanceled, "canceled while waiting for %s", subject)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = newError(ErrTimeout, "timed out waiting for %s", subject)
	}
	err.causes = []error{ctx.Err()}
	if last != nil {
		err.Message += ": " + last.Message
		err.causes = append(err.causes, last)
	}
	return err
}

// moreUseful returns the latest failure, unless that would hide a running member's problem behind a stopped member.
func moreUseful(former, latest *Error) *Error {
	if former != nil && strings.Contains(latest.Message, "connection refused") {
		return former
	}
	return latest
}

// callError converts the error of a gRPC call to m.
func (m *member) callError(cause error) *Error {
	if err, ok := errors.AsType[*Error](cause); ok {
		return err
	}
	s := status.Convert(cause)
	err := &Error{Message: s.Message()}
	switch s.Code() {
	case codes.Unimplemented:
		return newError(ErrUnsupported, "%s lacks a method that this library needs; upgrade the members: %s",
			m.address, s.Message())
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Aborted, codes.Internal, codes.Unknown:
		err.Retryable = true
	}
	for _, detail := range s.Details() {
		switch detail := detail.(type) {
		case *errdetails.ErrorInfo:
			err.Reason = Reason(detail.Reason)
		case *errdetails.RetryInfo:
			err.Retryable, err.retryAfter = true, detail.RetryDelay.AsDuration()
		case *errdetails.BadRequest:
			if len(detail.FieldViolations) > 0 {
				err.Field = detail.FieldViolations[0].Field
			}
		}
	}
	if err.Reason == "" && err.Retryable {
		err.Reason, err.Message = ErrUnreachable, m.unreachable(s.Message()).Message
	}
	err.Reason = cmp.Or(err.Reason, "REJECTED")
	return err
}

// statusError converts an encoded google.rpc.Status in a response of m.
func (m *member) statusError(encoded []byte) *Error {
	var s statuspb.Status
	if proto.Unmarshal(encoded, &s) != nil || s.Code == 0 {
		return m.unreachable("corrupt error status")
	}
	return m.callError(status.ErrorProto(&s))
}

func (m *member) unreachable(problem string) *Error {
	return newError(ErrUnreachable, "member %s: %s; check ROLLCALL_SERVER, the TLS options and `rollcall status`",
		m.address, problem)
}
