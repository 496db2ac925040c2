package io.rollcall;

import io.rollcall.v1.CallDigest;
import io.rollcall.v1.CallReasons;
import io.rollcall.v1.InstanceDigest;
import io.rollcall.v1.LatencyBuckets;
import java.util.Optional;

/** The calls to one instance or version. Only successful calls count in the latency buckets. */
final class CallCounter {
  /** Shorter pauses in a response body are not reported. */
  static final long MIN_PAUSE_MICROS = 50_000;

  static final int BUCKETS = 80;
  private static final int REASONS = Reason.values().length;

  private final int[] buckets = new int[BUCKETS];
  private final int[] reasons = new int[REASONS];
  private int retried;

  /** Null without any. Only the counter of a whole version has pauses and open bodies. */
  private int[] pauses;

  private int[] openBodies;

  private int calls;
  private int errors;
  private int clientErrors;
  private long totalMicros;
  private long slowestMicros;

  /** As in traffic.proto. Java has no exact log2, but 4 log2(x) is the exponent of x to the 4th. */
  static int bucketOf(long micros) {
    double ratio = Math.max(micros, 100) / 100.0;
    double square = ratio * ratio;
    return Math.min(BUCKETS - 1, Math.getExponent(square * square));
  }

  void count(Reason reason, long micros) {
    calls++;
    reasons[reason.ordinal()]++;
    totalMicros += micros;
    slowestMicros = Math.max(slowestMicros, micros);
    if (reason.isError()) {
      errors++;
    } else {
      buckets[bucketOf(micros)]++;
      clientErrors += reason.isClientError() ? 1 : 0;
    }
  }

  /** Notes that the call of a failed attempt was tried again. */
  void countRetry() {
    retried++;
  }

  /**
   * Turns a success into an error. Members reject more errors than calls, so if the call was in an
   * earlier report, the most similar success stands in for it. Without one, the call counts again.
   */
  void revoke(long micros) {
    int own = bucketOf(micros);
    int nearest = -1;
    for (int i = 0; i < BUCKETS; i++) {
      if (buckets[i] > 0 && (nearest < 0 || Math.abs(i - own) < Math.abs(nearest - own))) {
        nearest = i;
      }
    }
    if (nearest < 0 || calls <= errors + reasons[Reason.ABANDONED.ordinal()]) {
      count(Reason.SERVER_ERROR, micros);
    } else {
      buckets[nearest]--;
      reasons[Reason.SERVER_ERROR.ordinal()]++;
      errors++;
      clientErrors = Math.min(clientErrors, calls - errors);
    }
  }

  /** Turns a success into an abandoned call. As in {@link #revoke}, another may stand in. */
  void abandon(long micros) {
    if (calls > errors + clientErrors + reasons[Reason.ABANDONED.ordinal()]) {
      reasons[Reason.ABANDONED.ordinal()]++;
    } else {
      count(Reason.ABANDONED, micros);
    }
  }

  void countPause(long micros) {
    ownPauses()[bucketOf(micros)]++;
  }

  void countOpenBody(int bucket) {
    ownOpenBodies()[bucket]++;
  }

  private int[] ownOpenBodies() {
    if (openBodies == null) {
      openBodies = new int[BUCKETS];
    }
    return openBodies;
  }

  private int[] ownPauses() {
    if (pauses == null) {
      pauses = new int[BUCKETS];
    }
    return pauses;
  }

  void add(CallCounter other) {
    calls += other.calls;
    errors += other.errors;
    clientErrors += other.clientErrors;
    retried += other.retried;
    for (int i = 0; i < REASONS; i++) {
      reasons[i] += other.reasons[i];
    }
    totalMicros += other.totalMicros;
    slowestMicros = Math.max(slowestMicros, other.slowestMicros);
    for (int i = 0; i < BUCKETS; i++) {
      buckets[i] += other.buckets[i];
      if (other.pauses != null) {
        ownPauses()[i] += other.pauses[i];
      }
      if (other.openBodies != null) {
        ownOpenBodies()[i] += other.openBodies[i];
      }
    }
  }

  int calls() {
    return calls;
  }

  int errors() {
    return errors;
  }

  double meanMicros() {
    return (double) totalMicros / Math.max(1, calls);
  }

  CallDigest.Builder toDigest() {
    var digest =
        CallDigest.newBuilder()
            .setCalls(calls)
            .setErrors(errors)
            .setClientErrors(clientErrors)
            .setTotalUs(totalMicros)
            .setSlowestUs(slowestMicros);
    if (pauses != null) {
      digest.setPauses(histogram(pauses));
    }
    if (openBodies != null) {
      digest.setOpenBodies(histogram(openBodies));
    }
    reasons().ifPresent(digest::setReasons);
    return calls == errors ? digest : digest.setLatency(histogram(buckets));
  }

  InstanceDigest.Builder toInstance() {
    var instance =
        InstanceDigest.newBuilder().setCalls(calls).setErrors(errors).setClientErrors(clientErrors);
    reasons().ifPresent(instance::setReasons);
    return calls == errors ? instance : instance.setLatency(histogram(buckets));
  }

  private Optional<CallReasons> reasons() {
    var counts =
        CallReasons.newBuilder()
            .setNoInstance(reasons[Reason.NO_INSTANCE.ordinal()])
            .setNoConnection(reasons[Reason.NO_CONNECTION.ordinal()])
            .setTls(reasons[Reason.TLS.ordinal()])
            .setTimeout(reasons[Reason.TIMEOUT.ordinal()])
            .setServerError(reasons[Reason.SERVER_ERROR.ordinal()])
            .setDenied(reasons[Reason.DENIED.ordinal()])
            .setThrottled(reasons[Reason.THROTTLED.ordinal()])
            .setRejected(reasons[Reason.REJECTED.ordinal()])
            .setAbandoned(reasons[Reason.ABANDONED.ordinal()])
            .setRetried(retried)
            .build();
    return counts.getSerializedSize() == 0 ? Optional.empty() : Optional.of(counts);
  }

  private static LatencyBuckets.Builder histogram(int[] buckets) {
    int first = 0;
    while (buckets[first] == 0) {
      first++;
    }
    int last = BUCKETS - 1;
    while (buckets[last] == 0) {
      last--;
    }
    var latency = LatencyBuckets.newBuilder().setFirst(first);
    for (int i = first; i <= last; i++) {
      latency.addCounts(buckets[i]);
    }
    return latency;
  }
}
