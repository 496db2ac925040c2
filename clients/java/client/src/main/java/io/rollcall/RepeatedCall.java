package io.rollcall;

import io.grpc.MethodDescriptor;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/** A unary call that is repeated at one member after another. */
final class RepeatedCall<Q, R> {
  private final Loop loop;
  private final Members members;
  private final MethodDescriptor<Q, R> method;
  private final Supplier<Q> request;
  private final CompletableFuture<R> result;
  private final CallTracer.Span caller = Spans.ofAgent();
  private Supplier<CompletableFuture<?>> retryCheck = () -> CompletableFuture.completedFuture(null);
  private RollcallException failure;

  RepeatedCall(Context context, MethodDescriptor<Q, R> method, Supplier<Q> request) {
    this.loop = context.loop();
    this.members = context.members();
    this.method = method;
    this.request = request;
    this.result = loop.promise();
  }

  /** Each retry waits for the check, which must succeed on the loop. Its failure ends the call. */
  RepeatedCall<Q, R> beforeRetry(Supplier<CompletableFuture<?>> check) {
    retryCheck = check;
    return this;
  }

  /** Cancelling the result ends the attempts. */
  CompletableFuture<R> start(String action, long attemptMs, long totalMs) {
    return start(attemptMs, totalMs, () -> RollcallException.timeout(action, failure));
  }

  private CompletableFuture<R> start(
      long attemptMs, long totalMs, Supplier<RollcallException> timeout) {
    loop.unlessDone(result, totalMs, () -> result.completeExceptionally(timeout.get()));
    loop.execute(() -> attempt(attemptMs, 0));
    return result;
  }

  /** For a request with a request id. */
  CompletableFuture<R> write(String action, long totalMs) {
    return start(
        Members.RESPONSE_TIMEOUT_MS,
        Math.min(totalMs, Members.REPEAT_WRITE_MS),
        () -> {
          var error = RollcallException.timeout(action, failure);
          return error.is("UNREACHABLE") ? error : error.withUnknownOutcome();
        });
  }

  private void retry(long attemptMs, int failures) {
    CompletableFuture<?> check = retryCheck.get();
    result.whenComplete((value, error) -> check.cancel(false));
    check.whenComplete(
        (value, error) -> {
          if (error == null) {
            attempt(attemptMs, failures);
          } else {
            result.completeExceptionally(error);
          }
        });
  }

  private void attempt(long attemptMs, int failures) {
    if (!result.isDone()) {
      Spans.within(caller, () -> send(attemptMs, failures));
    }
  }

  private void send(long attemptMs, int failures) {
    Members.Member member = members.current();
    CompletableFuture<R> attempt =
        members.call(
            member, method, request.get(), attemptMs << Math.min(2, failures / members.size()));
    result.whenComplete((value, error) -> attempt.cancel(false));
    attempt.whenComplete(
        (response, thrown) -> {
          if (thrown == null) {
            result.complete(response);
          } else if (thrown instanceof RollcallException error && error.isRetryable()) {
            // A request that may have arrived outweighs those that were not sent.
            failure = failure != null && error.is("UNREACHABLE") ? failure : error;
            members.leave(member);
            loop.after(
                Math.max(error.retryAfterMs(), members.backoffMs(failures)),
                () -> retry(attemptMs, failures + 1));
          } else {
            result.completeExceptionally(thrown);
          }
        });
  }
}
