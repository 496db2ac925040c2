package io.rollcall.spring;

import io.rollcall.Instance;
import io.rollcall.Registration;
import io.rollcall.RollcallClient;
import java.net.URI;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntSupplier;
import java.util.function.UnaryOperator;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.cloud.client.DefaultServiceInstance;
import org.springframework.core.env.Environment;

/**
 * An instance for {@link RollcallServiceRegistry}. The starter provides that of the application.
 */
public final class RollcallRegistration
    implements org.springframework.cloud.client.serviceregistry.Registration {
  private static final Set<String> WILDCARDS = Set.of("0.0.0.0", "::", "[::]");

  private final String service;
  private final String address;

  /** The web server's port is known only after it has started. */
  private final IntSupplier port;

  private final boolean secure;
  private final UnaryOperator<Instance> options;
  private final Map<String, String> metadata = new ConcurrentHashMap<>();
  private volatile Registration active;
  private volatile boolean up = true;
  private volatile boolean ready = true;

  /** Describes an HTTP instance. An empty address stands for the one that the member sees. */
  public RollcallRegistration(
      String service, String address, int port, UnaryOperator<Instance> options) {
    this(service, address, () -> port, false, options);
  }

  private RollcallRegistration(
      String service,
      String address,
      IntSupplier port,
      boolean secure,
      UnaryOperator<Instance> options) {
    this.service = service;
    this.address = address;
    this.port = port;
    this.secure = secure;
    this.options = options;
  }

  static RollcallRegistration ofApplication(
      RollcallProperties properties, Environment environment) {
    var own = properties.instance();
    String bound = environment.getProperty("server.address", "");
    var servers = new WebServers(environment);
    String protocol = Objects.toString(own.protocol(), servers.hasTls() ? "https" : "http");
    boolean mayBeProxied = own.port() != null || own.healthPort() != null;
    var registration =
        new RollcallRegistration(
            properties.serviceName(Binder.get(environment)),
            Objects.toString(own.address(), WILDCARDS.contains(bound) ? "" : bound),
            () -> own.port() != null ? own.port() : servers.port(),
            "https".equals(protocol),
            instance ->
                (own.healthPath() == null
                        ? instance
                        : instance.check(
                            servers.check(
                                mayBeProxied
                                    ? own.healthPath()
                                    : servers.fullPath(own.healthPath()),
                                own.healthPort())))
                    .protocol(protocol)
                    .version(own.version())
                    .weight(own.weight())
                    .tags(own.tags().toArray(String[]::new))
                    .ttl(own.ttl()));
    registration.metadata.putAll(own.metadata());
    return registration;
  }

  /** Returns the client's registration, between {@code register} and {@code deregister}. */
  public Optional<Registration> active() {
    return Optional.ofNullable(active);
  }

  @Override
  public String getInstanceId() {
    return active().map(Registration::id).orElse(null);
  }

  @Override
  public String getServiceId() {
    return service;
  }

  /** Without a configured address, it is empty until the instance is registered. */
  @Override
  public String getHost() {
    return active().map(Registration::address).orElse(address);
  }

  @Override
  public int getPort() {
    return port.getAsInt();
  }

  @Override
  public boolean isSecure() {
    return secure;
  }

  @Override
  public URI getUri() {
    return new DefaultServiceInstance(getInstanceId(), service, getHost(), getPort(), secure)
        .getUri();
  }

  @Override
  public Map<String, String> getMetadata() {
    return metadata;
  }

  synchronized Registration open(RollcallClient client) {
    if (service.isEmpty()) {
      throw new IllegalStateException(
          "The service has no name; set spring.application.name, or rollcall.register=false");
    }
    if (active == null || active.lost().isDone()) {
      active =
          client.registerInBackground(
              options.apply(
                  Instance.of(service, getPort()).address(address).metadata(metadata).up(isUp())));
    }
    return active;
  }

  synchronized void retire() {
    active().ifPresent(Registration::close);
    active = null;
  }

  synchronized void setUp(boolean value) {
    up = value;
    active().ifPresent(registration -> registration.setUp(isUp()));
  }

  /** Separate from the status, so that readiness never undoes an operator's OUT_OF_SERVICE. */
  synchronized void setReady(boolean value) {
    ready = value;
    setUp(up);
  }

  boolean isUp() {
    return up && ready;
  }
}
