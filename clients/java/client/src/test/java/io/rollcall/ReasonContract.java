package io.rollcall;

import static io.rollcall.Identities.certificate;
import static io.rollcall.Identities.key;
import static io.rollcall.Identities.replace;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.gson.Gson;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import io.rollcall.v1.CallDigest;
import io.rollcall.v1.CallReasons;
import io.rollcall.v1.CallerMode;
import io.rollcall.v1.FollowResponse;
import io.rollcall.v1.Target;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The reasons that each HTTP client must report. Each case calls a service of its own. */
public abstract class ReasonContract {
  protected final ScriptedMember member = new ScriptedMember();
  protected final Identities identities = new Identities();
  protected RollcallClient client;
  private final Map<String, FollowResponse.Builder> answers = new HashMap<>();
  private final Map<String, String> expected = new TreeMap<>();
  private HttpServer server;
  private volatile Thread calling;

  record Vector(int status, String situation, String reason, String counts) {}

  record Vectors(List<Vector> http, List<Vector> grpc, List<Vector> situations) {}

  /** Makes a GET, and reads the body. */
  public interface Sender {
    Object get(URI url, Duration timeout) throws Exception;
  }

  /** An interrupt cancels the calls of a client that is {@code cancellable}. */
  public record Caller(String name, boolean cancellable, Sender sender) {}

  protected abstract List<Caller> callers();

  protected boolean cancelsBodies(Caller caller) {
    return true;
  }

  static Vectors vectors() throws IOException {
    return new Gson()
        .fromJson(
            Files.readString(Path.of("../../../test/golden/call-reasons.json")), Vectors.class);
  }

  @BeforeEach
  void start(@TempDir Path directory) throws IOException {
    client =
        member.reportingClient(
            new RollcallClient.Builder(Map.of())
                .servers(member.listen())
                .identity(
                    replace(directory.resolve("identity"), certificate("front") + key("front")))
                .identityRoots(replace(directory.resolve("roots"), certificate("root"))));
    server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.createContext("/", this::respond);
    server.start();
  }

  @AfterEach
  void stop() {
    client.close();
    server.stop(0);
    identities.close();
    member.close();
  }

  @Test
  void reportsTheReasonsOfHttpCalls() throws Exception {
    for (Caller caller : callers()) {
      for (Vector vector : vectors().http) {
        String name = caller.name + "-" + vector.status;
        get(caller, expect(name, vector.reason, false, working()), "/" + vector.status);
      }
      for (Vector vector : vectors().situations) {
        callIn(caller, vector.situation, vector.counts == null ? vector.reason : vector.counts);
      }
      callIn(caller, "wrong-identity", "tls");
      callIn(caller, "untrusted-without-a-rule", "tls");
      var dead = member.deadBackend();
      String reasons = "no_connection retried server_error";
      get(
          caller,
          expect(caller.name + "-retry", reasons, false, dead, working().setPriority(1)),
          "/500");
    }
    assertReported();
  }

  private void callIn(Caller caller, String situation, String reason) throws Exception {
    String name = caller.name + "-" + situation;
    switch (situation) {
      case "no-instance" -> expect(name, reason, false);
      case "port-closed" -> expect(name, reason, false, member.deadBackend());
      case "untrusted-certificate" -> expect(name, reason, true, identities.instance("foreign"));
      case "expired-certificate" -> expect(name, reason, true, identities.instance("expired"));
      case "wrong-identity" -> expect(name, reason, true, identities.instance("front"));
      case "plaintext-port" -> expect(name, reason, true, identities.plaintextInstance());
      case "untrusted-without-a-rule" -> {
        var instance = identities.instance("web");
        instance.getEndpointBuilder().setProtocol("https");
        expect(name, reason, false, instance);
      }
      case "closed-before-response", "broken-body", "event-stream-complete" ->
          expect(name, reason, false, working());
      // The first call keeps the wait for an answer and a connection out of the timeout.
      case "no-response-in-time", "body-not-in-time", "event-stream-not-in-time" ->
          get(caller, expect(name, reason, false, working()), "/200");
      case "event-stream-cancelled" -> {
        if (!cancelsBodies(caller)) {
          return;
        }
        get(caller, expect(name, reason, false, working()), "/200");
      }
      case "cancelled-early" -> {
        if (!caller.cancellable) {
          return;
        }
        expect(name, reason, false, working());
      }
      default -> throw new AssertionError("unknown situation " + situation);
    }
    get(caller, name, "/" + situation);
  }

