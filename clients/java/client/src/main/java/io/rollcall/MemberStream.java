package io.rollcall;

import io.grpc.ClientCall;
import io.grpc.MethodDescriptor;
import java.lang.System.Logger.Level;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;

/** A stream that reopens at the next member after a failure. Confined to the loop. */
abstract class MemberStream<Q, R> {
  /** A stream that has worked for this long resets the backoff. */
  private static final long STABLE_MS = 1_000;

  final Context context;
  final Loop loop;

  private final Members members;
  private final MethodDescriptor<Q, R> method;
  private Members.Member member;
  private ClientCall<Q, R> call;
  private CompletableFuture<Void> end;
  private Future<?> deadline;

  /** Invalidates the timers and callbacks of former streams. */
  private long generation;

  private long openedAt;
  private int failures;
  private int timeouts;
  private RollcallException failure;

  MemberStream(Context context, MethodDescriptor<Q, R> method) {
    this.context = context;
    this.loop = context.loop();
    this.members = context.members();
    this.method = method;
  }

  /** Sends the first messages of a new stream. */
  abstract void onOpen();

  abstract void onMessage(R message);

  /** The stream reopens unless this calls {@link #disconnect}. */
  abstract void onFailure(RollcallException error);

  long maxBackoffMs() {
    return Long.MAX_VALUE;
  }

  final void connect() {
    members.outsideOfRequests(this::open);
  }

  private void open() {
    disconnect();
    long own = generation;
    var ownEnd = new CompletableFuture<Void>();
    end = ownEnd;
    member = members.current();
    call =
        members.start(
            member,
            method,
            message -> ifCurrent(own, () -> onMessage(message)),
            error -> {
              ownEnd.complete(null);
              ifCurrent(own, () -> fail(error));
            });
    openedAt = loop.now();
    expectWithin(Members.RESPONSE_TIMEOUT_MS);
    onOpen();
  }

  final void disconnect() {
    generation++;
    expectNothing();
    if (call != null) {
      call.cancel("leaving the member", null);
      call = null;
    }
  }

  /** Half-closes the stream for good. Completes when the member has ended it, or has timed out. */
  final CompletableFuture<Void> finish() {
    generation++;
    call.halfClose();
    loop.unlessDone(end, Members.RESPONSE_TIMEOUT_MS, this::disconnect);
    return end;
  }

  final boolean isConnected() {
    return call != null;
  }

  final void send(Q message) {
    call.sendMessage(message);
  }

  final void halfClose() {
    call.halfClose();
  }

  /** Runs the task only if the current stream is still open then. */
  final Future<?> later(long ms, Runnable task) {
    long own = generation;
    return loop.after(ms, () -> ifCurrent(own, task));
  }

  /**
   * Replaces the deadline. It grows once all members have timed out, since the link may be slow.
   */
  final void expectWithin(long ms) {
    expectNothing();
    deadline =
        later(
            ms << Math.min(2, timeouts / members.size()),
            () -> {
              timeouts++;
              leave("TIMEOUT", "did not respond");
            });
  }

  final void expectNothing() {
    if (deadline != null) {
      deadline.cancel(false);
    }
  }

  /** Records that the stream does its job. */
  final void working() {
    if (failure != null) {
      Loop.LOG.log(Level.INFO, method.getFullMethodName() + " works again");
    }
    failure = null;
    timeouts = 0;
    if (loop.now() - openedAt >= STABLE_MS) {
      failures = 0;
    }
  }

  /** The clearest error since the stream last worked, or null. */
  final RollcallException failure() {
    return failure;
  }

  final boolean hasOtherMembers() {
    return members.size() > 1;
  }

  /** During an upgrade, another member may have a method that this one lacks. */
  final boolean isFinal(RollcallException error) {
    return !error.isRetryable() && (!error.is("UNKNOWN_METHOD") || failures >= members.size());
  }

  final void leave(String reason, String problem) {
    fail(RollcallException.unavailable(reason, member.address() + " " + problem));
  }

  final void fail(RollcallException error) {
    disconnect();
    boolean isNew = failure == null || !error.isRetryable() && !error.is(failure.reason());
    Loop.LOG.log(
        isNew ? Level.WARNING : Level.DEBUG,
        method.getFullMethodName() + " is interrupted: " + error.getMessage());
    failure = error.orClearer(failure);
    if (!error.is("UNKNOWN_SESSION")) {
      members.leave(member);
    }
    later(
        Math.max(error.retryAfterMs(), Math.min(maxBackoffMs(), members.backoffMs(failures++))),
        this::connect);
    onFailure(error);
  }

  private void ifCurrent(long own, Runnable task) {
    if (own == generation) {
      task.run();
    }
  }
}
