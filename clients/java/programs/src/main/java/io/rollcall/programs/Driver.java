package io.rollcall.programs;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.gson.Gson;
import com.google.protobuf.Empty;
import io.grpc.CallOptions;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.protobuf.ProtoUtils;
import io.grpc.stub.ClientCalls;
import io.grpc.stub.MetadataUtils;
import io.rollcall.Destination;
import io.rollcall.FencedLock;
import io.rollcall.Instance;
import io.rollcall.Outcome;
import io.rollcall.Pick;
import io.rollcall.Query;
import io.rollcall.Registration;
import io.rollcall.RollcallClient;
import io.rollcall.RollcallException;
import io.rollcall.Settings;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Connects the public API to the scenario runner, by JSON lines on standard input and output. */
public class Driver {
  private static final Gson JSON = new Gson();
  private static final PrintStream OUTPUT = new PrintStream(System.out, true, UTF_8);
  private static final MethodDescriptor.Marshaller<Empty> EMPTY =
      ProtoUtils.marshaller(Empty.getDefaultInstance());
  private static final MethodDescriptor<Empty, Empty> CHECK =
      MethodDescriptor.newBuilder(EMPTY, EMPTY)
          .setType(MethodDescriptor.MethodType.UNARY)
          .setFullMethodName("grpc.health.v1.Health/Check")
          .build();

  /** The arguments of all operations. Absent ones are null. */
  public record Args(
      String service,
      String id,
      String address,
      Integer port,
      String version,
      Long ttlMs,
      String protocol,
      String tag,
      String method,
      Map<String, String> headers,
      Long timeoutMs,
      boolean failed,
      String prefix,
      String name,
      Long waitMs) {
    public Query query() {
      return tag == null ? Query.of(service) : Query.of(service).tags(tag);
    }

    /** Identifies a registration. */
    public String key() {
      return service + "/" + id;
    }
  }

  private record Request(long id, String op, Args args) {}

  private final Map<String, Registration> registrations = new ConcurrentHashMap<>();
  private final Map<String, ManagedChannel> channels = new ConcurrentHashMap<>();
  private final Map<Query, HttpClient> taggedClients = new ConcurrentHashMap<>();
  private final Map<String, Settings<Map<String, String>>> settings = new ConcurrentHashMap<>();
  private final Map<String, FencedLock> locks = new ConcurrentHashMap<>();
  private volatile RollcallClient client;

  public static void main(String[] args) {
    new Driver().serve();
  }

  protected final void serve() {
    System.setOut(System.err);
    ExecutorService threads = Executors.newCachedThreadPool();
    new BufferedReader(new InputStreamReader(System.in, UTF_8))
        .lines()
        .forEach(line -> threads.execute(() -> respond(JSON.fromJson(line, Request.class))));
    threads.shutdown();
  }

  protected static void print(Map<String, ?> line) {
    OUTPUT.println(JSON.toJson(line));
  }

  protected static Map<String, String> parse(Map<String, String> values) {
    if (values.containsValue("invalid")) {
      throw new IllegalArgumentException("a value is invalid");
    }
    return values;
  }

  protected RollcallClient connect() {
    return RollcallClient.create();
  }

  protected Registration register(Args args) {
    var instance =
        Instance.of(args.service, args.port)
            .id(args.id)
            .address(args.address)
            .version(Objects.toString(args.version, ""));
    var registration =
        client.register(
            args.ttlMs == null ? instance : instance.ttl(Duration.ofMillis(args.ttlMs)));
    registrations.put(args.key(), registration);
    return registration;
  }

  protected void retire(Args args) {
    registrations.remove(args.key()).retire();
  }

