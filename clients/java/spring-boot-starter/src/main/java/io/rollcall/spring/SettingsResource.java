package io.rollcall.spring;

import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.springframework.boot.context.config.ConfigDataResource;
import org.springframework.core.env.MapPropertySource;

/** One prefix of settings to import. */
final class SettingsResource extends ConfigDataResource {
  static final String SCHEME = "rollcall:";
  private static final Pattern SEPARATOR = Pattern.compile("/(?![^\\[]*])");

  final String prefix;
  final SettingsLocation location;

  SettingsResource(String prefix, SettingsLocation location) {
    super(location.optional);
    this.prefix = prefix;
    this.location = location;
  }

  /** Spring ranks such a source above the application's own profile files. */
  boolean isProfileSpecific() {
    return !location.properties.consulPrefixes() || prefix.contains(",");
  }

  /** The key {@code db/url} becomes the property {@code db.url}. Slashes in brackets stay. */
  MapPropertySource toSource(Map<String, String> values) {
    Map<String, Object> converted = new TreeMap<>();
    values.forEach((key, value) -> converted.put(SEPARATOR.matcher(key).replaceAll("."), value));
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
