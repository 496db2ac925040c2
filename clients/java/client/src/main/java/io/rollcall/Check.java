package io.rollcall;

import io.rollcall.v1.CheckKind;
import io.rollcall.v1.HealthCheck;
import java.time.Duration;

/** How the members check an instance. Immutable: each method returns a changed copy. */
public final class Check {
  private final HealthCheck check;

  /** Null: as the first endpoint. */
  private final Boolean tls;

  private Check(HealthCheck.Builder check, Boolean tls) {
    this.check = check.build();
    this.tls = tls;
  }

  /** Passes if a GET of the path gets a status from 200 to 399. */
  public static Check http(String path) {
    return new Check(
        HealthCheck.newBuilder().setKind(CheckKind.CHECK_KIND_HTTP).setPath(path), null);
  }

  /** Passes if gRPC's standard health service responds with SERVING. */
  public static Check grpc() {
    return new Check(HealthCheck.newBuilder().setKind(CheckKind.CHECK_KIND_GRPC), null);
  }

  /** Passes if the port accepts a connection. */
  public static Check tcp() {
    return new Check(HealthCheck.newBuilder().setKind(CheckKind.CHECK_KIND_TCP), false);
  }

  /** Sets the port. Default: that of the first endpoint. */
  public Check port(int port) {
    return new Check(check.toBuilder().setPort(Checks.port("port", port)), tls);
  }

  /** Sets whether to use TLS. Default: if the protocol of the first endpoint is https. */
  public Check tls(boolean enabled) {
    if (enabled && check.getKind() == CheckKind.CHECK_KIND_TCP) {
      throw RollcallException.invalid(
          "tls", "a TCP check only connects; use an HTTP or gRPC check");
    }
    return new Check(check.toBuilder(), enabled);
  }

  /** Sets the time between two checks, from 1 s to 1 h. Default: 10 s. */
  public Check interval(Duration interval) {
    long ms = Checks.millis("interval", interval, 1_000, 3_600_000);
    return new Check(check.toBuilder().setIntervalMs((int) ms), tls);
  }

  HealthCheck toSpec(String protocol) {
    return check.toBuilder().setTls(tls == null ? "https".equals(protocol) : tls).build();
  }
}
