package io.rollcall;

import java.lang.System.Logger.Level;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.lang.reflect.Method;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;

/**
 * Calls OpenTelemetry by reflection. It is no dependency, and a program under the Java agent often
 * has only the agent's copy, which is in another package.
 */
final class OpenTelemetryApi implements CallTracer {
  /** Null without the Java agent. */
  static final OpenTelemetryApi AGENT = load("io.opentelemetry.javaagent.shaded.io.opentelemetry.");

  /** Null without opentelemetry-api. */
  static final OpenTelemetryApi LIBRARY = load("io.opentelemetry.");

  private final Supplier<Object> global;
  private final Method getTracer;
  private final Method currentContext;
  private final Method with;
  private final Method makeCurrent;
  private final Method closeScope;
  private final Method spanOrNull;
  private final Method spanBuilder;
  private final Method setParent;
  private final Method startSpan;
  private final Method setAttribute;
  private final Method setStatus;
  private final Method end;
  private final Method rootContext;
  private final Object errorStatus;

  private OpenTelemetryApi(String prefix) throws ReflectiveOperationException {
    Class<?> span = Class.forName(prefix + "api.trace.Span");
    Class<?> builder = Class.forName(prefix + "api.trace.SpanBuilder");
    Class<?> status = Class.forName(prefix + "api.trace.StatusCode");
    Class<?> context = Class.forName(prefix + "context.Context");
    global = globalOf(prefix);
    getTracer = Class.forName(prefix + "api.OpenTelemetry").getMethod("getTracer", String.class);
    currentContext = context.getMethod("current");
    with = context.getMethod("with", Class.forName(prefix + "context.ImplicitContextKeyed"));
    makeCurrent = context.getMethod("makeCurrent");
    closeScope = makeCurrent.getReturnType().getMethod("close");
    spanOrNull = span.getMethod("fromContextOrNull", context);
    spanBuilder = getTracer.getReturnType().getMethod("spanBuilder", String.class);
    setParent = builder.getMethod("setParent", context);
    startSpan = builder.getMethod("startSpan");
    setAttribute = span.getMethod("setAttribute", String.class, String.class);
    setStatus = span.getMethod("setStatus", status);
    end = span.getMethod("end");
    rootContext = context.getMethod("root");
    errorStatus = status.getField("ERROR").get(null);
  }

  static CallTracer tracerOf(Object openTelemetry) {
    if (LIBRARY == null || !LIBRARY.getTracer.getDeclaringClass().isInstance(openTelemetry)) {
      throw RollcallException.invalid(
          "openTelemetry", "must be an io.opentelemetry.api.OpenTelemetry");
    }
    return () -> LIBRARY.current(() -> openTelemetry);
  }

  @Override
  public Span current() {
    return current(global);
  }

  private Span current(Supplier<Object> sdk) {
    Object context = call(currentContext, null);
    return call(spanOrNull, null, context) == null ? null : new ContextSpan(sdk, context);
  }

  /** Leaves the trace of this thread, until the result is run. */
  Runnable enterRoot() {
    return enterContext(call(rootContext, null));
  }

  private Runnable enterContext(Object context) {
    Object scope = call(makeCurrent, context);
    return () -> call(closeScope, scope);
  }

  private static OpenTelemetryApi load(String prefix) {
    try {
      return new OpenTelemetryApi(prefix);
    } catch (ClassNotFoundException e) {
      return null;
    } catch (ReflectiveOperationException | LinkageError e) {
      Loop.LOG.log(Level.WARNING, "calls get no spans with this version of OpenTelemetry", e);
      return null;
    }
  }

  /** Avoids {@code get}, after which the program cannot set a global SDK. */
  private static Supplier<Object> globalOf(String prefix) throws ReflectiveOperationException {
    Class<?> global = Class.forName(prefix + "api.GlobalOpenTelemetry");
    try {
      Method getOrNoop = global.getMethod("getOrNoop");
      return () -> call(getOrNoop, null);
    } catch (NoSuchMethodException older) {
      // These versions have no other way to look without setting it.
      Class<?> type = Class.forName(prefix + "api.OpenTelemetry");
      Object noop = type.getMethod("noop").invoke(null);
      VarHandle field =
          MethodHandles.privateLookupIn(global, MethodHandles.lookup())
              .unreflectVarHandle(global.getDeclaredField("globalOpenTelemetry"));
      return () -> Objects.requireNonNullElse(field.getVolatile(), noop);
    }
  }

  private static Object call(Method method, Object target, Object... arguments) {
    try {
      return method.invoke(target, arguments);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("OpenTelemetry failed in " + method.getName(), e);
    }
  }

  /** Keeps the whole context, which also has the baggage. */
  private final class ContextSpan implements Span {
    private final Supplier<Object> sdk;
    private final Object context;

    ContextSpan(Supplier<Object> sdk, Object context) {
      this.sdk = sdk;
      this.context = context;
    }

    @Override
    public Span child(String name, Map<String, String> attributes) {
      Object builder = call(spanBuilder, call(getTracer, sdk.get(), "rollcall"), name);
      Object span = call(startSpan, call(setParent, builder, context));
      attributes.forEach((key, value) -> call(setAttribute, span, key, value));
      return new ContextSpan(sdk, call(with, context, span));
    }

    @Override
    public Runnable enter() {
      return enterContext(context);
    }

    @Override
    public void end(String errorType) {
      Object span = call(spanOrNull, null, context);
      if (errorType != null) {
        call(setAttribute, span, "error.type", errorType);
        call(setStatus, span, errorStatus);
      }
      call(end, span);
    }
  }
}
