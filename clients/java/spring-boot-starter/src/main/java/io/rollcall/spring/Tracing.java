package io.rollcall.spring;

import io.micrometer.observation.Observation;
import io.rollcall.CallTracer;
import java.util.Optional;
import java.util.function.Supplier;
import org.springframework.context.ApplicationContext;
import org.springframework.util.ClassUtils;
import reactor.util.context.ContextView;

/** Finds the application's tracer and current span. */
final class Tracing {
  private Tracing() {}

  static Optional<CallTracer> tracerOf(ApplicationContext context) {
    // A method reference would load Micrometer's classes, which may be missing.
    return Optional.ofNullable(context.getBeanProvider(CallTracer.class).getIfAvailable())
        .or(
            () ->
                bean(context, "io.micrometer.tracing.Tracer")
                    .map(tracer -> MicrometerTracer.of(tracer)))
        .or(() -> bean(context, "io.opentelemetry.api.OpenTelemetry").map(CallTracer::of));
  }

  /** A reactive call has its span in Reactor's context instead of on the thread. */
  static <T> T within(ContextView context, Supplier<T> work) {
    Observation observation = context.getOrDefault("micrometer.observation", null);
    return observation == null || observation.isNoop() ? work.get() : observation.scoped(work);
  }

  private static Optional<Object> bean(ApplicationContext context, String type) {
    ClassLoader loader = Tracing.class.getClassLoader();
    return ClassUtils.isPresent(type, loader)
        ? Optional.ofNullable(
            context.getBeanProvider(ClassUtils.resolveClassName(type, loader)).getIfUnique())
        : Optional.empty();
  }
}
