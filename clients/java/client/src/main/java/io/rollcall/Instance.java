package io.rollcall;

import io.rollcall.v1.Endpoint;
import io.rollcall.v1.InstanceSpec;
import io.rollcall.v1.InstanceStatus;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** What a process registers about itself. Immutable: each method returns a changed copy. */
public final class Instance {
  private final InstanceSpec spec;
  private final long ttlMs;
  private final Check check;

  private Instance(InstanceSpec.Builder spec, long ttlMs, Check check) {
    this.spec = spec.build();
    this.ttlMs = ttlMs;
    this.check = check;
  }

  /** Returns an instance with one HTTP endpoint, named {@code main}. */
  public static Instance of(String service, int port) {
    return new Instance(InstanceSpec.newBuilder().setService(Checks.service(service)), 10_000, null)
        .endpoint("main", "http", port);
  }

  /** Sets the id. Default: that of the client, or else address:port. */
  public Instance id(String id) {
    return with(spec.toBuilder().setId(Checks.id(id)));
  }

  /** Sets the address of all endpoints. Default: the address that the member sees. */
  public Instance address(String address) {
    var changed = spec.toBuilder();
    changed.getEndpointsBuilderList().forEach(endpoint -> endpoint.setAddress(address));
    return with(changed);
  }

  /** Sets the protocol of the first endpoint, such as {@code https} or {@code grpc}. */
  public Instance protocol(String protocol) {
    return with(
        spec.toBuilder().setEndpoints(0, spec.getEndpoints(0).toBuilder().setProtocol(protocol)));
  }

  /** Adds an endpoint at the same address. */
  public Instance endpoint(String name, String protocol, int port) {
    String address = spec.getEndpointsCount() == 0 ? "" : spec.getEndpoints(0).getAddress();
    return with(
        spec.toBuilder()
            .addEndpoints(
                Endpoint.newBuilder()
                    .setName(name)
                    .setProtocol(protocol)
                    .setAddress(address)
                    .setPort(Checks.port("port", port))));
  }

  /** Sets the version, to which routes refer. */
  public Instance version(String version) {
    return with(spec.toBuilder().setVersion(version));
  }

  /** Sets the weight relative to other instances. Default: 100. */
  public Instance weight(int weight) {
    if (weight < 0 || weight > 1_000_000) {
      throw RollcallException.invalid("weight", "must be from 0 to 1000000");
    }
    return with(spec.toBuilder().setWeight(weight));
  }

  /** Adds tags. */
  public Instance tags(String... tags) {
    return with(spec.toBuilder().addAllTags(List.of(tags)));
  }

  /** Adds metadata. */
  public Instance metadata(Map<String, String> metadata) {
    return with(spec.toBuilder().putAllMetadata(metadata));
  }

  /** Lets the members check this HTTP path of the first endpoint every 10 s. */
  public Instance healthPath(String path) {
    return check(Check.http(path));
  }

  /** Lets the members check the instance, in place of {@link #healthPath}. */
  public Instance check(Check check) {
    return new Instance(spec.toBuilder(), ttlMs, Objects.requireNonNull(check, "check"));
  }

  /**
   * Sets the first status. With false, the instance gets no calls before {@link
   * Registration#setUp}.
   */
  public Instance up(boolean up) {
    return with(
        spec.toBuilder()
            .setStatus(
                up ? InstanceStatus.INSTANCE_STATUS_UP : InstanceStatus.INSTANCE_STATUS_DOWN));
  }

  /** Sets how long the instance stays registered after a crash, from 1 s to 24 h. Default: 10 s. */
  public Instance ttl(Duration ttl) {
    return new Instance(spec.toBuilder(), Checks.ttl(ttl), check);
  }

  long ttlMs() {
    return ttlMs;
  }

  String service() {
    return spec.getService();
  }

  InstanceSpec toSpec(Context context) {
    var complete = spec.toBuilder().setNamespace(context.namespace());
    if (spec.getId().isEmpty()) {
      complete.setId(context.id());
    }
    if (!context.zone().isEmpty()) {
      complete.getLocalityBuilder().setZone(context.zone());
    }
    if (check != null) {
      complete.setCheck(check.toSpec(spec.getEndpoints(0).getProtocol()));
    }
    return complete.build();
  }

  private Instance with(InstanceSpec.Builder changed) {
    return new Instance(changed, ttlMs, check);
  }
}
