package io.rollcall;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Counts the HTTP calls of a client that may still make an attempt, which an HttpClient would
 * reject after its shutdown. Thread-safe.
 */
final class OpenCalls {
  /** The open client counts as one. */
  private final AtomicInteger count = new AtomicInteger(1);

  private final CompletableFuture<Void> drained = new CompletableFuture<>();

  void begin() {
    count.incrementAndGet();
  }

  void end() {
    if (count.decrementAndGet() == 0) {
      drained.complete(null);
    }
  }

  /** Call it once, when new calls get no instance any more. */
  void close() {
    end();
  }

  /** Runs the action once the client is closed and no call is open, or at once if that is so. */
  void whenDrained(Runnable action) {
    drained.thenRun(action);
  }
}
