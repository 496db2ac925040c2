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
import org.springframework.boot.context.properties.bind.ConstructorBinding;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The properties {@code rollcall.*}. Most are options of {@link RollcallClient.Builder}, and null
 * if unset.
 *
 * @param enabled false disables the starter, for example in tests
 * @param register false leaves the application unregistered
 * @param servers the members, as host:port
 * @param preferredServers the members to use while they work, such as nearby read replicas
 * @param namespace the namespace of instances, calls and settings
 * @param zone the zone of this instance, which its calls prefer
 * @param service the service name, in place of spring.application.name
 * @param id the id of the instance, also for gradual releases of settings
 * @param cache a directory that saves instances and settings for a start during an outage
 * @param ca the certificate authority of the members, as a path or PEM text
 * @param certificate the client certificate, as a path or PEM text
 * @param key the key of the certificate, as a path or PEM text
 * @param token the token to send to the members
 * @param tokenFile a file with the token, which may be renewed
 * @param timeout the longest wait for the members
 * @param instance what the application registers
 * @param services narrows the instances to call, by service name
 * @param consulPrefixes true imports with the prefixes and precedence of Spring Cloud Consul
 * @param passOverSlow false gives an instance its full share even if it is much slower than the
 *     others
 * @param identity the file with the certificate for calls to services that have a rule
 * @param identityKey the file with its key; by default the same file
 * @param identityRoots the file with the roots that verify those services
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
    @DefaultValue Map<String, Selection> services,
    @DefaultValue("false") boolean consulPrefixes,
    Boolean passOverSlow,
    String identity,
    String identityKey,
    String identityRoots) {

  @ConstructorBinding
  public RollcallProperties {}

  /** Leaves the later properties at their defaults. */
  public RollcallProperties(
      boolean enabled,
      boolean register,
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
      OwnInstance instance,
      Map<String, Selection> services) {
    this(
        enabled,
        register,
        servers,
        preferredServers,
        namespace,
        zone,
        service,
        id,
        cache,
        ca,
        certificate,
        key,
        token,
        tokenFile,
        timeout,
        instance,
        services,
        false,
        null,
        null,
        null,
        null);
  }

  /**
   * What the application registers.
   *
   * @param address the address to call; by default server.address, or the one that the member sees
   * @param port the port to call; by default that of the web server
   * @param protocol the protocol; by default that of the web server
   * @param version the version, to which routes refer
   * @param weight the weight relative to other instances
   * @param tags tags that callers can select
   * @param metadata metadata that callers can select and read
   * @param healthPath a path for the members to check, such as /actuator/health
   * @param ttl how long the instance stays registered after a crash
   * @param healthPort the port to check; by default the one that serves the health path
   * @param readiness false lets the instance get calls regardless of Spring's readiness state
   */
  public record OwnInstance(
      String address,
      Integer port,
      String protocol,
      @DefaultValue("") String version,
      @DefaultValue("100") int weight,
      @DefaultValue List<String> tags,
      @DefaultValue Map<String, String> metadata,
      String healthPath,
      @DefaultValue("10s") Duration ttl,
      Integer healthPort,
      @DefaultValue("true") boolean readiness) {
    @ConstructorBinding
    public OwnInstance {
      if (healthPort != null && healthPath == null) {
        throw new IllegalArgumentException(
            "rollcall.instance.health-port needs a path; set rollcall.instance.health-path");
      }
    }

    /** Uses the default health port, and follows readiness. */
    public OwnInstance(
        String address,
        Integer port,
        String protocol,
        String version,
        int weight,
        List<String> tags,
        Map<String, String> metadata,
        String healthPath,
        Duration ttl) {
      this(address, port, protocol, version, weight, tags, metadata, healthPath, ttl, null, true);
    }
  }

  /** The options of {@link Query}. */
  public record Selection(
      String namespace,
      @DefaultValue List<String> tags,
      @DefaultValue("") String versions,
      @DefaultValue("") String endpoint,
      @DefaultValue Map<String, String> metadata) {
    @ConstructorBinding
    public Selection {}

    /** Selects any metadata. */
    public Selection(String namespace, List<String> tags, String versions, String endpoint) {
      this(namespace, tags, versions, endpoint, Map.of());
    }
  }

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

  /** The options that a client cannot change once it exists. */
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
        timeout,
        passOverSlow,
        identity,
        identityKey,
        identityRoots);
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
    ifSet(passOverSlow, builder::passOverSlow);
    ifSet(identity, path -> builder.identity(Path.of(path)));
    ifSet(identityKey, path -> builder.identityKey(Path.of(path)));
    ifSet(identityRoots, path -> builder.identityRoots(Path.of(path)));
    return builder.build();
  }

  Query queryOf(String serviceId) {
    // Eureka's users write names in upper case.
    String name = serviceId.toLowerCase(Locale.ROOT);
    Selection selection = services.get(name);
    if (selection == null) {
      return Query.of(name);
    }
    Query query =
        Query.of(selection.namespace == null ? name : selection.namespace + "/" + name)
            .tags(selection.tags.toArray(String[]::new))
            .versions(selection.versions)
            .endpoint(selection.endpoint);
    for (var pair : selection.metadata.entrySet()) {
      query = query.metadata(pair.getKey(), pair.getValue());
    }
    return query;
  }

  private static <T> void ifSet(T value, Consumer<T> setter) {
    if (value != null) {
      setter.accept(value);
    }
  }
}
