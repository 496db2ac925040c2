package io.rollcall;

import io.grpc.Status;
import io.rollcall.v1.GrantLeaseRequest;
import io.rollcall.v1.GrantLeaseResponse;
import io.rollcall.v1.RegistryGrpc;
import io.rollcall.v1.RenewLeaseRequest;
import io.rollcall.v1.RevokeLeaseRequest;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;

/** The lease of one lock. It counts as lost while a third of its time to live remains. */
final class Lease {
  private final Context context;
  private final Loop loop;
  private final String lock;
  private final long ttlMs;
  private final RenewLeaseRequest renewal;

  /** Completes on release, and fails on a loss or when the client closes. */
  private final CompletableFuture<Void> ended;

  private final CompletableFuture<RollcallException> lost = new CompletableFuture<>();
  private final AtomicBoolean revoked = new AtomicBoolean();
  private volatile long safeUntil;
  private volatile Future<?> timer;

  private Lease(Context context, String lock, long ttlMs, GrantLeaseResponse granted) {
    this.context = context;
    this.loop = context.loop();
    this.lock = lock;
    this.ttlMs = ttlMs;
    renewal =
        RenewLeaseRequest.newBuilder()
            .setLeaseId(granted.getLeaseId())
            .setClusterId(granted.getHeader().getClusterId())
            .build();
    ended = loop.promise();
    ended.whenComplete(
        (value, error) -> {
          if (error instanceof RollcallException cause) {
            lost.complete(cause);
          }
        });
  }

  static Lease grant(Context context, String lock, long ttlMs) {
    var request =
        GrantLeaseRequest.newBuilder().setTtlMs(ttlMs).setRequestId(UUID.randomUUID().toString());
    long sentAt = context.loop().now();
    var granted =
        Loop.await(
            new RepeatedCall<>(context, RegistryGrpc.getGrantLeaseMethod(), request::build)
                .write("lock " + lock, context.timeoutMs()));
    var lease = new Lease(context, lock, ttlMs, granted);
    lease.renewed(sentAt);
    return lease;
  }

  long id() {
    return renewal.getLeaseId();
  }

  boolean isSafe() {
    if (loop.now() >= safeUntil) {
      lose("its lease was not renewed in time");
    }
    return !ended.isDone();
  }

  CompletableFuture<RollcallException> lost() {
    return loop.exposed(lost);
  }

  /** Only a renewal checks the cluster id. In a new cluster, another client may have this id. */
  CompletableFuture<?> verify(String action, long timeoutMs) {
    return new RepeatedCall<>(context, RegistryGrpc.getRenewLeaseMethod(), () -> renewal)
        .start(action, Members.RESPONSE_TIMEOUT_MS, timeoutMs);
  }

  /** Releases the lock, or its position in the queue. */
  CompletableFuture<?> revoke() {
    if (revoked.getAndSet(true)) {
      return CompletableFuture.completedFuture(null);
    }
    timer.cancel(false);
    boolean wasHeld = ended.complete(null);
    var request =
        RevokeLeaseRequest.newBuilder()
            .setLeaseId(id())
            .setReason("unlocked")
            .setRequestId(UUID.randomUUID().toString());
    var done =
        verify("unlock " + lock, context.timeoutMs())
            .thenCompose(
                alive ->
                    new RepeatedCall<>(context, RegistryGrpc.getRevokeLeaseMethod(), request::build)
                        .write("unlock " + lock, context.timeoutMs()))
            .exceptionallyCompose(
                error ->
                    error.getCause() instanceof RollcallException cause && cause.is("UNKNOWN_LEASE")
                        ? CompletableFuture.completedFuture(null)
                        : CompletableFuture.failedFuture(error));
    return wasHeld ? done : CompletableFuture.completedFuture(null);
  }

  private void renewed(long sentAt) {
    safeUntil = sentAt + ttlMs * 2 / 3;
    // Renewing early leaves time for an election.
    timer = loop.after(Math.max(0, sentAt + ttlMs / 5 - loop.now()), this::renew);
  }

  private void renew() {
    if (!isSafe()) {
      return;
    }
    long sentAt = loop.now();
    new RepeatedCall<>(context, RegistryGrpc.getRenewLeaseMethod(), () -> renewal)
        .start(
            "renew its lease", Math.min(Members.RESPONSE_TIMEOUT_MS, ttlMs / 5), safeUntil - sentAt)
        .whenComplete(
            (response, error) -> {
              if (error != null) {
                lose(error.getMessage());
              } else if (isSafe()) {
                renewed(sentAt);
              }
            });
  }

  private void lose(String cause) {
    ended.completeExceptionally(
        new RollcallException(
            Status.Code.ABORTED,
            "UNKNOWN_LEASE",
            "the lock " + lock + " is lost, so stop its work: " + cause));
  }
}
