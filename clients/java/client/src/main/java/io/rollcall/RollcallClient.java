package io.rollcall;

import com.google.protobuf.ByteString;
import io.grpc.ChannelCredentials;
import io.grpc.Grpc;
import io.grpc.ManagedChannelBuilder;
import io.grpc.NameResolverProvider;
import io.grpc.Status;
import io.rollcall.v1.ConfigGrpc;
import io.rollcall.v1.DeleteConfigRequest;
import io.rollcall.v1.PutConfigRequest;
import java.net.http.HttpClient;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Registers instances, calls services, follows settings and takes locks. A program needs one
 * client, which is thread-safe and connects on first use. Methods throw {@link RollcallException};
 * an interrupted wait has the reason {@code CANCELLED}, and leaves the thread's interrupt flag set.
 */
public final class RollcallClient implements AutoCloseable {
  /** A member accepts 128 streams on a connection, and short calls need some of them. */
  static final int MAX_STREAMS = 100;

  private final Context context;
  private final CallReporter reporter;
  private final Resolvers resolvers;
  private final Set<Session> sessions = ConcurrentHashMap.newKeySet();
  private final Set<Settings<?>> watches = ConcurrentHashMap.newKeySet();
  private final Semaphore streams = new Semaphore(MAX_STREAMS);
  private final OpenCalls calls = new OpenCalls();
  private final Object closing = new Object();
  private boolean closed;
  private HttpClient http;

  private RollcallClient(Context context, String serviceName) {
    this.context = context;
    reporter = new CallReporter(context, serviceName);
    resolvers = new Resolvers(context, reporter);
    reporter.reportOnceUsed();
  }

  /** Returns a client that the {@code ROLLCALL_*} environment variables configure. */
  public static RollcallClient create() {
    return builder().build();
  }

  /** Returns a builder whose defaults are the {@code ROLLCALL_*} environment variables. */
  public static Builder builder() {
    return new Builder(System.getenv());
  }

  /** Registers an instance, whose port must already listen, and waits for the confirmation. */
  public Registration register(Instance instance) {
    Session session = open(instance);
    session.limitFirstWait();
    try {
      Loop.await(session.registered);
    } catch (RollcallException e) {
      session.retire();
      throw e;
    }
    return new Registration(session);
  }

  /**
   * Registers an instance as soon as a member responds, so that a program can start during an
   * outage.
   */
  public Registration registerInBackground(Instance instance) {
    return new Registration(open(instance));
  }

  /**
   * Returns a shared client for {@code http://SERVICE/PATH}, with HTTP/1.1 and a connect timeout of
   * 1 s.
   */
  public synchronized HttpClient httpClient() {
    if (http == null) {
      HttpClient delegate = ServiceHttpClient.defaultDelegate(context.loop()::offload);
      // Its close() would wait for bodies that the program has not read.
      calls.whenDrained(delegate::shutdown);
      http = httpClient(delegate, Query::of);
    }
    return http;
  }

  /** Like {@link #httpClient()}, with its connections, for other namespaces, tags or versions. */
  public HttpClient httpClient(Function<String, Query> queryOfHost) {
    return httpClient(queryOfHost, HttpOptions.defaults());
  }

  /** Like {@link #httpClient(Function)}, with other names for TLS and {@code Host}. */
  public HttpClient httpClient(Function<String, Query> queryOfHost, HttpOptions options) {
    return httpClient(((WrappingClient) httpClient()).delegate, queryOfHost, options);
  }

  /**
   * Returns a client for {@code http://SERVICE/PATH}.
   *
   * @param delegate sends the requests; give it a connect timeout, so that calls leave a dead
   *     machine, and HTTP/1.1 unless all instances handle an upgrade to HTTP/2
   * @param queryOfHost such as {@code Query::of}; its results are cached
   */
  public HttpClient httpClient(HttpClient delegate, Function<String, Query> queryOfHost) {
    return httpClient(delegate, queryOfHost, HttpOptions.defaults());
  }

  /** Like {@link #httpClient(HttpClient, Function)}, with other names for TLS and {@code Host}. */
  public HttpClient httpClient(
      HttpClient delegate, Function<String, Query> queryOfHost, HttpOptions options) {
    return new ServiceHttpClient(delegate, resolvers, calls, queryOfHost, options);
  }

