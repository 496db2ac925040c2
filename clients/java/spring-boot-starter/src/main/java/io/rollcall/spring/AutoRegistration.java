package io.rollcall.spring;

import org.springframework.cloud.client.serviceregistry.AutoServiceRegistration;
import org.springframework.context.SmartLifecycle;

/**
 * Registers the application. The default phase starts after the web server, and stops before it.
 */
final class AutoRegistration implements AutoServiceRegistration, SmartLifecycle {
  private final RollcallServiceRegistry registry;
  private final RollcallRegistration registration;
  private final boolean enabled;
  private volatile boolean running;

  AutoRegistration(
      RollcallServiceRegistry registry, RollcallRegistration registration, boolean enabled) {
    this.registry = registry;
    this.registration = registration;
    this.enabled = enabled;
  }

  @Override
  public void start() {
    if (enabled && registration.getPort() != 0) {
      registry.register(registration);
      running = true;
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
}
