package io.rollcall.spring;

import io.rollcall.RollcallClient;
import io.rollcall.RollcallException;
import io.rollcall.Settings;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;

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

  boolean isUsed() {
    return client != null;
  }

  Map<String, String> follow(SettingsResource resource) {
    SettingsLocation location = resource.location;
    if (client == null) {
      properties = location.properties;
      client = properties.newClient(location.serviceName);
    }
    try {
      followAll(location);
      // A manual refresh loads again, and must not bring back values that a bean has rejected.
      return accepted.computeIfAbsent(resource, key -> followed.get(key).get());
    } catch (RollcallException e) {
      if (!location.optional || !e.isRetryable()) {
        closeUnlessShared();
      }
      throw e;
    }
  }

  /** Reads the prefixes concurrently, so that they share one timeout. */
  private void followAll(SettingsLocation location) {
    Map<SettingsResource, CompletableFuture<Settings<Map<String, String>>>> reads = new HashMap<>();
    for (SettingsResource resource : location.resources) {
      if (!followed.containsKey(resource)) {
        reads.put(
            resource,
            CompletableFuture.supplyAsync(
                () -> client.settings(resource.prefix),
                task -> new Thread(task, "rollcall-import").start()));
      }
    }
    try {
      reads.values().forEach(CompletableFuture::join);
    } catch (CompletionException e) {
      reads.values().forEach(read -> read.thenAccept(Settings::close));
      throw e.getCause() instanceof RollcallException cause ? cause : e;
    }
    reads.forEach((resource, read) -> followed.put(resource, read.join()));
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

  /** Beans that depend on the shared client may still need it. Spring closes it after them. */
  void close() {
    followed.values().forEach(Settings::close);
    closeUnlessShared();
  }

  private void closeUnlessShared() {
    if (isUsed() && !shared) {
      client.close();
    }
  }
}