  /** Returns the builder of a gRPC channel to {@code rollcall://[NAMESPACE]/SERVICE[?tag=TAG]}. */
  @SuppressWarnings("deprecation") // Older versions of gRPC lack the replacement.
  public ManagedChannelBuilder<?> channelBuilder(String target, ChannelCredentials credentials) {
    return Grpc.newChannelBuilder(target, channelCredentials(credentials))
        .nameResolverFactory(new GrpcResolverProvider(resolvers, context.loop(), false))
        .intercept(new GrpcParentSpan(resolvers))
        .defaultLoadBalancingPolicy(GrpcResolverProvider.NAME);
  }

  /**
   * Returns a provider for gRPC's default registry, for channels that a framework builds. Unlike
   * {@link #channelBuilder}, it replaces their default service config.
   */
  public NameResolverProvider nameResolverProvider() {
    return new GrpcResolverProvider(resolvers, context.loop(), true);
  }

  /**
   * Adds the program's identity to insecure or TLS credentials, for a channel that a framework
   * builds. Services with a rule for their callers need it; {@link #channelBuilder} adds it itself.
   */
  public ChannelCredentials channelCredentials(ChannelCredentials credentials) {
    return context.identity().isSet() ? GrpcTls.extend(credentials) : credentials;
  }

  /**
   * Makes the spans of calls with this tracer instead of OpenTelemetry's global SDK. In a trace of
   * the Java agent, the agent makes them.
   */
  public void traceWith(CallTracer tracer) {
    resolvers.traceWith(Objects.requireNonNull(tracer, "tracer"));
  }

  /** Picks an instance of {@code SERVICE} or {@code NAMESPACE/SERVICE}. */
  public Pick pick(String service) {
    return pick(Query.of(service));
  }

  /** Picks an instance for one call. Only the first use of a query waits for a member. */
  public Pick pick(Query query) {
    return Loop.await(pickAsync(query));
  }

  /** Like {@link #pick(Query)}, but never blocks. */
  public CompletableFuture<Pick> pickAsync(Query query) {
    return resolvers.pick(query);
  }

  /** Lists the callable instances, with standby ones. To obey routes and zones, pick instead. */
  public List<Destination> destinations(Query query) {
    Resolver resolver = resolvers.get(query);
    Loop.await(resolver.ready());
    return resolver.destinations();
  }

  /** Like {@link Pick#tls}, for calls to {@link #destinations}. */
  public Optional<CallTls> tls(Query query) {
    Resolver resolver = resolvers.get(query);
    Loop.await(resolver.ready());
    return Optional.ofNullable(resolver.tls());
  }

  /** Like {@link #tls}, by the rule that is already known. It neither waits nor follows. */
  public Optional<CallTls> heldTls(Query query) {
    var service = query.serviceIn(context);
    return Optional.ofNullable(resolvers.tls(service, context.rules().of(service)));
  }

  /**
   * Passes the {@link #destinations} to the listener once they are known, and after each change. It
   * does not wait for a member. The listener runs on a thread of the client.
   */
  public Watch watch(Query query, Consumer<? super List<Destination>> listener) {
    return new Watch(context.loop(), listener).start(resolvers, query);
  }

  /** Lists the services of the client's namespace. It needs a member, but no leader. */
  public List<String> services() {
    return ServiceNames.list(context);
  }

  /** Waits for the settings under a prefix, and follows them. Keys are without the prefix. */
  public Settings<Map<String, String>> settings(String prefix) {
    return settings(prefix, Function.identity());
  }

  /**
   * Like {@link #settings(String)}. If the parser throws at a later change, the last value stays.
   */
  public <T> Settings<T> settings(String prefix, Function<Map<String, String>, T> parser) {
    Objects.requireNonNull(prefix, "prefix");
    Objects.requireNonNull(parser, "parser");
    reserveStream();
    var settings = new Settings<>(context, prefix, parser);
    track(watches, settings, settings.closed());
    return settings.start();
  }

  /** Creates or changes a setting, and returns its version. A secret stays secret. */
  public long putSetting(String key, String value) {
    var request =
        PutConfigRequest.newBuilder()
            .setNamespace(context.namespace())
            .setKey(key)
            .setValue(ByteString.copyFromUtf8(value))
            .setRequestId(UUID.randomUUID().toString());
    var call = new RepeatedCall<>(context, ConfigGrpc.getPutMethod(), request::build);
    return Loop.await(call.write("write " + key, context.timeoutMs())).getVersion();
  }

