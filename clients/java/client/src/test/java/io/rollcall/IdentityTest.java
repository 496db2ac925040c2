package io.rollcall;

import static io.rollcall.Identities.certificate;
import static io.rollcall.Identities.key;
import static io.rollcall.Identities.replace;
import static io.rollcall.Identities.spiffe;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.rollcall.v1.CallerMode;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import javax.net.ssl.SSLHandshakeException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class IdentityTest extends IdentityFixture {
  private static final HttpClient PLAIN = HttpClient.newHttpClient();

  @Test
  void followsTheRule() throws Exception {
    var plain = member.backend(200);
    var secure = identities.instance("web");
    List<String> bodies = new ArrayList<>();
    client.pickAsync(WEB.prefer("http", "https"));
    for (var mode : new CallerMode[] {null, OPEN, REPORT, ENFORCE, CallerMode.UNRECOGNIZED, OPEN}) {
      answer("web", mode, mode == null || mode == OPEN ? plain : secure);
      bodies.add(result(post("web")).body());
    }
    assertEquals(List.of("body 200", "body 200", "front", "front", "front", "body 200"), bodies);
    assertEquals("front web.svc / order", identities.arrivals.get(0));
  }

  @Test
  void failsUnsentWithoutAnIdentity() throws Exception {
    restartWithoutIdentity();
    var plain = member.backend(200);
    var call = post("web");
    answer("web", ENFORCE, plain);
    assertTrue(failure(call).startsWith("web accepts only callers with an identity; start this"));
    assertEquals(List.of(), member.arrivals());
    answer("web", REPORT, plain);
    assertEquals(200, result(post("web")).statusCode());
  }

  @Test
  void sharesNoConnectionOrSessionBetweenServices() throws Exception {
    var instance = identities.instance("web");
    var first = post("web");
    answer("web", ENFORCE, instance);
    result(first);
    var other = post("pay");
    answer("pay", ENFORCE, instance);
    String message = failure(other);
    for (String part :
        List.of(
            "instance w" + instance.getEndpoint().getPort(),
            "pay must have the identity " + spiffe("pay"),
            "presented " + spiffe("web"))) {
      assertTrue(message.contains(part), message);
    }
    assertThrows(
        SSLHandshakeException.class,
        () ->
            client
                .httpClient(PLAIN, Query::of)
                .send(request("http://pay/").build(), BodyHandlers.discarding()));
    assertEquals(1, identities.arrivals.size());
  }

  @ParameterizedTest
  @ValueSource(strings = {"front", "two-names", "foreign", "expired", "plaintext"})
  void movesAPostFromAWrongInstance(String flaw) throws Exception {
    try (var wrong = new Identities()) {
      var call = post("web");
      var first = "plaintext".equals(flaw) ? wrong.plaintextInstance() : wrong.instance(flaw);
      answer("web", ENFORCE, first, identities.instance("web"));
      result(call);
      assertEquals(List.of(0, 1), List.of(wrong.arrivals.size(), identities.arrivals.size()));
    }
  }

  @Test
  void letsNoOptionChangeTheConnection() throws Exception {
    var own = HttpClient.newBuilder().followRedirects(HttpClient.Redirect.ALWAYS).build();
    var http = client.httpClient(own, Query::of, HttpOptions.defaults().serverName("pay"));
    var moved = request("http://web/302/").version(HttpClient.Version.HTTP_2).build();
    var call = http.sendAsync(moved, BodyHandlers.ofString());
    answer("web", ENFORCE, identities.instance("web"));
    assertEquals(200, result(call).statusCode());
    assertEquals(List.of("front web.svc /302/ order", "front web.svc /"), identities.arrivals);
  }

  @Test
  void followsItsFiles() throws Exception {
    var first = post("web");
    answer("web", ENFORCE, identities.instance("web"));
    assertEquals("front", result(first).body());
    replace(directory.resolve("identity"), certificate("web") + key("front"));
    clock.advance(Identity.CHECK_MS);
    assertEquals("front", result(post("web")).body());
    renew("rsa");
    assertEquals("rsa", result(post("web")).body());
    trust("other-root");
    assertTrue(failure(post("web")).contains("without a valid chain"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"rsa", "front"})
  void readsPkcs1AndSec1Keys(String name) throws Exception {
    replace(directory.resolve("identity"), certificate(name) + Identities.bareKey(name));
    var call = post("web");
    answer("web", ENFORCE, identities.instance("web"));
    assertEquals(name, result(call).body());
  }

  @Test
  void readsASeparateKeyOnceItExists() throws Exception {
    restart(builder.identityKey(directory.resolve("key")));
    client.pickAsync(WEB);
    answer("web", null, target(1));
    assertTrue(client.pick(WEB).tls().isEmpty());
    answer("web", REPORT, target(1));
    String message = assertReason("INVALID_FIELD", () -> client.pick(WEB)).getMessage();
    assertTrue(message.startsWith("identityKey: cannot read " + directory.resolve("key")), message);
    Files.writeString(
        directory.resolve("key"), key("front").replace("PRIVATE", "ENCRYPTED PRIVATE"));
    message = assertReason("INVALID_FIELD", () -> client.pick(WEB)).getMessage();
    assertTrue(message.contains("unencrypted"), message);
    Files.writeString(directory.resolve("key"), key("front"));
    CallTls tls = client.pick(WEB).tls().orElseThrow();
    assertEquals(spiffe("web"), tls.identity());
    clock.advance(Identity.CHECK_MS);
    assertSame(tls, client.tls(WEB).orElseThrow());
    trust("other-root");
    assertNotSame(tls, client.tls(WEB).orElseThrow());
  }

  @Test
  void keepsARuleUntilTheNewClusterSetsOne() {
    client.pickAsync(WEB);
    answer("web", ENFORCE, target(1));
    cluster = "restored";
    answer("web", null, target(1));
    assertTrue(client.pick(WEB).tls().isPresent());
    forget("web");
    client.pickAsync(WEB.tags("blue"));
    answer("web", null, target(1));
    assertTrue(client.pick(WEB.tags("blue")).tls().isPresent());
    answer("web", OPEN, target(1));
    assertTrue(client.pick(WEB.tags("blue")).tls().isEmpty());
  }

  @ParameterizedTest
  @CsvSource({"CALLER_MODE_ENFORCE,,1", ",CALLER_MODE_ENFORCE,2"})
  void cachesTheHeldRule(CallerMode before, CallerMode after, int port) {
    restart(builder.cacheDirectory(directory.resolve("cache")));
    client.pickAsync(WEB);
    answer("web", before, target(1));
    cluster = "restored";
    answer("web", after, target(port));
    restartWithoutIdentity();
    var pick = client.pickAsync(WEB);
    clock.advance(3_000);
    assertReason("NO_IDENTITY", () -> result(pick));
  }

  @Test
  void leavesTheKeptTargetsInTheCacheAfterANewRule() {
    restart(builder.cacheDirectory(directory.resolve("cache")));
    client.pickAsync(WEB);
    answer("web", null, target(1));
    cluster = "restored";
    answer("web", ENFORCE, target(2));
    restart(builder);
    var pick = client.pickAsync(WEB);
    clock.advance(3_000);
    assertEquals(1, result(pick).destination().port());
    assertTrue(result(pick).tls().isPresent());
  }

  @Test
  void cachesTheRuleOfAServiceWithoutInstances() {
    restart(builder.cacheDirectory(directory.resolve("cache")));
    client.pickAsync(WEB);
    answer("web", ENFORCE);
    restart(builder);
    assertTrue(client.heldTls(WEB).isEmpty());
    client.pickAsync(WEB);
    ScriptedMember.eventually(() -> client.heldTls(WEB).isPresent());
  }

  @Test
  void retiresTheTlsOfFormerFilesWithoutACall() throws Exception {
    client.pickAsync(WEB);
    answer("web", ENFORCE, target(1));
    var retired = new CompletableFuture<Void>();
    client.tls(WEB).orElseThrow().whenRetired(() -> retired.complete(null));
    renew("rsa");
    advanceUntil(retired::isDone);
  }

  @Test
  void ignoresTheKeyOfTheEnvironmentForAnotherIdentity() {
    restart(
        new RollcallClient.Builder(Map.of("ROLLCALL_IDENTITY_KEY", "missing"))
            .servers(member.listen())
            .identity(directory.resolve("identity"))
            .identityRoots(directory.resolve("roots")));
    client.pickAsync(WEB);
    answer("web", ENFORCE, target(1));
    assertTrue(client.tls(WEB).isPresent());
  }

  @Test
  void keepsTheCachedRuleIfTheFirstAnswerHasNone() {
    restart(builder.cacheDirectory(directory.resolve("cache")));
    client.pickAsync(WEB);
    answer("web", CallerMode.CALLER_MODE_ENFORCE, target(1));
    cluster = "restored";
    restartWithoutIdentity();
    stream = null;
    follows.clear();
    var pick = client.pickAsync(WEB);
    answer("web", null, target(2));
    assertReason("NO_IDENTITY", () -> result(pick));
  }

  @Test
  void keepsTheRuleForANewQueryWhileTheMemberIsBehind() {
    revision = 100;
    client.pickAsync(WEB);
    answer("web", ENFORCE, target(1));
    forget("web");
    revision = 50;
    var blue = WEB.tags("blue");
    client.pickAsync(blue);
    for (var mode : new CallerMode[] {null, OPEN}) {
      answer("web", mode, target(1));
      assertTrue(client.pick(blue).tls().isPresent());
      assertTrue(client.heldTls(WEB).isPresent());
    }
    revision = 101;
    answer("web", null, target(1));
    assertTrue(client.pick(blue).tls().isEmpty());
  }

  @Test
  void keepsTheCacheFileWhileTheMemberIsBehind() {
    restart(builder.cacheDirectory(directory.resolve("cache")));
    revision = 100;
    client.pickAsync(WEB);
    answer("web", ENFORCE, target(1));
    for (long behind : List.of(50, 60)) {
      restart(builder);
      stream = null;
      follows.clear();
      revision = behind;
      client.pickAsync(WEB);
      answer("web", null, target(2));
      assertTrue(client.pick(WEB).tls().isPresent());
    }
  }

  @ParameterizedTest
  @CsvSource({
    "IDENTITY,a,identityRoots",
    "IDENTITY_KEY,a,identity",
    "IDENTITY_ROOTS,a,identity",
    "IDENTITY_KEY,-----BEGIN,identityKey"
  })
  void rejectsIncompleteOptions(String variable, String value, String field) {
    var options = new RollcallClient.Builder(Map.of("ROLLCALL_" + variable, value));
    var error = assertReason("INVALID_FIELD", () -> options.servers("127.0.0.1:1").build(clock));
    assertTrue(error.getMessage().startsWith(field + ": "), error.getMessage());
  }

  private CompletableFuture<HttpResponse<String>> post(String service) {
    var request = request("http://" + service + "/").build();
    // The shared client's connect timeout would depend on load.
    return client.httpClient(PLAIN, Query::of).sendAsync(request, BodyHandlers.ofString());
  }

  private static HttpRequest.Builder request(String uri) {
    return HttpRequest.newBuilder(URI.create(uri)).POST(BodyPublishers.ofString("order"));
  }

  private static String failure(CompletableFuture<?> call) {
    var error = assertThrows(CompletionException.class, () -> result(call)).getCause();
    assertTrue(error instanceof IOException, error.toString());
    return error.getMessage();
  }
}