  protected Map<String, ?> callHttp(Args args) throws IOException, InterruptedException {
    HttpClient http =
        args.tag == null
            ? client.httpClient()
            : taggedClients.computeIfAbsent(
                args.query(),
                query ->
                    client.httpClient(
                        HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build(),
                        host -> query));
    var request =
        HttpRequest.newBuilder(URI.create("http://" + args.service + "/"))
            .method(args.method, BodyPublishers.noBody())
            .timeout(Duration.ofMillis(args.timeoutMs));
    args.headers.forEach(request::header);
    var response = http.send(request.build(), BodyHandlers.ofString());
    return Map.of("status", response.statusCode(), "body", response.body());
  }

  protected Map<String, String> settings(String prefix) {
    return settings
        .computeIfAbsent(
            prefix,
            key ->
                client
                    .settings(prefix, Driver::parse)
                    .onChange(
                        values ->
                            print(Map.of("event", "settings", "prefix", prefix, "values", values)))
                    .onError(error -> print(Map.of("event", "settings-failed", "prefix", prefix))))
        .get();
  }

  protected void close() {
    channels.values().forEach(ManagedChannel::shutdownNow);
    client.close();
  }

  private void respond(Request request) {
    try {
      print(Map.of("id", request.id, "result", run(request.op, request.args)));
    } catch (IOException | InterruptedException | RuntimeException e) {
      Map<String, String> error = new HashMap<>(Map.of("message", e.toString()));
      for (Throwable cause = e; cause != null; cause = cause.getCause()) {
        if (cause instanceof RollcallException typed) {
          error.putIfAbsent("reason", typed.reason());
        }
      }
      print(Map.of("id", request.id, "error", error));
    }
  }

  private Map<String, ?> run(String op, Args args) throws IOException, InterruptedException {
    Map<String, ?> result = Map.of();
    switch (op) {
      case "connect" -> client = connect();
      case "register" -> {
        Registration registration = register(args);
        registration
            .lost()
            .thenRun(() -> print(Map.of("event", "lost", "service", args.service, "id", args.id)));
        result = Map.of("incarnation", registration.incarnation());
      }
      case "retire" -> retire(args);
      case "call" -> result = "grpc".equals(args.protocol) ? callGrpc(args) : callHttp(args);
      case "pick" -> result = pick(args);
      case "settings" -> result = Map.of("values", settings(args.prefix));
      case "lock" -> result = lock(args);
      case "unlock" -> locks.remove(args.name).close();
      case "close" -> close();
      default -> throw new IllegalArgumentException("unknown operation " + op);
    }
    return result;
  }

  private Map<String, ?> callGrpc(Args args) {
    var channel =
        channels.computeIfAbsent(
            "rollcall:///" + args.service + (args.tag == null ? "" : "?tag=" + args.tag),
            target -> client.channelBuilder(target, InsecureChannelCredentials.create()).build());
    var headers = new Metadata();
    args.headers.forEach(
        (name, value) ->
            headers.put(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER), value));
    var options = CallOptions.DEFAULT.withDeadlineAfter(args.timeoutMs, TimeUnit.MILLISECONDS);
    ClientCalls.blockingUnaryCall(
        MetadataUtils.newAttachHeadersInterceptor(headers).interceptCall(CHECK, options, channel),
        Empty.getDefaultInstance());
    return Map.of();
  }

  private Map<String, ?> pick(Args args) {
    Pick pick = client.pick(args.query());
    pick.done(args.failed ? Outcome.NO_RESPONSE : Outcome.SUCCESS);
    Destination to = pick.destination();
    return Map.of("id", to.id(), "address", to.address(), "port", to.port());
  }

  private Map<String, ?> lock(Args args) {
    Duration wait = args.waitMs == null ? Duration.ofDays(1) : Duration.ofMillis(args.waitMs);
    FencedLock lock =
        args.ttlMs == null
            ? client.lock(args.name, wait)
            : client.lock(args.name, wait, Duration.ofMillis(args.ttlMs));
    locks.put(args.name, lock);
    lock.lost().thenRun(() -> print(Map.of("event", "lock-lost", "name", args.name)));
    return Map.of("fence", lock.fence());
  }
}
