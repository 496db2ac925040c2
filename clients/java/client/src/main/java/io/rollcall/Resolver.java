package io.rollcall;

import io.rollcall.v1.CallerRule;
import io.rollcall.v1.Consistency;
import io.rollcall.v1.FollowOpen;
import io.rollcall.v1.FollowResponse;
import io.rollcall.v1.ResponseHeader;
import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ThreadLocalRandom;

/** The routing answer of one query. The loop updates it, and any thread picks from it. */
final class Resolver {
  private final Context context;
  private final Loop loop;
  private final Resolvers owner;
  private final Follows follows;
  private final CallReporter reporter;
  private final FollowOpen request;
  private final CallReporter.Service service;
  private final Balancer balancer;
  private final KeptTargets kept;
  private final List<Runnable> listeners = new CopyOnWriteArrayList<>();
  private volatile FollowResponse answer;

  /** Null if the service has none. It changes before the targets, and is read after them. */
  private volatile CallerRule rule;

  /** Fails at once after a rejection, and is replaced after a timeout. */
  private volatile CompletableFuture<Void> ready;

  private volatile RollcallException startFailure;
  private RollcallException interruption;

  /** The last answer that needed no kept targets. */
  private FollowResponse complete;

  private boolean allowStale;
  private boolean rereading;
  private boolean following;
  private boolean stopped;

  Resolver(Context context, Resolvers owner, Follows follows, CallReporter reporter, Query query) {
    this.context = context;
    this.loop = context.loop();
    this.owner = owner;
    this.follows = follows;
    this.reporter = reporter;
    request = query.toRequest(context);
    service = query.serviceIn(context);
    balancer =
        new Balancer(
            loop::now,
            () -> ThreadLocalRandom.current().nextDouble(),
            context.zone(),
            context.passOverSlow());
    var filter = request.getQuery().getFilter();
    kept =
        new KeptTargets(
            loop, filter.getTagsCount() + filter.getMetadataCount() > 0, () -> publish(answer));
    ready = loop.promise();
  }

  void start() {
    reporter.add(service);
    context.cache().find(request, FollowResponse.parser(), this::follow);
    loop.unlessDone(
        ready,
        Context.STALE_AFTER_MS,
        () -> {
          allowStale = true;
          if (following) {
            follows.reopen(this);
          }
        });
    loop.unlessDone(
        ready,
        Math.min(Context.CACHE_AFTER_MS, context.timeoutMs() / 2),
        () -> context.cache().read(request, plainRequest(), FollowResponse.parser(), this::cached));
    limitWait();
  }

  void stop(RollcallException reason) {
    stopped = true;
    if (following) {
      following = false;
      follows.remove(this);
    }
    reporter.remove(service);
    failStart(ready, reason);
  }

  CallReporter.Service service() {
    return service;
  }

  Balancer balancer() {
    return balancer;
  }

  List<Destination> destinations() {
    return balancer.nodes().stream().map(Balancer.Node::destination).toList();
  }

  boolean hasAnswer() {
    return answer != null;
  }

  /** The listeners to call after each change, on the loop. */
  List<Runnable> listeners() {
    return listeners;
  }

  CompletableFuture<Void> ready() {
    return ready;
  }

  /** Call it only after {@link #ready}. */
  Pick pick(CallTracer.Span parent) {
    Balancer.Node node = balancer.pick(any -> true);
    if (node == null) {
      countMiss(Reason.NO_INSTANCE);
      Spans.recordMiss(parent, service);
      throw whyEmpty();
    }
    return new Pick(this, node, null, parent);
  }

  /** Returns null if calls need no mutual TLS, and throws if the program cannot obey the rule. */
  CallTls tls() {
    return owner.tls(service, rule);
  }

  /** Returns null while the first answer is still expected. */
  RollcallException whyEmpty() {
    FollowResponse last = answer;
    if (last == null) {
      return startFailure;
    }
    return RollcallException.unavailable(
        "NOT_CALLABLE",
        last.getWhyEmpty().isEmpty()
            ? "no instance is callable; run `rollcall explain " + service.name() + "`"
            : last.getWhyEmpty());
  }

  void countBrokenBody(Destination instance, long micros) {
    reporter.revoke(service, instance, micros);
  }

  void countAbandonedBody(Destination instance, long micros) {
    reporter.abandon(service, instance, micros);
  }

  /** Bodies from other clusters do not count. */
  void countPause(Destination instance, long micros) {
    if (micros >= CallCounter.MIN_PAUSE_MICROS && !instance.id().contains("/")) {
      reporter.countPause(service, instance.version(), micros);
    }
  }

  /** Reports a body of this cluster as open until the result is run. */
  Runnable openBody(Destination instance) {
    return instance.id().contains("/") ? () -> {} : reporter.openBody(service, instance.version());
  }

  void countMiss(Reason reason) {
    reporter.count(service, "", "", reason, 0);
  }

