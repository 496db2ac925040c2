package io.rollcall;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/** The instance for one attempt of a call. Report the end of the attempt with {@link #done}. */
public final class Pick {
  private static final int MAX_ATTEMPTS = 3;
  private static final Set<String> IDEMPOTENT_METHODS =
      Set.of("GET", "HEAD", "OPTIONS", "TRACE", "PUT", "DELETE");
  private static final Pattern EVENT_STREAM =
      Pattern.compile("text/event-stream\\s*(;.*)?", Pattern.CASE_INSENSITIVE);

  private final Resolver resolver;
  private final Balancer.Node node;
  private final CallTls tls;
  private final Pick previous;
  private final CallTracer.Span parent;
  private final CallTracer.Span span;
  private final long startNanos = System.nanoTime();
  private final AtomicBoolean done = new AtomicBoolean();

  /** Only an error counts as retried, and only once. */
  private final AtomicBoolean mayCountRetry = new AtomicBoolean();

  /** Negative unless the attempt counts as a success. */
  private final AtomicLong successMicros = new AtomicLong(-1);

  /** Since the start; negative before the response. */
  private final AtomicLong lastPartNanos = new AtomicLong(-1);

  private final AtomicLong longestPauseNanos = new AtomicLong();

  /** Ends the reports of an open body. Null until the program reads it; guarded by this. */
  private Runnable closeBody;

  /** A client error is a success too, but keeps its reason if its body is abandoned. */
  private volatile boolean hasReason;

  /** Null once the latency is known, or if it would say nothing about the instance. */
  private final AtomicReference<CallCost.Call> waiting;

  Pick(Resolver resolver, Balancer.Node node, Pick previous, CallTracer.Span parent) {
    this(resolver, node, resolver.tls(), previous, parent, true);
  }

  Pick(
      Resolver resolver,
      Balancer.Node node,
      CallTls tls,
      Pick previous,
      CallTracer.Span parent,
      boolean isTimed) {
    this.resolver = resolver;
    this.node = node;
    this.tls = tls;
    this.previous = previous;
    this.parent = parent;
    this.span =
        parent == null ? null : Spans.startAttempt(parent, resolver.service(), node.destination());
    resolver.balancer().started(node);
    if (previous == null) {
      resolver.balancer().countCall();
    }
    this.waiting = new AtomicReference<>(isTimed ? resolver.balancer().await(node) : null);
  }

  /** Returns whether an HTTP request may be retried after it was sent. */
  public static boolean isIdempotent(String method, Predicate<String> hasHeader) {
    return IDEMPOTENT_METHODS.contains(method) || hasHeader.test("Idempotency-Key");
  }

  /** Returns where to send the call. */
  public Destination destination() {
    return node.destination();
  }

  /** Returns the mutual TLS that the call must use, if the service's rule asks for it. */
  public Optional<CallTls> tls() {
    return Optional.ofNullable(tls);
  }

  /**
   * Reports the outcome to the balancer and to the map. Only the first report counts. The time
   * until then is the instance's latency, so report when the response begins.
   */
  public void done(Outcome outcome) {
    done(Objects.requireNonNull(outcome, "outcome"), Reason.of(outcome));
  }

  /**
   * Like {@link #done} with {@link Outcome#NO_RESPONSE}, but the exception tells the map why: no
   * connection, a failed TLS handshake, or a timeout.
   */
  public void doneWithError(Throwable error) {
    done(Outcome.NO_RESPONSE, Reason.ofError(error));
  }

  /**
   * Like {@link #done} with {@link Outcome#ofHttpStatus}, but a status from 400 to 499 also counts
   * as a client error.
   *
   * @return the outcome of the status
   */
  public Outcome doneWithHttpStatus(int status) {
    var outcome = Outcome.ofHttpStatus(status);
    done(outcome, Reason.ofHttpStatus(status));
    return outcome;
  }

  void done(Outcome outcome, Reason reason) {
    if (!done.getAndSet(true)) {
      long micros = (System.nanoTime() - startNanos) / 1_000;
      endWait(reason != Reason.NONE);
      resolver.ended(node, outcome, reason, micros);
      mayCountRetry.set(reason.isError());
      if (outcome == Outcome.SUCCESS) {
        hasReason = reason != Reason.NONE;
        successMicros.set(micros);
        bodyContinued();
      }
      if (span != null) {
        span.end(outcome == Outcome.SUCCESS ? null : outcome.name());
      }
    }
  }

