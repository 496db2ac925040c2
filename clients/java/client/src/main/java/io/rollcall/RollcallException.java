package io.rollcall;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.grpc.Metadata;
import io.grpc.Status;
import java.net.ConnectException;
import java.net.UnknownHostException;
import java.util.Objects;

/** An error of a member or of this client. The message names the next step. */
public final class RollcallException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final Status.Code code;
  private final String reason;

  /** Negative if the member sent no RetryInfo. */
  private final long retryAfterMs;

  RollcallException(Status.Code code, String reason, String message) {
    this(code, reason, message, -1, null);
  }

  private RollcallException(
      Status.Code code, String reason, String message, long retryAfterMs, Throwable cause) {
    super(message, cause);
    this.code = code;
    this.reason = reason;
    this.retryAfterMs = retryAfterMs;
  }

  /** Returns the gRPC status code. */
  public Status.Code code() {
    return code;
  }

  /** Returns a stable name, such as {@code NOT_CALLABLE} or {@code LOCKED}. */
  public String reason() {
    return reason;
  }

  /** Returns whether the same request may succeed later. */
  public boolean isRetryable() {
    return code == Status.Code.UNAVAILABLE
        || code == Status.Code.DEADLINE_EXCEEDED
        || retryAfterMs >= 0;
  }

  long retryAfterMs() {
    return retryAfterMs;
  }

  boolean is(String name) {
    return reason.equals(name);
  }

  /** Returns a copy with the stack trace of the current thread. */
  RollcallException rethrown() {
    return new RollcallException(code, reason, getMessage(), retryAfterMs, getCause());
  }

  /** Prefers the response of one member to the failed connection of another. */
  RollcallException orClearer(RollcallException earlier) {
    return earlier != null && (is("UNREACHABLE") && !earlier.is("TIMEOUT") || is("TIMEOUT"))
        ? earlier
        : this;
  }

  static RollcallException invalid(String field, String problem) {
    return invalid(field, problem, null);
  }

  static RollcallException invalid(String field, String problem, Throwable cause) {
    return new RollcallException(
        Status.Code.INVALID_ARGUMENT, "INVALID_FIELD", field + ": " + problem, -1, cause);
  }

  static RollcallException closed() {
    return new RollcallException(
        Status.Code.CANCELLED, "CLOSED", "the client is closed; create a new one");
  }

  static RollcallException unavailable(String reason, String message) {
    return new RollcallException(Status.Code.UNAVAILABLE, reason, message);
  }

  static RollcallException timeout(String action, RollcallException last) {
    return unavailable(
        last == null ? "TIMEOUT" : last.reason,
        "could not %s in time (%s); check ROLLCALL_SERVER and `rollcall cluster status`"
            .formatted(action, last == null ? "no response" : last.getMessage()));
  }

  RollcallException withUnknownOutcome() {
    return unavailable("OUTCOME_UNKNOWN", "the outcome is unknown: " + getMessage());
  }

  static RollcallException of(String address, Status status, Metadata trailers) {
    if (status.getCode() == Status.Code.UNIMPLEMENTED) {
      return new RollcallException(
          status.getCode(),
          "UNKNOWN_METHOD",
          address + " lacks a method; use the client port of a member of version 0.2 or later");
    }
    byte[] details =
        trailers.get(Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER));
    if (details != null) {
      return of(ByteString.copyFrom(details));
    }
    Throwable cause = status.getCause();
    String message =
        address
            + ": "
            + (cause != null
                ? cause.getMessage()
                : Objects.toString(status.getDescription(), "the stream ended"));
    return switch (status.getCode()) {
      case UNAUTHENTICATED, PERMISSION_DENIED ->
          new RollcallException(status.getCode(), status.getCode().name(), message);
      default ->
          new RollcallException(
              Status.Code.UNAVAILABLE,
              cause instanceof ConnectException || cause instanceof UnknownHostException
                  ? "UNREACHABLE"
                  : "BROKEN",
              message,
              -1,
              cause);
    };
  }

  /** Converts an encoded google.rpc.Status. */
  static RollcallException of(ByteString bytes) {
    try {
      var status = com.google.rpc.Status.parseFrom(bytes);
      String reason = "UNRECOGNISED";
      long retryAfterMs = -1;
      for (Any detail : status.getDetailsList()) {
        if (detail.is(ErrorInfo.class)) {
          reason = detail.unpack(ErrorInfo.class).getReason();
        } else if (detail.is(RetryInfo.class)) {
          var delay = detail.unpack(RetryInfo.class).getRetryDelay();
          retryAfterMs = delay.getSeconds() * 1_000 + delay.getNanos() / 1_000_000;
        }
      }
      return new RollcallException(
          Status.fromCodeValue(status.getCode()).getCode(),
          reason,
          status.getMessage(),
          retryAfterMs,
          null);
    } catch (InvalidProtocolBufferException e) {
      return unavailable("BAD_ANSWER", "a member sent a corrupt error: " + e.getMessage());
    }
  }
}