  void countRetry(Destination failed) {
    reporter.countRetry(service, failed);
  }

  void ended(Balancer.Node node, Outcome outcome, Reason reason, long micros) {
    balancer.ended(node, outcome, reason);
    if (KeptTargets.isKept(node.target())) {
      loop.execute(
          () -> {
            if (kept.setFailing(node.authority(), balancer.keepsFailing(node))) {
              publish(answer);
            }
          });
    }
    reporter.count(service, node.destination().version(), node.destination().id(), reason, micros);
    if (outcome == Outcome.NO_RESPONSE) {
      unreachable(node.authority());
    }
  }

  void unreachable(String authority) {
    loop.execute(
        () -> {
          if (kept.drop(authority)) {
            publish(answer);
          }
        });
  }

  /**
   * Has no cluster id, so that a new cluster withholds nothing: see {@link KeptTargets}. The fields
   * that it adds are not part of the cache file's name.
   */
  FollowOpen request(String caller) {
    var open = request.toBuilder().setCallerService(reporter.caller()).setDifferences(true);
    open.getQueryBuilder()
        .setCaller(caller)
        .setConsistency(
            allowStale ? Consistency.CONSISTENCY_STALE : Consistency.CONSISTENCY_LINEARIZABLE);
    return open.build();
  }

  /** Returns false if the answer is outdated, and the follow must be opened again. */
  boolean answered(FollowResponse next) {
    ResponseHeader header = next.getHeader();
    allowStale = false;
    // The second read is linearizable, and counts even if the cluster has lost revisions.
    rereading =
        !rereading
            && answer != null
            && header.getClusterId().equals(answer.getHeader().getClusterId())
            && header.getRevision() < answer.getHeader().getRevision();
    if (rereading) {
      return false;
    }
    CallerRule former = rule;
    accept(context.rules().answered(service, withUnheardTargets(next)));
    // Until a new cluster knows the kept targets, only the rule changes in the file.
    if (kept.isEmpty() || !Objects.equals(former, rule)) {
      boolean isEmpty = complete.getTargetsCount() == 0 && rule == null;
      context.cache().write(request, isEmpty ? null : HeldRules.withRuleOf(answer, complete));
      if (isEmpty) {
        context.cache().write(plainRequest(), null);
      }
    }
    return true;
  }

  /** Errors never clear an answer. */
  void failed(RollcallException error, boolean isFinal) {
    interruption = error.orClearer(interruption);
    if (isFinal && answer == null) {
      failStart(ready, error);
    }
  }

  /**
   * A restarted member has no instances of a cluster that it cannot reach, which may still work.
   */
  private FollowResponse withUnheardTargets(FollowResponse next) {
    if (answer == null || next.getTargetsCount() > 0) {
      return next;
    }
    List<String> clusters = next.getUnheardClustersList();
    var unheard =
        answer.getTargetsList().stream()
            .filter(target -> clusters.contains(target.getEndpoint().getCluster()));
    return next.toBuilder().addAllTargets(unheard.toList()).build();
  }

  /** Earlier versions cached the instances for HTTP calls under this request. */
  private FollowOpen plainRequest() {
    var plain = request.toBuilder().clearWithMetadata();
    if (request.getPreferList().contains("https")) {
      plain.clearPrefer().addPrefer("http").addPrefer("https");
    }
    return plain.build();
  }

  /** The cached rule comes first, since a restored cluster may have lost it. */
  private void follow(Optional<FollowResponse> cached) {
    if (!stopped) {
      cached.ifPresent(found -> context.rules().recalled(service, found));
      following = true;
      follows.add(this);
    }
  }

  private void cached(FollowResponse cached) {
    // A file without targets only keeps the rule.
    if (!ready.isDone() && cached.getTargetsCount() > 0) {
      Loop.LOG.log(
          Level.WARNING, "no member responds; using the cached instances of " + service.name());
      accept(context.rules().recalled(service, cached));
    }
  }

  private void accept(FollowResponse next) {
    rule = HeldRules.ruleOf(next);
    kept.update(next);
    if (kept.isEmpty()) {
      complete = next;
    }
    publish(next);
    CompletableFuture<Void> waiting = ready;
    ready = CompletableFuture.completedFuture(null);
    waiting.complete(null);
  }

  private void publish(FollowResponse next) {
    balancer.update(kept.targets());
    answer = next;
    listeners.forEach(Runnable::run);
  }

  private void limitWait() {
    loop.unlessDone(
        ready,
        context.timeoutMs(),
        () -> {
          CompletableFuture<Void> waiting = ready;
          ready = loop.promise();
          limitWait();
          failStart(waiting, RollcallException.timeout("resolve " + service.name(), interruption));
        });
  }

  private void failStart(CompletableFuture<Void> waiting, RollcallException error) {
    startFailure = error;
    waiting.completeExceptionally(error);
    listeners.forEach(Runnable::run);
  }
}
