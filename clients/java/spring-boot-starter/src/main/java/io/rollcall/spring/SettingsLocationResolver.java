package io.rollcall.spring;

import java.util.List;
import java.util.stream.Stream;
import org.springframework.boot.context.config.ConfigDataLocation;
import org.springframework.boot.context.config.ConfigDataLocationResolver;
import org.springframework.boot.context.config.ConfigDataLocationResolverContext;
import org.springframework.boot.context.config.Profiles;

/**
 * Resolves {@code rollcall:PREFIX;PREFIX}. Plain {@code rollcall:} has the prefixes of Spring Cloud
 * Consul.
 */
final class SettingsLocationResolver implements ConfigDataLocationResolver<SettingsResource> {
  @Override
  public boolean isResolvable(
      ConfigDataLocationResolverContext context, ConfigDataLocation location) {
    return location.hasPrefix(SettingsResource.SCHEME);
  }

  @Override
  public List<SettingsResource> resolve(
      ConfigDataLocationResolverContext context, ConfigDataLocation location) {
    return List.of();
  }

  @Override
  public List<SettingsResource> resolveProfileSpecific(
      ConfigDataLocationResolverContext context, ConfigDataLocation location, Profiles profiles) {
    var properties = context.getBinder().bindOrCreate("rollcall", RollcallProperties.class);
    String service = properties.serviceName(context.getBinder());
    String given = location.getNonPrefixedValue(SettingsResource.SCHEME);
    Stream<String> prefixes =
        given.isEmpty() ? defaultPrefixes(service, profiles) : Stream.of(given.split(";"));
    return prefixes
        .map(
            prefix ->
                new SettingsResource(
                    prefix.endsWith("/") ? prefix : prefix + "/",
                    properties,
                    service,
                    location.isOptional()))
        .distinct()
        .toList();
  }

  /** Later prefixes take precedence. */
  private static Stream<String> defaultPrefixes(String service, Profiles profiles) {
    return Stream.of("application", service)
        .filter(name -> !name.isEmpty())
        .flatMap(
            name ->
                Stream.concat(
                    Stream.of(name),
                    profiles.getActive().stream().map(profile -> name + "," + profile)))
        .map(name -> "config/" + name);
  }
}
