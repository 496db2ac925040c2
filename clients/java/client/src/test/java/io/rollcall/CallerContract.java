package io.rollcall;

import static io.rollcall.Identities.certificate;
import static io.rollcall.Identities.key;
import static io.rollcall.Identities.replace;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.rollcall.v1.CallerMode;
import io.rollcall.v1.FollowResponse;
import io.rollcall.v1.Target;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.function.ThrowingConsumer;
import org.junit.jupiter.api.io.TempDir;

/**
 * What each HTTP client must do for a protected service. Its services are named s1, s2 and so on.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
public abstract class CallerContract {
  private static final int MAX_SERVICES = 40;

  protected final ScriptedMember member = new ScriptedMember();
  protected final String address = member.listen();
  protected final Identities identities = new Identities();
  protected Path identity;
  protected Path roots;
  private final Map<String, FollowResponse.Builder> answers = new HashMap<>();

  /** Returns the body of a success, and throws otherwise. */
  public interface Sender {
    /** A POST has the body "order". */
    String send(String method, String service, String path) throws Exception;
  }

  /** The methods with which a client is expected to follow a 307. */
  public enum Follows {
    NONE,
    GET,
    ALL
  }

  /** A client that {@code retries} moves an unsent POST to another instance. */
  public record Caller(String name, Follows follows, boolean retries, Sender sender) {}

  protected abstract List<Caller> callers() throws Exception;

  @BeforeAll
  void createFiles(@TempDir Path directory) throws Exception {
    identity = replace(directory.resolve("identity"), certificate("front") + key("front"));
    roots = replace(directory.resolve("roots"), certificate("root"));
  }

  @AfterAll
  void stopServers() {
    identities.close();
    member.close();
  }

  @TestFactory
  Stream<DynamicTest> obeysRules() throws Exception {
    Map<String, ThrowingConsumer<Caller>> cases =
        Map.of(
            "uses TLS only under a rule", this::usesTlsOnlyUnderARule,
            "rejects wrong instances", this::rejectsWrongInstances,
            "shares no connection or session", this::sharesNoConnectionOrSession,
            "follows redirects", this::followsRedirects);
    return callers().stream()
        .flatMap(
            caller ->
                cases.keySet().stream()
                    .sorted()
                    .map(
                        name ->
                            DynamicTest.dynamicTest(
                                name, () -> run(caller, name, cases.get(name)))));
  }

  private void run(Caller caller, String name, ThrowingConsumer<Caller> test) {
    identities.arrivals.clear();
    try {
      test.accept(caller);
    } catch (Throwable e) {
      // Surefire reports a dynamic test only by its number.
      throw new AssertionError(caller.name + " " + name + ": " + e, e);
    }
  }

  private void usesTlsOnlyUnderARule(Caller caller) throws Exception {
    assertEquals("plaintext", call(caller, "POST", service(null, identities.elsewhere()), "/"));
    String web = service("web", identities.instance("web"));
    assertEquals("front", call(caller, "POST", web, "/a?b=c"));
    assertEquals(List.of("plaintext / order", "front web.svc /a?b=c order"), identities.arrivals);
    identities.connections.clear();
    for (int count = 0; count < 20; count++) {
      call(caller, "GET", web, "/");
    }
    // Some clients release a connection after the response, so a busy machine needs several.
    assertTrue(identities.connections.size() <= 10, "too many: " + identities.connections);

    var https = identities.instance("web");
    https.getEndpointBuilder().setProtocol("https");
    assertEquals("front", call(caller, "GET", service("web", https), "/"));
  }

  private void rejectsWrongInstances(Caller caller) throws Exception {
    for (String flaw : List.of("front", "foreign", "plaintext")) {
      try (var wrong = new Identities()) {
        var first = "plaintext".equals(flaw) ? wrong.plaintextInstance() : wrong.instance(flaw);
        String web = service("web", first, identities.instance("web").setPriority(1));
        if (caller.retries) {
          assertEquals("front", call(caller, "POST", web, "/"), flaw);
        } else {
          assertThrows(RuntimeException.class, () -> call(caller, "POST", web, "/"), flaw);
        }
        assertEquals(List.of(), wrong.arrivals);
      }
    }
  }

  private void sharesNoConnectionOrSession(Caller caller) throws Exception {
    var instance = identities.instance("web");
    String web = service("web", instance);
    String pay = service("pay", instance);
    // The first leaves only a session to resume, and the second a connection.
    for (String path : List.of("/close", "/")) {
      call(caller, "GET", web, path);
      assertThrows(RuntimeException.class, () -> call(caller, "GET", pay, "/pay"), path);
    }
    assertEquals(List.of("front web.svc /close", "front web.svc /"), identities.arrivals);
  }

  private void followsRedirects(Caller caller) throws Exception {
    var own = identities.instance("web");
    var peer = identities.instance("web").setPriority(1);
    var impostor = identities.instance("front").setPriority(2);
    var outside = identities.elsewhere();
    String web = service("web", own, peer, impostor);
    if (caller.follows != Follows.ALL) {
      try {
        call(caller, "POST", web, Identities.redirect(own, "/end"));
      } catch (RuntimeException e) {
        assertTrue(e.toString().contains("307"), e.toString());
      }
      assertEquals(1, identities.arrivals.size());
    }
    if (caller.follows == Follows.NONE) {
      return;
    }
    String method = caller.follows == Follows.ALL ? "POST" : "GET";
    String end = "front web.svc /end" + (caller.follows == Follows.ALL ? " order" : "");
    assertEquals("plaintext", call(caller, method, web, Identities.redirect(outside, "/")));
    for (String path :
        List.of(
            Identities.redirect(own, "/end"),
            Identities.redirect(peer, "/end"),
            Identities.redirect(outside, Identities.redirect(own, "/end")))) {
      assertEquals("front", call(caller, method, web, path), path);
      assertEquals(end, identities.arrivals.getLast());
    }
    identities.arrivals.clear();
    String path = Identities.redirect(outside, Identities.redirect(impostor, "/end"));
    assertThrows(RuntimeException.class, () -> call(caller, method, web, path));
    assertTrue(!identities.arrivals.contains(end), "the impostor got the request");
    if (caller.follows == Follows.ALL) {
      assertEquals(2, identities.arrivals.size(), "the POST was repeated");
      var plaintext = identities.plaintextInstance().setPriority(2);
      String mixed = service("web", own, peer, plaintext);
      String toPlaintext = Identities.redirect(plaintext, "/end");
      assertThrows(RuntimeException.class, () -> call(caller, method, mixed, toPlaintext));
      assertEquals(3, identities.arrivals.size(), "the POST was repeated after plaintext");
    }
  }

  protected String[] springProperties() {
    return new String[] {
      "server.address=127.0.0.1",
      "server.port=0",
      "rollcall.register=false",
      "rollcall.timeout=1m",
      "rollcall.servers=" + address,
      "rollcall.identity=" + identity,
      "rollcall.identity-roots=" + roots
    };
  }

  /** Routes /SERVICE/PATH to each service. */
  protected static String[] gatewayRoutes(String prefix) {
    return IntStream.range(0, MAX_SERVICES)
        .boxed()
        .flatMap(
            index ->
                Stream.of(
                        "id=%s",
                        "uri=lb://%s", "predicates[0]=Path=/%s/**", "filters[0]=StripPrefix=1")
                    .map(
                        line ->
                            prefix + ".routes[" + index + "]." + line.formatted("s" + (index + 1))))
        .toArray(String[]::new);
  }

  protected static Sender throughGateway(String port) {
    var http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    return (method, service, path) -> {
      var request = HttpRequest.newBuilder(url("127.0.0.1:" + port, "/" + service + path));
      if ("POST".equals(method)) {
        request.POST(BodyPublishers.ofString("order"));
      }
      var response = http.send(request.build(), BodyHandlers.ofString());
      if (response.statusCode() >= 400) {
        throw new IOException(response.statusCode() + " " + response.body());
      }
      return response.body();
    };
  }

  protected static URI url(String host, String path) {
    return URI.create("http://" + host + path);
  }

  /** Returns the name of a new service. Without an identity, it has no rule. */
  protected String service(String identity, Target.Builder... targets) {
    var answer = ScriptedMember.answer(0, "a", 1, targets);
    if (identity != null) {
      answer.setRule(Identities.rule(CallerMode.CALLER_MODE_REPORT, identity, "a"));
    }
    String name = "s" + (answers.size() + 1);
    answers.put(name, answer);
    return name;
  }

  protected String call(Caller caller, String method, String service, String path) {
    return answering(() -> caller.sender.send(method, service, path));
  }

  protected <T> T answering(Callable<T> task) {
    return member.answering(
        () -> {
          try {
            return task.call();
          } catch (Exception e) {
            throw new IllegalStateException(e);
          }
        },
        answers::get);
  }
}
