package io.rollcall;

import java.net.http.HttpRequest;

/** The names that HTTP calls use for an instance. Immutable: each method returns a changed copy. */
public final class HttpOptions {
  // Null if unset.
  final String serverName;
  final String hostHeader;

  private HttpOptions(String serverName, String hostHeader) {
    this.serverName = serverName;
    this.hostHeader = hostHeader;
  }

  /** Accepts a certificate for the address or the service's name, and sends the address as Host. */
  public static HttpOptions defaults() {
    return new HttpOptions(null, null);
  }

  /** Sets the name that certificates must have, in place of the service's name or an IP address. */
  public HttpOptions serverName(String name) {
    if (!ServerNameClient.isValid(name)) {
      throw RollcallException.invalid("serverName", "use a host name without a port");
    }
    return new HttpOptions(name, hostHeader);
  }

  /** Sets the header Host. Calls then use HTTP/1.1, since Java cannot change it in HTTP/2. */
  public HttpOptions hostHeader(String host) {
    if (!host.matches("[!-~]+")) {
      throw RollcallException.invalid("hostHeader", "use host or host:port");
    }
    try {
      HttpRequest.newBuilder().header("Host", host);
    } catch (IllegalArgumentException e) {
      throw RollcallException.invalid(
          "hostHeader", "start Java with -Djdk.httpclient.allowRestrictedHeaders=host", e);
    }
    return new HttpOptions(serverName, host);
  }
}
