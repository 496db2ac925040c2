package io.rollcall.spring;

import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.cloud.client.discovery.event.InstancePreRegisteredEvent;
import org.springframework.cloud.client.discovery.event.InstanceRegisteredEvent;
import org.springframework.cloud.client.serviceregistry.AutoServiceRegistration;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.env.Environment;
import org.springframework.web.context.WebApplicationContext;

/**
 * Registers the application. The default phase starts after the web server, and stops before it.
 */
final class AutoRegistration
    implements AutoServiceRegistration,
        SmartLifecycle,
        ApplicationListener<AvailabilityChangeEvent<?>> {
  private static final String IN_TEST =
      "org.springframework.boot.test.context.SpringBootTestContextBootstrapper";

  private final RollcallServiceRegistry registry;
  private final RollcallRegistration registration;
  private final RollcallProperties properties;
  private final ApplicationContext context;
  private final Environment environment;
  private final WebServers servers;
  private volatile boolean running;
  private boolean ready;

  AutoRegistration(
      RollcallServiceRegistry registry,
      RollcallRegistration registration,
      RollcallProperties properties,
      ApplicationContext context) {
    this.registry = registry;
    this.registration = registration;
    this.properties = properties;
    this.context = context;
    environment = context.getEnvironment();
    servers = new WebServers(environment);
  }

  @Override
  public void start() {
    if (isEnabled() && hasPort()) {
      servers.metadata().forEach(registration.getMetadata()::putIfAbsent);
      applyReadiness();
      context.publishEvent(new InstancePreRegisteredEvent(this, registration));
      registry.register(registration);
      running = true;
      context.publishEvent(new InstanceRegisteredEvent<>(this, properties));
    }
  }

  @Override
  public void stop() {
    running = false;
    registry.deregister(registration);
  }

  @Override
  public boolean isRunning() {
    return running;
  }

  @Override
  public synchronized void onApplicationEvent(AvailabilityChangeEvent<?> event) {
    if (event.getState() instanceof ReadinessState state) {
      ready = state == ReadinessState.ACCEPTING_TRAFFIC;
      applyReadiness();
    }
  }

  private synchronized void applyReadiness() {
    registration.setReady(ready || !properties.instance().readiness());
  }

  private boolean isEnabled() {
    return isRequested()
        && environment.getProperty("ROLLCALL_RUN", "").isEmpty()
        && environment.getProperty(
            "spring.cloud.service-registry.auto-registration.enabled", Boolean.class, true);
  }

  /** A test would get the calls of the real service, or take over the id of its instance. */
  private boolean isRequested() {
    return environment.containsProperty("rollcall.register")
        ? properties.register()
        : !environment.containsProperty(IN_TEST);
  }

  private boolean hasPort() {
    boolean hasPort = registration.getPort() != 0;
    if (!hasPort && context instanceof WebApplicationContext) {
      Log.warn("not registered, as the port is unknown; set rollcall.instance.port");
    }
    return hasPort;
  }
}
