package io.rollcall;

import io.rollcall.CallTracer.Span;
import java.util.HashMap;
import java.util.Map;

/** The spans of attempts. A span is null outside of a trace. */
final class Spans {
  private static final Runnable NOTHING = () -> {};

  private Spans() {}

  /** The agent comes first, since a program under it rarely exports the spans of another SDK. */
  static Span current(CallTracer tracer) {
    Span span = ofAgent();
    return span != null || tracer == null ? span : tracer.current();
  }

  static Span ofAgent() {
    return OpenTelemetryApi.AGENT == null ? null : OpenTelemetryApi.AGENT.current();
  }

  /** Each attempt has its own span, since concurrent calls may share the current one. */
  static Span startAttempt(Span parent, CallReporter.Service service, Destination instance) {
    var attributes = new HashMap<String, String>();
    attributes.put("rollcall.namespace", service.namespace());
    attributes.put("rollcall.service", service.name());
    attributes.put("rollcall.instance.id", instance.id());
    attributes.put("rollcall.instance.version", instance.version());
    attributes.put("rollcall.instance.zone", instance.zone());
    attributes.values().removeIf(String::isEmpty);
    return parent.child(service.name(), attributes);
  }

  /** The HTTP client never sees a call without an instance, so no other span records it. */
  static void recordMiss(Span parent, CallReporter.Service service) {
    if (parent != null) {
      var names =
          Map.of("rollcall.namespace", service.namespace(), "rollcall.service", service.name());
      parent.child(service.name(), names).end("NOT_CALLABLE");
    }
  }

  /** Makes the span current, until the result is run. */
  static Runnable enter(Span span) {
    return span == null ? NOTHING : span.enter();
  }

  static void within(Span span, Runnable task) {
    run(enter(span), task);
  }

  /** The agent carries a trace into every task and timer that a request starts. */
  static void outside(Runnable task) {
    var api = OpenTelemetryApi.AGENT == null ? OpenTelemetryApi.LIBRARY : OpenTelemetryApi.AGENT;
    run(api == null ? NOTHING : api.enterRoot(), task);
  }

  private static void run(Runnable leave, Runnable task) {
    try {
      task.run();
    } finally {
      leave.run();
    }
  }
}
