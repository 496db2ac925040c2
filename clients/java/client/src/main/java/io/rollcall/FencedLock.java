package io.rollcall;

import io.rollcall.v1.LockRequest;
import io.rollcall.v1.LocksGrpc;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongSupplier;

/** A lock with its own lease. It is not reentrant, and never restored after a loss. Thread-safe. */
public final class FencedLock implements AutoCloseable {
  private final Lease lease;
  private final long fence;

  private FencedLock(Lease lease, long fence) {
    this.lease = lease;
    this.fence = fence;
  }

  /**
   * Returns the fencing token. The protected resource should reject all below the highest it has
   * seen.
   */
  public long fence() {
    return fence;
  }

  /**
   * Returns whether work may continue. It reads the clock, so it is right even after a long pause.
   */
  public boolean isHeld() {
    return lease.isSafe();
  }

  /**
   * Completes when the lock is lost. Without renewals, a third of its time to live then remains.
   */
  public CompletableFuture<RollcallException> lost() {
    return lease.lost();
  }

  /**
   * Releases the lock. Further calls have no effect.
   *
   * @throws RollcallException if no member confirms it in time; the lease then expires
   */
  @Override
  public void close() {
    Loop.awaitCleanup(lease.revoke());
  }

  /** A waiter that has lost its lease to an outage keeps trying until its wait ends. */
  private static Lease grant(Context context, String name, long ttlMs, long retryUntil) {
    while (true) {
      try {
        return Lease.grant(context, name, ttlMs);
      } catch (RollcallException e) {
        if (!e.isRetryable() || context.loop().now() >= retryUntil) {
          throw e;
        }
      }
    }
  }

  /** The lock may just have been granted, and an interrupted program often closes at once. */
  private static void awaitBriefly(Loop loop, CompletableFuture<?> revoked) {
    CompletableFuture<Void> ended = loop.promise();
    revoked.whenComplete((value, error) -> ended.complete(null));
    loop.unlessDone(ended, 1_000, () -> ended.complete(null));
    Loop.awaitCleanup(ended.exceptionally(closed -> null));
  }

  static FencedLock acquire(Context context, String name, long waitMs, long ttlMs) {
    Loop loop = context.loop();
    long endAt = loop.now() + waitMs;
    LongSupplier leftMs = () -> Math.max(0, endAt - loop.now());
    for (boolean wasQueued = false; ; wasQueued = true) {
      Lease lease = grant(context, name, ttlMs, wasQueued ? endAt : 0);
      var request =
          LockRequest.newBuilder()
              .setNamespace(context.namespace())
              .setName(name)
              .setLeaseId(lease.id())
              .setReason(context.id());
      var call =
          new RepeatedCall<>(
                  context,
                  LocksGrpc.getLockMethod(),
                  () -> request.setWaitMs(leftMs.getAsLong()).build())
              .beforeRetry(() -> lease.verify("lock " + name, ttlMs))
              .start(
                  "lock " + name,
                  leftMs.getAsLong() + Members.RESPONSE_TIMEOUT_MS,
                  leftMs.getAsLong() + context.timeoutMs());
      lease.lost().thenAccept(call::completeExceptionally);
      try {
        long fence = Loop.await(call).getFence();
        if (!lease.isSafe()) {
          throw Loop.await(lease.lost());
        }
        return new FencedLock(lease, fence);
      } catch (RollcallException e) {
        call.cancel(false);
        var revoked = lease.revoke();
        if (e.is("CANCELLED")) {
          awaitBriefly(loop, revoked);
        }
        // If an outage ended the lease during the wait, queue again with a new one.
        if (!e.is("UNKNOWN_LEASE") || loop.now() >= endAt + context.timeoutMs()) {
          throw e;
        }
      }
    }
  }
}
