package io.rollcall.spring;

import java.util.List;
import java.util.stream.Stream;

/** One entry of {@code spring.config.import}, whose prefixes are loaded together or not at all. */
final class SettingsLocation {
  final RollcallProperties properties;
  final String serviceName;
  final boolean optional;
  final List<SettingsResource> resources;

  /** No member responded for an optional import. */
  boolean skipped;

  SettingsLocation(
      Stream<String> prefixes,
      RollcallProperties properties,
      String serviceName,
      boolean optional) {
    this.properties = properties;
    this.serviceName = serviceName;
    this.optional = optional;
    resources =
        prefixes
            .map(prefix -> new SettingsResource(prefix.endsWith("/") ? prefix : prefix + "/", this))
            .distinct()
            .toList();
  }
}
