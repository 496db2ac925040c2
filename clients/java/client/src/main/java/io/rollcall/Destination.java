package io.rollcall;

import io.rollcall.v1.ResolvedEndpoint;
import io.rollcall.v1.Target;
import java.util.Map;

/** Where to call one instance. The metadata is empty without {@link Query#withMetadata}. */
public record Destination(
    String id,
    String address,
    int port,
    String protocol,
    String version,
    String zone,
    Map<String, String> metadata) {
  /** Returns host:port, with an IPv6 address in brackets. */
  public String authority() {
    return (address.indexOf(':') < 0 ? address : "[" + address + "]") + ":" + port;
  }

  static Destination of(Target target) {
    ResolvedEndpoint endpoint = target.getEndpoint();
    return new Destination(
        endpoint.getId(),
        endpoint.getAddress(),
        endpoint.getPort(),
        endpoint.getProtocol(),
        endpoint.getVersion(),
        endpoint.getZone(),
        target.getMetadataMap());
  }
}
