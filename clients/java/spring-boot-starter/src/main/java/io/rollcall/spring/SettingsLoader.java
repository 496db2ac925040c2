package io.rollcall.spring;

import io.rollcall.RollcallException;
import java.util.List;
import java.util.Map;
import org.springframework.boot.context.config.ConfigData;
import org.springframework.boot.context.config.ConfigDataLoader;
import org.springframework.boot.context.config.ConfigDataLoaderContext;
import org.springframework.boot.context.config.ConfigDataResourceNotFoundException;

/** Loads the settings of one prefix as a property source. */
final class SettingsLoader implements ConfigDataLoader<SettingsResource> {
  @Override
  public ConfigData load(ConfigDataLoaderContext context, SettingsResource resource) {
    if (!resource.properties.enabled()) {
      return ConfigData.EMPTY;
    }
    SettingsImports imports = context.getBootstrapContext().getOrElse(SettingsImports.class, null);
    try {
      var values = imports == null ? readOnce(resource) : imports.follow(resource);
      return new ConfigData(
          List.of(resource.toSource(values)),
          ConfigData.Option.IGNORE_IMPORTS,
          ConfigData.Option.IGNORE_PROFILES,
          ConfigData.Option.PROFILE_SPECIFIC);
    } catch (RollcallException e) {
      throw resource.optional && e.isRetryable()
          ? new ConfigDataResourceNotFoundException(resource, e)
          : e;
    }
  }

  /** Without a SpringApplication, as in some test contexts, nothing would close a client. */
  private static Map<String, String> readOnce(SettingsResource resource) {
    try (var client = resource.properties.newClient(resource.serviceName)) {
      return client.settings(resource.prefix).get();
    }
  }
}
