package io.rollcall.spring;

import io.micrometer.tracing.Tracer;
import io.rollcall.CallTracer;
import java.util.Map;

/** Makes the spans of calls with Micrometer Tracing, whichever bridge it uses. */
record MicrometerTracer(Tracer tracer) implements CallTracer {
  /** Returns null for the placeholder that Spring Boot supplies without a bridge. */
  static CallTracer of(Object tracer) {
    return tracer == Tracer.NOOP ? null : new MicrometerTracer((Tracer) tracer);
  }

  @Override
  public Span current() {
    var span = tracer.currentSpan();
    return span == null || span.isNoop() ? null : new Adapter(tracer, span);
  }

  private record Adapter(Tracer tracer, io.micrometer.tracing.Span span) implements Span {
    @Override
    public Span child(String name, Map<String, String> attributes) {
      var child = tracer.nextSpan(span).name(name).start();
      attributes.forEach(child::tag);
      return new Adapter(tracer, child);
    }

    @Override
    public Runnable enter() {
      return tracer.withSpan(span)::close;
    }

    @Override
    public void end(String errorType) {
      if (errorType != null) {
        span.tag("error.type", errorType);
      }
      span.end();
    }
  }
}
