package io.rollcall.spring;

import io.rollcall.Pick;
import java.io.IOException;
import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.UnknownHostException;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import javax.net.ssl.SSLException;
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
                    || isConnectTimeout(cause));
  }

  /** With mutual TLS, this is certain, since the errors after a redirect have another type. */
  static boolean isUnsent(Throwable error, Pick pick) {
    return pick.tls().isPresent() ? isUnsentWithTls(error) : isUnsent(error);
  }

  static boolean isUnsentWithTls(Throwable error) {
    return isUnsent(error) || causes(error).anyMatch(Failures::isPlaintextServer);
  }

  /** Has no cause, which would suggest that the request is unsent. */
  static IOException afterRedirect(Throwable error) {
    return new IOException("a redirect failed: " + error);
  }

  static Optional<Pick> retry(Pick failed, Throwable error) {
    return causes(error).anyMatch(Failures::isConnectTimeout)
        ? failed.retryAfterConnectTimeout()
        : failed.retry();
  }

  /** Most clients name the address that failed. HttpURLConnection first connects for the body. */
  static boolean isBeforeRedirect(Throwable error, String authority) {
    var address = Pattern.compile("[/ ]" + Pattern.quote(authority) + "\\b");
    return address.matcher(String.valueOf(error.getMessage())).find()
        || Stream.of(error.getStackTrace())
            .anyMatch(frame -> frame.getMethodName().equals("getOutputStream"));
  }

  static boolean isInHandshake(Throwable error) {
    return causes(error).anyMatch(SSLHandshakeException.class::isInstance);
  }

  /** Java has no exception class for this failure of a handshake, and Netty is optional. */
  private static boolean isPlaintextServer(Throwable error) {
    return error instanceof SSLException
        && (String.valueOf(error.getMessage())
                .matches(".*(plaintext connection\\?|unrecognized SSL message)")
            || error.getClass().getSimpleName().equals("NotSslRecordException"));
  }

  /** A timeout is the caller's choice, and also ends a quiet event stream. */
  static boolean isOfConnection(Throwable error) {
    return causes(error).anyMatch(IOException.class::isInstance) && !isTimeout(error);
  }

  static boolean isTimeout(Throwable error) {
    return causes(error)
        .anyMatch(cause -> cause.getClass().getSimpleName().endsWith("TimeoutException"));
  }

  /** Spring's timeout for the JDK's client closes the stream, and leaves no other trace. */
  static boolean isClosedByTimeout(Throwable error) {
    return "closed".equals(error.getMessage())
        && (error.getCause() == null
            || causes(error).map(Throwable::getMessage).anyMatch("subscription cancelled"::equals));
  }

  private static boolean isConnectTimeout(Throwable cause) {
    return cause.getClass().getSimpleName().endsWith("ConnectTimeoutException")
        || "connect timed out".equalsIgnoreCase(cause.getMessage());
  }

  private static Stream<Throwable> causes(Throwable error) {
    return Stream.iterate(error, Objects::nonNull, Throwable::getCause).limit(MAX_CAUSES);
  }
}
