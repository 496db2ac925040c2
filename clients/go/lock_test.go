package rollcall

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

var errLeaseEnded = Failure(codes.NotFound, "UNKNOWN_LEASE", 0)

func startLock(n *Network, c *Client, options ...LockOption) func() (*Lock, error) {
	result := Async(func() (*Lock, error) { return c.Lock(context.Background(), "job", options...) })
	n.Accept(pb.MethodGrantLease).Respond(&pb.GrantLeaseResponse{LeaseId: 4, Header: &pb.ResponseHeader{ClusterId: "one"}})
	return result
}

func holdLock(n *Network, c *Client, options ...LockOption) *Lock {
	result := startLock(n, c, options...)
	n.Accept(pb.MethodLock).Respond(&pb.LockResponse{Fence: 12})
	l, err := result()
	Check(n.T, err)
	Equal(n.T, l.Fence(), 12)
	return l
}

func TestLockIsLostWithAThirdOfItsTTLLeft(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		l := holdLock(n, c)
		call, sent := n.Accept(pb.MethodRenewLease), time.Now()
		Equal(t, Receive[pb.RenewLeaseRequest](call).ClusterId, "one")
		time.Sleep(time.Second)
		call.Respond(&pb.RenewLeaseResponse{})
		<-l.Context().Done()
		Equal(t, time.Since(sent), 10*time.Second)
		Is(t, l.Unlock(t.Context()), ErrLockLost)
		n.ExpectNone(pb.MethodGrantLease)
	})
}

func TestLockIsLostWithItsLease(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		l := holdLock(n, c)
		n.Accept(pb.MethodRenewLease).End(errLeaseEnded)
		Is(t, context.Cause(l.Context()), ErrLockLost)
	})
}

func TestUnlockWorksWithTheContextOfTheLock(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		l := holdLock(n, c)
		result := Async(func() (any, error) { return nil, l.Unlock(l.Context()) })
		n.Accept(pb.MethodRenewLease).Respond(&pb.RenewLeaseResponse{})
		n.Accept(pb.MethodRevokeLease).Respond(&pb.RevokeLeaseResponse{})
		Check(t, errorOf(result()))
	})
}

func TestUnlockWithAnEndedContextWaitsOneSecond(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		l, start := holdLock(n, c), time.Now()
		Is(t, l.Unlock(l.Context()), ErrOutcomeUnknown)
		Equal(t, time.Since(start), time.Second)
	})
}

func TestWritesRepeatTheirRequestIDFor45Seconds(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		l, start := holdLock(n, c, LockTTL(time.Hour)), time.Now()
		result := Async(func() (any, error) { return nil, l.Unlock(t.Context()) })
		n.Accept(pb.MethodRenewLease).Respond(&pb.RenewLeaseResponse{})
		first := Receive[pb.RevokeLeaseRequest](n.Accept(pb.MethodRevokeLease))
		second := Receive[pb.RevokeLeaseRequest](n.Accept(pb.MethodRevokeLease))
		Equal(t, first.RequestId != "" && first.RequestId == second.RequestId, true)
		Is(t, errorOf(result()), ErrOutcomeUnknown)
		Equal(t, time.Since(start), 45*time.Second)
	})
}

func TestWaiterKeepsItsLeaseUntilThatEnds(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		result := startLock(n, c)
		n.Accept(pb.MethodLock).End(errBroken)
		n.Accept(pb.MethodRenewLease).Respond(&pb.RenewLeaseResponse{})
		Equal(t, Receive[pb.LockRequest](n.Accept(pb.MethodLock)).LeaseId, 4)
		n.Accept(pb.MethodRenewLease).End(errLeaseEnded)
		n.Accept(pb.MethodGrantLease).Respond(&pb.GrantLeaseResponse{LeaseId: 5})
		call := n.Accept(pb.MethodLock)
		Equal(t, Receive[pb.LockRequest](call).LeaseId, 5)
		call.Respond(&pb.LockResponse{Fence: 1})
		Check(t, errorOf(result()))
	})
}

func TestFailedWaitRevokesTheLease(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		result := startLock(n, c, LockWait(0))
		call := n.Accept(pb.MethodLock)
		Equal(t, *Receive[pb.LockRequest](call).WaitMs, 0)
		call.End(Failure(codes.FailedPrecondition, "LOCKED", 0))
		n.Accept(pb.MethodRenewLease).Respond(&pb.RenewLeaseResponse{})
		Equal(t, Receive[pb.RevokeLeaseRequest](n.Accept(pb.MethodRevokeLease)).LeaseId, 4)
		Is(t, errorOf(result()), ErrLocked)
	})
}

func TestUnlockRevokesNothingInAnotherCluster(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		l := holdLock(n, c)
		result := Async(func() (any, error) { return nil, l.Unlock(t.Context()) })
		call := n.Accept(pb.MethodRenewLease)
		Equal(t, Receive[pb.RenewLeaseRequest](call).ClusterId, "one")
		call.End(errLeaseEnded)
		n.ExpectNone(pb.MethodRevokeLease)
		Is(t, errorOf(result()), ErrLockLost)
	})
}
