package io.rollcall.spring;

import io.rollcall.Query;
import io.rollcall.RollcallClient;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The properties {@code rollcall.*}. Most are options of {@link RollcallClient.Builder}, and null
 * if unset.
 *
 * @param enabled false disables the starter, for example in tests
 * @param register false leaves the application unregistered
 * @param instance what the application registers
 * @param services narrows the instances to call, by service name
 */
@ConfigurationProperties(prefix = "rollcall", ignoreUnknownFields = false)
public record RollcallProperties(
    @DefaultValue("true") boolean enabled,
    @DefaultValue("true") boolean register,
    List<String> servers,
    List<String> preferredServers,
    String namespace,
    String zone,
    String service,
    String id,
    String cache,
    String ca,
    String certificate,
    String key,
    String token,
    String tokenFile,
    Duration timeout,
    @DefaultValue OwnInstance instance,
    @DefaultValue Map<String, Selection> services) {

  /** The options of {@link Instance}. Address and port default to those of the web server. */
  public record OwnInstance(
      String address,
      Integer port,
      String protocol,
      @DefaultValue("") String version,
      @DefaultValue("100") int weight,
      @DefaultValue List<String> tags,
      @DefaultValue Map<String, String> metadata,
      String healthPath,
      @DefaultValue("10s") Duration ttl) {}

  /** The options of {@link Query}. */
  public record Selection(
      String namespace,
      @DefaultValue List<String> tags,
      @DefaultValue("") String versions,
      @DefaultValue("") String endpoint) {}

  /** Leaves out the credentials. */
  @Override
  public String toString() {
    return "RollcallProperties[servers=" + servers + ", namespace=" + namespace + "]";
  }

  /** Returns an empty name if the application has none. */
  String serviceName(Binder binder) {
    return service != null
        ? service
        : binder.bind("spring.application.name", String.class).orElse("").toLowerCase(Locale.ROOT);
  }

  /** The options that decide which cluster and data a client uses. */
  List<Object> connection() {
    return Arrays.asList(
        servers,
        preferredServers,
        namespace,
        zone,
        cache,
        ca,
        certificate,
        key,
        token,
        tokenFile,
        timeout);
  }

  RollcallClient newClient(String serviceName) {
    var builder = RollcallClient.builder().serviceName(serviceName);
    ifSet(servers, list -> builder.servers(list.toArray(String[]::new)));
    ifSet(preferredServers, list -> builder.preferredServers(list.toArray(String[]::new)));
    ifSet(namespace, builder::namespace);
    ifSet(zone, builder::zone);
    ifSet(id, builder::id);
    ifSet(cache, path -> builder.cacheDirectory(Path.of(path)));
    ifSet(ca, builder::ca);
    ifSet(certificate, builder::certificate);
    ifSet(key, builder::key);
    ifSet(token, builder::token);
    ifSet(tokenFile, path -> builder.tokenFile(Path.of(path)));
    ifSet(timeout, builder::timeout);
    return builder.build();
  }

  Query queryOf(String serviceId) {
    // Eureka's users write names in upper case.
    String name = serviceId.toLowerCase(Locale.ROOT);
    Selection selection = services.get(name);
    if (selection == null) {
      return Query.of(name);
    }
    return Query.of(selection.namespace == null ? name : selection.namespace + "/" + name)
        .tags(selection.tags.toArray(String[]::new))
        .versions(selection.versions)
        .endpoint(selection.endpoint);
  }

  private static <T> void ifSet(T value, Consumer<T> setter) {
    if (value != null) {
      setter.accept(value);
    }
  }
}
