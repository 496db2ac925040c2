package io.rollcall;

import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.header;
import static io.rollcall.ScriptedMember.result;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.rollcall.v1.GrantLeaseResponse;
import io.rollcall.v1.LockRequest;
import io.rollcall.v1.LockResponse;
import io.rollcall.v1.LocksGrpc;
import io.rollcall.v1.RegistryGrpc;
import io.rollcall.v1.RenewLeaseResponse;
import io.rollcall.v1.RevokeLeaseResponse;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class LockTest extends ClientFixture {
  private final CompletableFuture<FencedLock> pending =
      background(() -> client.lock("job", Duration.ZERO));

  @Test
  void repeatsAWriteWithItsIdUntilTheTimeout() {
    var first = member.next(RegistryGrpc.getGrantLeaseMethod());
    var request = first.take();
    first.fail(NO_LEADER);
    assertFalse(request.getRequestId().isEmpty());
    assertEquals(request, member.next(RegistryGrpc.getGrantLeaseMethod()).take());
    clock.advance(10_000);
    assertReason("OUTCOME_UNKNOWN", () -> result(pending));
  }

  @Test
  void signalsTheLossWhileAThirdRemainsCountedFromSending() {
    FencedLock lock = acquire();
    clock.advance(3_000);
    var renewal = member.next(RegistryGrpc.getRenewLeaseMethod());
    clock.advance(1_500);
    renewal.send(RenewLeaseResponse.getDefaultInstance());
    // The timer of the first deadline ends with the renewal.
    eventually(() -> !clock.hasTimerIn(5_500));
    clock.advance(8_499);
    assertTrue(lock.isHeld());
    clock.advance(1);
    assertEquals("UNKNOWN_LEASE", result(lock.lost()).reason());
  }

  @Test
  void noticesASuspensionBeforeAnyTimer() {
    FencedLock lock = acquire();
    clock.suspend(10_000);
    assertFalse(lock.isHeld());
  }

  @Test
  void revokesItsLeaseOnClose() {
    FencedLock lock = acquire();
    assertEquals(12, lock.fence());
    var closed = CompletableFuture.runAsync(lock::close);
    member.next(RegistryGrpc.getRenewLeaseMethod()).send(RenewLeaseResponse.getDefaultInstance());
    var revoke = member.next(RegistryGrpc.getRevokeLeaseMethod());
    assertEquals(9, revoke.take().getLeaseId());
    revoke.send(RevokeLeaseResponse.getDefaultInstance());
    result(closed);
    assertFalse(lock.isHeld() || lock.lost().isDone());
  }

  @Test
  void waitsForTheReleaseOnAnInterruptedThread() {
    var closed = interrupted(acquire()::close);
    member.next(RegistryGrpc.getRenewLeaseMethod()).send(RenewLeaseResponse.getDefaultInstance());
    member.next(RegistryGrpc.getRevokeLeaseMethod()).send(RevokeLeaseResponse.getDefaultInstance());
    assertTrue(result(closed));
  }

  @Test
  void givesAnInterruptedWaiterOneSecondToRevokeItsLease() {
    acquire();
    // The call reporter also has a timer of one second.
    clock.advance(1);
    var thread = new CompletableFuture<Thread>();
    var waiter =
        background(
            () -> {
              thread.complete(Thread.currentThread());
              assertReason("CANCELLED", () -> client.lock("job", Duration.ofSeconds(40)));
              return Thread.interrupted();
            });
    grant();
    result(thread).interrupt();
    member.next(RegistryGrpc.getRenewLeaseMethod()).send(RenewLeaseResponse.getDefaultInstance());
    member.next(RegistryGrpc.getRevokeLeaseMethod());
    eventually(() -> clock.hasTimerIn(1_000));
    assertFalse(waiter.isDone());
    clock.advance(1_000);
    assertTrue(result(waiter));
  }

  @Test
  void revokesNothingInAnotherCluster() {
    var closed = CompletableFuture.runAsync(acquire()::close);
    var check = member.next(RegistryGrpc.getRenewLeaseMethod());
    assertEquals("a", check.take().getClusterId());
    check.fail(error(Status.NOT_FOUND, "UNKNOWN_LEASE"));
    result(closed);
    assertFalse(member.hasCall(RegistryGrpc.getRevokeLeaseMethod()));
  }

  @Test
  void retriesOnlyWithAVerifiedLease() {
    grant().fail(NO_LEADER);
    member.next(RegistryGrpc.getRenewLeaseMethod()).send(RenewLeaseResponse.getDefaultInstance());
    member.next(LocksGrpc.getLockMethod()).fail(NO_LEADER);
    member.next(RegistryGrpc.getRenewLeaseMethod()).fail(error(Status.NOT_FOUND, "UNKNOWN_LEASE"));
    eventually(() -> member.hasCall(RegistryGrpc.getGrantLeaseMethod()));
    assertFalse(member.hasCall(LocksGrpc.getLockMethod()));
    assertTrue(acquire().isHeld());
  }

  @Test
  void waitsThroughAnOutageUntilItsWaitEnds() {
    acquire();
    long endAt = clock.now() + 40_000;
    var waiter = background(() -> client.lock("job", Duration.ofSeconds(40)));
    grant();
    advanceUntil(waiter::isDone);
    assertTrue(clock.now() >= endAt);
    assertReason("OUTCOME_UNKNOWN", () -> result(waiter));
  }

  @Test
  void reportsABusyLock() {
    grant().fail(error(Status.FAILED_PRECONDITION, "LOCKED"));
    assertReason("LOCKED", () -> result(pending));
  }

  private ScriptedCall<LockRequest, LockResponse> grant() {
    member
        .next(RegistryGrpc.getGrantLeaseMethod())
        .send(GrantLeaseResponse.newBuilder().setLeaseId(9).setHeader(header("a", 1)).build());
    return member.next(LocksGrpc.getLockMethod());
  }

  private FencedLock acquire() {
    grant().send(LockResponse.newBuilder().setFence(12).build());
    return result(pending);
  }
}
