package io.rollcall.spring;

import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.UnknownHostException;
import java.util.Objects;
import java.util.stream.Stream;
import javax.net.ssl.SSLHandshakeException;

/** Classifies failed attempts. Each HTTP library has its own exceptions, or only a message. */
final class Failures {
  private static final int MAX_CAUSES = 10;

  private Failures() {}

  static boolean isUnsent(Throwable error) {
    return causes(error)
        .anyMatch(
            cause ->
                cause instanceof ConnectException
                    || cause instanceof NoRouteToHostException
                    || cause instanceof UnknownHostException
                    || cause instanceof SSLHandshakeException
                    || cause.getClass().getSimpleName().endsWith("ConnectTimeoutException")
                    || "connect timed out".equalsIgnoreCase(cause.getMessage()));
  }

  static boolean isTimeout(Throwable error) {
    return causes(error)
        .anyMatch(cause -> cause.getClass().getSimpleName().endsWith("TimeoutException"));
  }

  private static Stream<Throwable> causes(Throwable error) {
    return Stream.iterate(error, Objects::nonNull, Throwable::getCause).limit(MAX_CAUSES);
  }
}