  /** Deletes a setting, and returns whether it existed. */
  public boolean deleteSetting(String key) {
    var request =
        DeleteConfigRequest.newBuilder()
            .setNamespace(context.namespace())
            .setKey(key)
            .setRequestId(UUID.randomUUID().toString());
    var call = new RepeatedCall<>(context, ConfigGrpc.getDeleteMethod(), request::build);
    return Loop.await(call.write("delete " + key, context.timeoutMs())).getExisted();
  }

  /** Takes a lock with a time to live of 15 s. */
  public FencedLock lock(String name, Duration wait) {
    return lock(name, wait, Duration.ofSeconds(15));
  }

  /**
   * Takes a lock.
   *
   * @param wait how long to queue behind other holders, up to 7 days; then it fails with {@code
   *     LOCKED}
   * @param ttl how long the lock outlives a crash, from 1 s to 24 h
   */
  public FencedLock lock(String name, Duration wait, Duration ttl) {
    if (name == null || !name.matches("[!-~]{1,512}")) {
      throw RollcallException.invalid("name", "use 1 to 512 ASCII characters without spaces");
    }
    reserveStream();
    try {
      return FencedLock.acquire(
          context, name, Checks.millis("wait", wait, 0, 604_800_000), Checks.ttl(ttl));
    } finally {
      streams.release();
    }
  }

  /** Retires all instances, signals the loss of all locks, and ends the client's threads. */
  @Override
  public void close() {
    // Calls must continue during the drain, so this does not hold the client's monitor.
    synchronized (closing) {
      synchronized (this) {
        if (closed) {
          return;
        }
        closed = true;
      }
      List<Session> open = List.copyOf(sessions);
      open.forEach(Session::retire);
      open.forEach(session -> new Registration(session).close());
      watches.forEach(Settings::close);
      resolvers.close();
      reporter.reportLast();
      context.identity().retire();
      CompletableFuture.runAsync(context.members()::close, context.loop()).join();
      context.cache().flush();
      context.loop().close();
      calls.close();
    }
  }

  private synchronized Session open(Instance instance) {
    reporter.registered(instance.service());
    reserveStream();
    var session = new Session(context, instance);
    track(sessions, session, session.ended);
    context.loop().execute(session::start);
    return session;
  }

  private synchronized void reserveStream() {
    if (closed) {
      throw RollcallException.closed();
    }
    if (!streams.tryAcquire()) {
      throw new RollcallException(
          Status.Code.RESOURCE_EXHAUSTED,
          "TOO_MANY",
          MAX_STREAMS + " registrations, settings and lock requests are open; close some");
    }
  }

  private <T> void track(Set<T> open, T stream, CompletableFuture<?> ended) {
    open.add(stream);
    ended.whenComplete(
        (value, error) -> {
          open.remove(stream);
          streams.release();
        });
  }

  /** The options of a client. Each replaces an environment variable; an empty string unsets it. */
  public static final class Builder {
    private static final String LOCAL_SERVERS =
        "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420,127.0.0.1:7430";

    private final Map<String, String> environment;
    private final Map<String, String> options = new HashMap<>();
    private long timeoutMs = 10_000;

    Builder(Map<String, String> environment) {
      this.environment = environment;
      // Under `rollcall watch`, which sets the revision, the variable names the watched service.
      if (option("REVISION").isPresent()) {
        set("SERVICE", "");
      }
    }

    /** Sets the members, as host:port. Default: ROLLCALL_SERVER, or the local ports. */
    public Builder servers(String... addresses) {
      String list = String.join(",", addresses);
      Checks.addresses("servers", list);
      options.putIfAbsent("PREFERRED_SERVER", "");
      return set("SERVER", list);
    }

    /**
     * Sets the members to use while they work. Default, without {@link #servers}:
     * ROLLCALL_PREFERRED_SERVER.
     */
    public Builder preferredServers(String... addresses) {
      return set("PREFERRED_SERVER", String.join(",", addresses));
    }

    /** Sets the namespace. Default: ROLLCALL_NAMESPACE, or {@code default}. */
    public Builder namespace(String namespace) {
      return set("NAMESPACE", namespace);
    }

    /** Sets the zone of own instances, which calls prefer. Default: ROLLCALL_ZONE. */
    public Builder zone(String zone) {
      return set("ZONE", zone);
    }

    /** Sets the name on the map. Default: ROLLCALL_SERVICE, or the first registered service. */
    public Builder serviceName(String name) {
      return set("SERVICE", name);
    }

    /** Sets the id for own instances and for gradual releases of settings. Default: ROLLCALL_ID. */
    public Builder id(String id) {
      return set("ID", id);
    }

