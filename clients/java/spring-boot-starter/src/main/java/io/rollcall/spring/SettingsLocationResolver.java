package io.rollcall.spring;

import java.util.List;
import java.util.stream.Stream;
import org.springframework.boot.context.config.ConfigDataLocation;
import org.springframework.boot.context.config.ConfigDataLocationResolver;
import org.springframework.boot.context.config.ConfigDataLocationResolverContext;
import org.springframework.boot.context.config.Profiles;

/** Resolves {@code rollcall:PREFIX;PREFIX}, or plain {@code rollcall:} to the default prefixes. */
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
    Stream<String> prefixes;
    if (!given.isEmpty()) {
      prefixes = Stream.of(given.split(";"));
    } else if (properties.consulPrefixes()) {
      String name =
          context.getBinder().bind("spring.application.name", String.class).orElse(service);
      prefixes = defaultPrefixes(name, profiles.getAccepted());
    } else {
      prefixes = defaultPrefixes(service, profiles.getActive());
    }
    return new SettingsLocation(prefixes, properties, service, location.isOptional()).resources;
  }

  /** Later prefixes take precedence. */
  private static Stream<String> defaultPrefixes(String service, List<String> profiles) {
    return Stream.of("application", service)
        .filter(name -> !name.isEmpty())
        .flatMap(
            name ->
                Stream.concat(
                    Stream.of(name), profiles.stream().map(profile -> name + "," + profile)))
        .map(name -> "config/" + name);
  }
}
