package io.rollcall.spring;

import java.util.Map;
import java.util.TreeMap;
import org.springframework.boot.context.config.ConfigDataResource;
import org.springframework.core.env.MapPropertySource;

/** One prefix of settings to import. */
final class SettingsResource extends ConfigDataResource {
  static final String SCHEME = "rollcall:";

  final String prefix;
  final RollcallProperties properties;
  final String serviceName;
  final boolean optional;

  SettingsResource(
      String prefix, RollcallProperties properties, String serviceName, boolean optional) {
    super(optional);
    this.prefix = prefix;
    this.properties = properties;
    this.serviceName = serviceName;
    this.optional = optional;
  }

  /** The key {@code db/url} becomes the property {@code db.url}. */
  MapPropertySource toSource(Map<String, String> values) {
    Map<String, Object> converted = new TreeMap<>();
    values.forEach((key, value) -> converted.put(key.replace('/', '.'), value));
    return new MapPropertySource(toString(), converted);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof SettingsResource resource && prefix.equals(resource.prefix);
  }

  @Override
  public int hashCode() {
    return prefix.hashCode();
  }

  @Override
  public String toString() {
    return SCHEME + prefix;
  }
}