    /**
     * Sets where to save instances and settings for a start during an outage. Default:
     * ROLLCALL_CACHE.
     */
    public Builder cacheDirectory(Path directory) {
      return set("CACHE", directory.toString());
    }

    /** Enables TLS with this certificate authority, as a path or PEM text. Default: ROLLCALL_CA. */
    public Builder ca(String ca) {
      return set("CA", ca);
    }

    /** Sets the client certificate, as a path or PEM text. Default: ROLLCALL_CERTIFICATE. */
    public Builder certificate(String certificate) {
      return set("CERTIFICATE", certificate);
    }

    /** Sets the certificate's key, as a path or PEM text. Default: ROLLCALL_KEY. */
    public Builder key(String key) {
      return set("KEY", key);
    }

    /** Sets the token, in place of a token file. Default: ROLLCALL_TOKEN. */
    public Builder token(String token) {
      return set("TOKEN", token).set("TOKEN_FILE", "");
    }

    /** Sets a file with the token, which may be renewed. Default: ROLLCALL_TOKEN_FILE. */
    public Builder tokenFile(Path file) {
      return set("TOKEN_FILE", file.toString());
    }

    /** Sets the certificate for calls to services that have a rule. Default: ROLLCALL_IDENTITY. */
    public Builder identity(Path file) {
      options.putIfAbsent("IDENTITY_KEY", "");
      return set("IDENTITY", file.toString());
    }

    /** Sets its key. Default: the same file, or ROLLCALL_IDENTITY_KEY for ROLLCALL_IDENTITY. */
    public Builder identityKey(Path file) {
      return set("IDENTITY_KEY", file.toString());
    }

    /** Sets the roots that verify those services. Default: ROLLCALL_IDENTITY_ROOTS. */
    public Builder identityRoots(Path file) {
      return set("IDENTITY_ROOTS", file.toString());
    }

    /** Sets the longest wait for the members. Default: 10 s. Writes wait at most 45 s. */
    public Builder timeout(Duration timeout) {
      timeoutMs = Checks.millis("timeout", timeout, 1, 600_000);
      return this;
    }

    /**
     * Sets whether an instance that is much slower than the others gets fewer calls. Default:
     * ROLLCALL_PASS_OVER_SLOW, or true.
     */
    public Builder passOverSlow(boolean enabled) {
      return set("PASS_OVER_SLOW", String.valueOf(enabled));
    }

    /** Validates the options and creates the client, without waiting for a member. */
    public RollcallClient build() {
      ClassPath.check();
      return build(new Loop());
    }

    RollcallClient build(Loop loop) {
      List<String> servers = Checks.addresses("servers", option("SERVER").orElse(LOCAL_SERVERS));
      List<String> preferred =
          option("PREFERRED_SERVER")
              .map(list -> Checks.addresses("preferredServers", list))
              .orElse(List.of());
      String namespace = option("NAMESPACE").map(Checks::namespace).orElse("default");
      String service = option("SERVICE").map(Checks::service).orElse("");
      String id = option("ID").map(Checks::id).orElse("");
      String passOverSlow = option("PASS_OVER_SLOW").orElse("true");
      if (!passOverSlow.matches("true|false")) {
        throw RollcallException.invalid(
            "passOverSlow", "set ROLLCALL_PASS_OVER_SLOW to true or false");
      }
      var credentials =
          new Credentials(
              text("CA"), text("CERTIFICATE"), text("KEY"), text("TOKEN"), text("TOKEN_FILE"));
      var identity =
          new Identity(loop, text("IDENTITY"), text("IDENTITY_KEY"), text("IDENTITY_ROOTS"));
      var cache = new Cache(loop, text("CACHE"), servers);
      var members = new Members(loop, credentials, servers, preferred);
      return new RollcallClient(
          new Context(
              loop,
              members,
              cache,
              identity,
              new HeldRules(),
              namespace,
              text("ZONE"),
              id,
              timeoutMs,
              passOverSlow.equals("true")),
          service);
    }

    private Builder set(String name, String value) {
      options.put(name, Objects.requireNonNull(value, name.toLowerCase(Locale.ROOT)));
      return this;
    }

    private String text(String name) {
      return options.getOrDefault(name, environment.getOrDefault("ROLLCALL_" + name, ""));
    }

    private Optional<String> option(String name) {
      return Optional.of(text(name)).filter(value -> !value.isEmpty());
    }
  }
}
