package io.rollcall.spring;

import io.rollcall.RollcallClient;
import io.rollcall.RollcallException;
import io.rollcall.Settings;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.boot.bootstrap.BootstrapRegistry;
import org.springframework.boot.bootstrap.BootstrapRegistryInitializer;

/**
 * Carries the client and the imported settings from the bootstrap phase into the application
 * context.
 */
final class SettingsImports {
  private final Map<SettingsResource, Settings<Map<String, String>>> followed =
      new ConcurrentHashMap<>();
  private final Map<SettingsResource, Map<String, String>> accepted = new ConcurrentHashMap<>();
  private RollcallClient client;
  private boolean shared;
  private RollcallProperties properties;

  Map<String, String> follow(SettingsResource resource) {
    if (client == null) {
      properties = resource.properties;
      client = properties.newClient(resource.serviceName);
    }
    try {
      var settings = followed.computeIfAbsent(resource, key -> client.settings(key.prefix));
      // A manual refresh loads again, and must not bring back values that a bean has rejected.
      return accepted.computeIfAbsent(resource, key -> settings.get());
    } catch (RollcallException e) {
      if (!resource.optional || !e.isRetryable()) {
        closeUnlessShared();
      }
      throw e;
    }
  }

  Map<SettingsResource, Settings<Map<String, String>>> followed() {
    return followed;
  }

  void accept(SettingsResource resource, Map<String, String> values) {
    accepted.put(resource, values);
  }

  /**
   * Fails rather than let the application use another cluster or namespace than it has configured.
   */
  RollcallClient sharedClient(RollcallProperties current) {
    if (!properties.connection().equals(current.connection())
        || properties.id() == null && current.id() != null) {
      client.close();
      throw new IllegalStateException(
          "rollcall.* changed after spring.config.import had connected; set these properties in the file with the import, or in the environment");
    }
    shared = true;
    return client;
  }

  void closeUnlessShared() {
    if (!shared) {
      client.close();
    }
  }

  static final class Initializer implements BootstrapRegistryInitializer {
    @Override
    public void initialize(BootstrapRegistry registry) {
      var imports = new SettingsImports();
      registry.register(SettingsImports.class, BootstrapRegistry.InstanceSupplier.of(imports));
      registry.addCloseListener(
          event -> {
            if (imports.client != null) {
              event
                  .getApplicationContext()
                  .getBeanFactory()
                  .registerSingleton("rollcallSettingsImports", imports);
            }
          });
    }
  }
}
