package io.rollcall;

import io.grpc.ConnectivityState;
import io.rollcall.v1.ReportCallsRequest;
import io.rollcall.v1.ReportCallsResponse;
import io.rollcall.v1.TrafficGrpc;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Reports the program's calls for the service map. Any thread may count. */
final class CallReporter {
  private static final long FIRST_REPORT_MS = 1_000;
  private static final long MIN_INTERVAL_MS = 5_000;
  private static final long MAX_INTERVAL_MS = 300_000;

  /** Keeps the delay of a close below one second. */
  private static final long LAST_REPORT_TIMEOUT_MS = 900;

  record Service(String namespace, String name) {}

  private final Context context;
  private final Map<Service, Integer> followed = new HashMap<>();
  private final OpenBodies openBodies = new OpenBodies();
  private CallCounters counters = new CallCounters();
  private String name;
  private long since;

  CallReporter(Context context, String name) {
    this.context = context;
    this.name = name;
  }

  /**
   * Starts with the client: a tracing agent would tie a timer that a call starts to that call's
   * trace.
   */
  synchronized void reportOnceUsed() {
    long waitMs = since == 0 ? FIRST_REPORT_MS : since + FIRST_REPORT_MS - context.loop().now();
    if (waitMs > 0) {
      context.loop().after(waitMs, this::reportOnceUsed);
    } else {
      report();
    }
  }

  /** The first registered service names a program without a name. */
  synchronized void registered(String service) {
    if (name.isEmpty()) {
      name = service;
    }
  }

  synchronized String caller() {
    return name.isEmpty() ? "" : context.namespace() + "/" + name;
  }

  synchronized void add(Service service) {
    followed.merge(service, 1, Integer::sum);
    if (since == 0) {
      since = context.loop().now();
    }
  }

  synchronized void remove(Service service) {
    followed.computeIfPresent(service, (key, count) -> count > 1 ? count - 1 : null);
  }

  synchronized void count(Service service, String version, String id, Reason reason, long micros) {
    counters.of(service, version, id).count(reason, micros);
  }

  synchronized void countRetry(Service service, Destination instance) {
    counters.of(service, instance.version(), instance.id()).countRetry();
  }

  /** A call that was counted as a success has failed after all. */
  synchronized void revoke(Service service, Destination instance, long micros) {
    counters.of(service, instance.version(), instance.id()).revoke(micros);
  }

  /** The caller has given up on the body of a call that was counted as a success. */
  synchronized void abandon(Service service, Destination instance, long micros) {
    counters.of(service, instance.version(), instance.id()).abandon(micros);
  }

  synchronized void countPause(Service service, String version, long micros) {
    counters.of(service, version, "").countPause(micros);
  }

  /** Reports the body as open until the result is run. */
  synchronized Runnable openBody(Service service, String version) {
    var body = new OpenBodies.Body(service, version, context.loop().now());
    openBodies.add(body);
    return () -> closeBody(body);
  }

  private synchronized void closeBody(OpenBodies.Body body) {
    openBodies.remove(body);
  }

  /** Sends the unreported calls of a closing client, and waits. Do not call it on the loop. */
  void reportLast() {
    CompletableFuture.supplyAsync(this::sendLast, context.loop())
        .thenCompose(response -> response)
        .exceptionally(error -> null)
        .join();
  }

  private CompletableFuture<ReportCallsResponse> sendLast() {
    Members members = context.members();
    Members.Member member = members.current();
    if (!hasCalls() || member.channel().getState(false) != ConnectivityState.READY) {
      return CompletableFuture.completedFuture(null);
    }
    return members.call(member, TrafficGrpc.getReportCallsMethod(), take(), LAST_REPORT_TIMEOUT_MS);
  }

  private synchronized boolean hasCalls() {
    return !counters.isEmpty();
  }

  private ReportCallsRequest take() {
    var report = ReportCallsRequest.newBuilder().setNamespace(context.namespace());
    CallCounters taken;
    List<Service> services;
    // Calls do not wait while the instances are sorted.
    synchronized (this) {
      long now = context.loop().now();
      report.setService(name).setIntervalMs(Math.max(1, now - since));
      since = now;
      services = List.copyOf(followed.keySet());
      openBodies.countIn(counters, now);
      taken = counters;
      counters = new CallCounters();
    }
    taken.addTo(report, services);
    return report.build();
  }

  /** Makes one attempt: the next report replaces a lost one. */
  private void report() {
    Members members = context.members();
    members
        .call(
            members.current(),
            TrafficGrpc.getReportCallsMethod(),
            take(),
            Members.RESPONSE_TIMEOUT_MS)
        .whenComplete(
            (response, error) -> {
              long nextMs = error == null ? response.getNextMs() : 0;
              context
                  .loop()
                  .after(Math.clamp(nextMs, MIN_INTERVAL_MS, MAX_INTERVAL_MS), this::report);
            });
  }
}
