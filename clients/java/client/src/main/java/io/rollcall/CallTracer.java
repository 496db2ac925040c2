package io.rollcall;

import java.util.Map;

/** Connects a client to a tracing library. See {@link RollcallClient#traceWith}. */
@FunctionalInterface
public interface CallTracer {
  /** Returns the span of this thread, or null outside of a trace. */
  Span current();

  /**
   * Returns a tracer for an SDK that is not the global one.
   *
   * @param openTelemetry an {@code io.opentelemetry.api.OpenTelemetry}
   */
  static CallTracer of(Object openTelemetry) {
    return OpenTelemetryApi.tracerOf(openTelemetry);
  }

  /** A span of the tracing library. Any thread may use it. */
  interface Span {
    /** Starts an internal span. */
    Span child(String name, Map<String, String> attributes);

    /** Makes this the span of the thread, until the result is run. */
    Runnable enter();

    /** Ends the span. The error type is null after a success. */
    void end(String errorType);
  }
}
