package io.rollcall.spring;

import io.rollcall.RollcallException;
import java.util.List;
import java.util.Map;
import org.springframework.boot.context.config.ConfigData;
import org.springframework.boot.context.config.ConfigDataLoader;
import org.springframework.boot.context.config.ConfigDataLoaderContext;
import org.springframework.boot.context.config.ConfigDataResourceNotFoundException;
import org.springframework.boot.logging.DeferredLogFactory;
import org.springframework.context.aot.AbstractAotProcessor;

/** Loads the settings of one prefix as a property source. */
final class SettingsLoader implements ConfigDataLoader<SettingsResource> {
  private final DeferredLogFactory logs;

  SettingsLoader(DeferredLogFactory logs) {
    this.logs = logs;
  }

  @Override
  public ConfigData load(ConfigDataLoaderContext context, SettingsResource resource) {
    SettingsLocation location = resource.location;
    // An ahead-of-time build must need no member, and must not freeze its settings.
    if (!location.properties.enabled() || Boolean.getBoolean(AbstractAotProcessor.AOT_PROCESSING)) {
      return ConfigData.EMPTY;
    }
    if (location.skipped) {
      throw new ConfigDataResourceNotFoundException(resource);
    }
    SettingsImports imports = BootstrapAccess.imports(context);
    try {
      var values = imports == null ? readOnce(resource) : imports.follow(resource);
      var options =
          ConfigData.Options.of(
              ConfigData.Option.IGNORE_IMPORTS, ConfigData.Option.IGNORE_PROFILES);
      return new ConfigData(
          List.of(resource.toSource(values)),
          source ->
              resource.isProfileSpecific()
                  ? options.with(ConfigData.Option.PROFILE_SPECIFIC)
                  : options);
    } catch (RollcallException e) {
      if (!location.optional || !e.isRetryable()) {
        throw e;
      }
      location.skipped = true;
      logs.getLog(SettingsLoader.class)
          .warn("skipping " + location.resources + " until a restart: " + e.getMessage());
      throw new ConfigDataResourceNotFoundException(resource, e);
    }
  }

  /** Without a SpringApplication, as in some test contexts, nothing would close a client. */
  private static Map<String, String> readOnce(SettingsResource resource) {
    try (var client = resource.location.properties.newClient(resource.location.serviceName)) {
      return client.settings(resource.prefix).get();
    }
  }
}