  /**
   * Reports that the response broke off after {@code done(SUCCESS)}. The attempt then counts as an
   * error on the map. The balancer and the span are not affected.
   */
  public void bodyFailed() {
    long micros = endBody();
    if (micros >= 0) {
      resolver.countBrokenBody(node.destination(), micros);
      mayCountRetry.set(true);
    }
  }

  /**
   * Reports that a timeout interrupted the response after {@code done(SUCCESS)}. The attempt then
   * counts as abandoned on the map. The balancer and the span are not affected.
   */
  public void bodyAbandoned() {
    long micros = endBody();
    if (micros >= 0 && !hasReason) {
      resolver.countAbandonedBody(node.destination(), micros);
    }
  }

  /**
   * Like {@link #bodyAbandoned}, for a cancellation. A {@code text/event-stream} may have no other
   * end, so it stays a success.
   *
   * @param contentType the response's header, or null
   */
  public void bodyCancelled(String contentType) {
    if (contentType != null && EVENT_STREAM.matcher(contentType).matches()) {
      bodyEnded();
    } else {
      bodyAbandoned();
    }
  }

  /**
   * Reports that the program begins to read the response after {@code done(SUCCESS)}. Until its end
   * is reported, the body counts as open, which a rollout compares with the other versions.
   */
  public synchronized void bodyAwaited() {
    if (closeBody == null && successMicros.get() >= 0 && !hasReason) {
      closeBody = resolver.openBody(node.destination());
    }
  }

  /** Returns the latency of a success the first time, and otherwise a negative number. */
  private synchronized long endBody() {
    long micros = successMicros.getAndSet(-1);
    if (micros >= 0 && closeBody != null) {
      closeBody.run();
    }
    return micros;
  }

  /** Reports that a part of the response has arrived. Without it, the whole body is one pause. */
  public void bodyContinued() {
    long now = System.nanoTime() - startNanos;
    long last = lastPartNanos.getAndSet(now);
    if (last >= 0) {
      longestPauseNanos.accumulateAndGet(now - last, Math::max);
    }
  }

  /**
   * Reports that the response has ended or was closed after {@code done(SUCCESS)}. A rollout
   * compares its longest pause with those of the other versions.
   */
  public void bodyEnded() {
    if (endBody() >= 0 && !hasReason) {
      bodyContinued();
      resolver.countPause(node.destination(), longestPauseNanos.get() / 1_000);
    }
  }

  /**
   * Picks another instance for a call that is unsent or idempotent.
   *
   * @return empty after three attempts, without another instance, or if over a fifth of all calls
   *     are retried
   */
  public Optional<Pick> retry() {
    return next(false);
  }

  /**
   * Like {@link #retry}, but gives the last instance a second connection. TCP repeats a lost SYN
   * only after 1 s, when a short connect timeout has expired.
   */
  public Optional<Pick> retryAfterConnectTimeout() {
    return next(previous == null || !previous.node.authority().equals(node.authority()));
  }

  /**
   * Reports that the call of this failed attempt is tried again, so that it does not count as lost.
   * {@link #retry} does this by itself.
   */
  public void retried() {
    if (mayCountRetry.getAndSet(false)) {
      resolver.countRetry(node.destination());
    }
  }

  /** Takes the latency, which for a stream is known before the outcome. */
  void endWait(boolean failed) {
    CallCost.Call call = waiting.getAndSet(null);
    if (call != null) {
      resolver.balancer().sample(node, call, failed);
    }
  }

  CallTracer.Span parent() {
    return parent;
  }

  CallTracer.Span span() {
    return span;
  }

  String authority() {
    return node.authority();
  }

  private Optional<Pick> next(boolean mayReconnect) {
    List<String> tried = new ArrayList<>();
    for (Pick pick = this; pick != null; pick = pick.previous) {
      tried.add(pick.node.authority());
    }
    return tried.size() >= MAX_ATTEMPTS
        ? Optional.empty()
        : Optional.ofNullable(resolver.balancer().retry(node, Set.copyOf(tried)))
            .or(
                () ->
                    Optional.ofNullable(mayReconnect ? resolver.balancer().reconnect(node) : null))
            .flatMap(this::retryAt);
  }

  private Optional<Pick> retryAt(Balancer.Node next) {
    try {
      var retry = new Pick(resolver, next, this, parent);
      retried();
      return Optional.of(retry);
    } catch (RollcallException e) {
      // The rule has changed, and the program cannot obey it.
      return Optional.empty();
    }
  }
}