  private void respond(HttpExchange exchange) throws IOException {
    String path = exchange.getRequestURI().getPath().substring(1);
    switch (path) {
      case "no-response-in-time" -> {}
      case "cancelled-early" -> calling.interrupt();
      case "closed-before-response" -> exchange.close();
      case "body-not-in-time", "event-stream-not-in-time", "event-stream-cancelled" -> {
        if (path.startsWith("event-stream")) {
          exchange.getResponseHeaders().add("Content-Type", "Text/Event-Stream; charset=utf-8");
        }
        exchange.sendResponseHeaders(200, 0);
        exchange.getResponseBody().write('a');
        exchange.getResponseBody().flush();
      }
      case "event-stream-complete" -> {
        exchange.sendResponseHeaders(200, 0);
        exchange.getResponseBody().write('a');
        exchange.getResponseBody().flush();
        CompletableFuture.delayedExecutor(500, TimeUnit.MILLISECONDS).execute(exchange::close);
      }
      case "broken-body" -> {
        exchange.sendResponseHeaders(200, 0);
        exchange.getResponseBody().write('a');
        exchange.getResponseBody().flush();
        throw new IOException("the server closes the connection");
      }
      default -> {
        exchange.getResponseHeaders().add("WWW-Authenticate", "Bearer");
        exchange.sendResponseHeaders(Integer.parseInt(path), -1);
        exchange.close();
      }
    }
  }

  private Target.Builder working() {
    return ScriptedMember.target(server.getAddress().getPort());
  }

  private void get(Caller caller, String service, String path) {
    var timeout = Duration.ofSeconds(path.matches(".*(in-time|stream-cancelled)") ? 1 : 50);
    call(() -> caller.sender.get(URI.create("http://" + service + path), timeout));
  }

  /** Returns the result or the exception. */
  protected Object call(Callable<?> task) {
    return member.answering(
        () -> {
          calling = Thread.currentThread();
          try {
            return task.call();
          } catch (Exception e) {
            return e;
          }
        },
        answers::get);
  }

  /** Adds a service, and returns its name. */
  protected String expect(String name, String reasons, boolean hasRule, Target.Builder... targets) {
    var answer = ScriptedMember.answer(0, "a", 1, targets);
    if (hasRule) {
      answer.setRule(Identities.rule(CallerMode.CALLER_MODE_ENFORCE, "web", "a"));
    }
    answers.put(name, answer);
    expected.put(name, reasons);
    return name;
  }

  protected void assertReported() {
    var report = member.nextReport();
    Map<String, String> wrong = new TreeMap<>(expected);
    for (CallDigest digest : report.getDigestsList()) {
      CallReasons own = digest.getReasons();
      String name = digest.getService();
      // On a busy machine, any body may pause.
      boolean hasPaused = digest.hasPauses() && "pauses".equals(wrong.get(name));
      String got = describe(own) + (hasPaused ? "pauses" : "");
      if (!wrong.remove(name, got)) {
        wrong.put(name, "got " + got);
      }
      assertEquals(!describe(own).isEmpty(), digest.hasReasons(), name);
      assertEquals(
          own.getNoInstance()
              + own.getNoConnection()
              + own.getTls()
              + own.getTimeout()
              + own.getServerError(),
          digest.getErrors(),
          name);
      assertEquals(
          own.getDenied() + own.getThrottled() + own.getRejected(), digest.getClientErrors(), name);
      long timed = digest.getLatency().getCountsList().stream().mapToLong(count -> count).sum();
      assertEquals(digest.getCalls() - digest.getErrors(), timed, name);
    }
    assertEquals(Map.of(), wrong);
    for (var instance : report.getInstancesList()) {
      CallDigest digest = report.getDigests(instance.getDigest());
      if (digest.getCalls() == instance.getCalls()) {
        assertEquals(digest.getReasons(), instance.getReasons());
      }
    }
  }

  /** Lists the name of each field as often as it counts. */
  private static String describe(CallReasons reasons) {
    return reasons.getAllFields().entrySet().stream()
        .flatMap(
            field ->
                Collections.nCopies(((Long) field.getValue()).intValue(), field.getKey().getName())
                    .stream())
        .sorted()
        .collect(Collectors.joining(" "));
  }
}
