package io.rollcall.spring;

import io.rollcall.Registration;
import io.rollcall.RollcallClient;
import io.rollcall.RollcallException;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import org.springframework.cloud.client.serviceregistry.ServiceRegistry;

/** Registers instances with Rollcall. */
public final class RollcallServiceRegistry implements ServiceRegistry<RollcallRegistration> {
  private static final long CONFIRMATION_MS = 3_000;

  private final RollcallClient client;
  private final Set<RollcallRegistration> registrations = ConcurrentHashMap.newKeySet();

  RollcallServiceRegistry(RollcallClient client) {
    this.client = client;
  }

  /**
   * Throws if the members reject the instance. During an outage, it continues in the background.
   */
  @Override
  public void register(RollcallRegistration registration) {
    registrations.add(registration);
    try {
      registration
          .open(client)
          .registered()
          .completeOnTimeout(null, CONFIRMATION_MS, TimeUnit.MILLISECONDS)
          .join();
    } catch (CompletionException e) {
      deregister(registration);
      throw e.getCause() instanceof RollcallException cause ? cause : e;
    }
  }

  /** Drains the instance first, so that no call fails. */
  @Override
  public void deregister(RollcallRegistration registration) {
    registrations.remove(registration);
    registration.retire();
  }

  @Override
  public void close() {
    registrations.forEach(this::deregister);
  }

  @Override
  public void setStatus(RollcallRegistration registration, String status) {
    switch (status.toUpperCase(Locale.ROOT)) {
      case "UP" -> registration.setUp(true);
      case "DOWN", "OUT_OF_SERVICE" -> registration.setUp(false);
      default ->
          throw new IllegalArgumentException(
              "Unknown status " + status + "; use UP or OUT_OF_SERVICE");
    }
  }

  @Override
  @SuppressWarnings("unchecked") // The interface lets the caller choose the type.
  public <T> T getStatus(RollcallRegistration registration) {
    String status = registration.isUp() ? "UP" : "OUT_OF_SERVICE";
    return (T)
        (registration.active().filter(Registration::isRegistered).isPresent() ? status : "UNKNOWN");
  }
}
