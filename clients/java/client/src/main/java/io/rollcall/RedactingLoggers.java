package io.rollcall;

import io.grpc.netty.shaded.io.netty.handler.codec.http2.Http2Headers;
import io.grpc.netty.shaded.io.netty.util.internal.logging.InternalLogger;
import io.grpc.netty.shaded.io.netty.util.internal.logging.InternalLoggerFactory;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.stream.Stream;

/**
 * Removes tokens from the headers that gRPC's Netty prints at the level DEBUG. A channel has no
 * option for this, and each logging library has its own way to set a level.
 */
final class RedactingLoggers extends InternalLoggerFactory {
  private final InternalLoggerFactory original;
  private final Method newInstance;

  private RedactingLoggers(InternalLoggerFactory original) throws NoSuchMethodException {
    this.original = original;
    newInstance = InternalLoggerFactory.class.getDeclaredMethod("newInstance", String.class);
    newInstance.setAccessible(true);
  }

  static synchronized void install() throws NoSuchMethodException {
    if (!(getDefaultFactory() instanceof RedactingLoggers)) {
      setDefaultFactory(new RedactingLoggers(getDefaultFactory()));
    }
  }

  @Override
  protected InternalLogger newInstance(String name) {
    try {
      var logger = (InternalLogger) newInstance.invoke(original, name);
      return name.endsWith(".NettyClientHandler") ? redacting(logger) : logger;
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("cannot create the logger " + name, e);
    }
  }

  private static InternalLogger redacting(InternalLogger logger) {
    return (InternalLogger)
        Proxy.newProxyInstance(
            InternalLogger.class.getClassLoader(),
            new Class<?>[] {InternalLogger.class},
            (proxy, method, arguments) ->
                method.invoke(
                    logger,
                    "log".equals(method.getName()) ? (Object[]) redacted(arguments) : arguments));
  }

  private static Object redacted(Object value) {
    if (value instanceof Object[] values) {
      return Stream.of(values).map(RedactingLoggers::redacted).toArray();
    }
    return value instanceof Http2Headers
        ? value.toString().replaceAll("Bearer \\S+([,\\]])", "Bearer (hidden)$1")
        : value;
  }
}
