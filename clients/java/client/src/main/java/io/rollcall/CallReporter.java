package io.rollcall;

import io.rollcall.v1.CallDigest;
import io.rollcall.v1.ReportCallsRequest;
import io.rollcall.v1.TrafficGrpc;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;

/** Reports the program's calls for the service map. Any thread may count. */
final class CallReporter {
  private static final long FIRST_REPORT_MS = 1_000;
  private static final long MIN_INTERVAL_MS = 5_000;
  private static final long MAX_INTERVAL_MS = 300_000;
  private static final int MAX_DIGESTS = 1_000;

  /** Calls to further versions of a service count without a version. */
  private static final int MAX_VERSIONS = 16;

  record Service(String namespace, String name) {
    CallDigest.Builder digest(String version) {
      return CallDigest.newBuilder().setNamespace(namespace).setService(name).setVersion(version);
    }
  }

  private final Context context;
  private final Map<Service, Integer> followed = new HashMap<>();
  private final Map<Service, Map<String, CallDigest.Builder>> digests = new HashMap<>();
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

  synchronized void count(Service service, String version, boolean isError, long micros) {
    var versions = digests.computeIfAbsent(service, key -> new HashMap<>());
    var digest =
        versions.computeIfAbsent(
            versions.size() < MAX_VERSIONS || versions.containsKey(version) ? version : "",
            service::digest);
    digest
        .setCalls(digest.getCalls() + 1)
        .setErrors(digest.getErrors() + (isError ? 1 : 0))
        .setTotalUs(digest.getTotalUs() + micros)
        .setSlowestUs(Math.max(digest.getSlowestUs(), micros));
  }

  private synchronized ReportCallsRequest take() {
    long now = context.loop().now();
    var report =
        ReportCallsRequest.newBuilder()
            .setNamespace(context.namespace())
            .setService(name)
            .setIntervalMs(Math.max(1, now - since));
    // An empty digest keeps a service without calls on the map.
    Stream.concat(
            digests.values().stream().flatMap(versions -> versions.values().stream()),
            followed.keySet().stream()
                .filter(service -> !digests.containsKey(service))
                .map(service -> service.digest("")))
        .limit(MAX_DIGESTS)
        .forEach(report::addDigests);
    digests.clear();
    since = now;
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
                  .after(
                      Math.max(MIN_INTERVAL_MS, Math.min(MAX_INTERVAL_MS, nextMs)), this::report);
            });
  }
}
