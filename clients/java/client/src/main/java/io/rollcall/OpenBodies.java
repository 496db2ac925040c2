package io.rollcall;

import io.rollcall.CallReporter.Service;
import java.util.IdentityHashMap;
import java.util.Map;

/** The bodies of successes that the program still reads, as in traffic.proto. Not thread-safe. */
final class OpenBodies {
  private static final int FIRST_BUCKET = 52;
  private static final int BUCKETS_PER_DOUBLING = 4;

  /** Bounds the memory for bodies that a program never closes. */
  private static final int MAX_BODIES = 10_000;

  record Body(Service service, String version, long startMs) {}

  /** The bucket from which each body counts next. */
  private final Map<Body, Integer> dueBuckets = new IdentityHashMap<>();

  void add(Body body) {
    if (dueBuckets.size() < MAX_BODIES) {
      dueBuckets.put(body, FIRST_BUCKET);
    }
  }

  void remove(Body body) {
    dueBuckets.remove(body);
  }

  /** Counts each body once in each doubling of its age. */
  void countIn(CallCounters counters, long nowMs) {
    for (var entry : dueBuckets.entrySet()) {
      Body body = entry.getKey();
      int bucket = CallCounter.bucketOf((nowMs - body.startMs) * 1_000);
      if (bucket >= entry.getValue()) {
        counters.of(body.service, body.version, "").countOpenBody(bucket);
        entry.setValue(bucket - bucket % BUCKETS_PER_DOUBLING + BUCKETS_PER_DOUBLING);
      }
    }
    dueBuckets.values().removeIf(bucket -> bucket >= CallCounter.BUCKETS);
  }
}
