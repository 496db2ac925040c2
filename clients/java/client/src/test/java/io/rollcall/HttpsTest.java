package io.rollcall;

import static io.rollcall.ScriptedMember.answer;
import static io.rollcall.ScriptedMember.target;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import io.rollcall.v1.FollowRequest;
import io.rollcall.v1.TrafficGrpc;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.security.KeyStore;
import java.time.Duration;
import java.util.stream.Stream;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HttpsTest extends ClientFixture {
  private static SSLContext forName;
  private static SSLContext forAddress;
  private final HttpClient.Builder own = HttpClient.newBuilder();
  private HttpsServer server;

  @BeforeAll
  static void createCertificates(@TempDir Path folder) throws Exception {
    forName = selfSigned(folder.resolve("name"), "dns:pay");
    forAddress = selfSigned(folder.resolve("address"), "ip:127.0.0.1");
  }

  @AfterEach
  void stopServer() {
    server.stop(0);
  }

  @Test
  void acceptsTheNameOnlyForItsOwnService() throws Exception {
    var http = serve(forName, HttpOptions.defaults(), "pay", "other");
    assertEquals("127.0.0.1:" + server.getAddress().getPort(), post(http, "pay"));
    assertThrows(IOException.class, () -> post(http, "other"));
    post(http, "pay");
  }

  @Test
  void acceptsTheAddress() throws Exception {
    post(serve(forAddress, HttpOptions.defaults(), "pay"), "pay");
  }

  @Test
  void usesTheGivenNames() throws Exception {
    var options = HttpOptions.defaults().serverName("pay").hostHeader("shop.test");
    assertEquals("shop.test", post(serve(forName, options, "other"), "other"));
    assertReason("INVALID_FIELD", () -> options.serverName("pay:443"));
  }

  @Test
  void rejectsTheAddressIfANameIsGiven() throws Exception {
    var http = serve(forAddress, HttpOptions.defaults().serverName("pay"), "pay");
    assertThrows(IOException.class, () -> post(http, "pay"));
  }

  @Test
  void returnsARedirectIfANameIsGiven() throws Exception {
    own.followRedirects(HttpClient.Redirect.ALWAYS);
    assertEquals(307, redirected(serve(forName, HttpOptions.defaults().serverName("pay"), "pay")));
  }

  @Test
  void followsARedirectWithACertificateForTheAddress() throws Exception {
    own.followRedirects(HttpClient.Redirect.ALWAYS);
    assertEquals(200, redirected(serve(forAddress, HttpOptions.defaults(), "pay")));
  }

  @Test
  void rejectsTheNameIfItFollowsRedirects() throws Exception {
    own.followRedirects(HttpClient.Redirect.ALWAYS);
    var http = serve(forName, HttpOptions.defaults(), "pay");
    assertThrows(IOException.class, () -> redirected(http));
  }

  private int redirected(HttpClient http) throws Exception {
    server.createContext(
        "/moved",
        exchange -> {
          try (exchange) {
            exchange.getResponseHeaders().set("Location", "/");
            exchange.sendResponseHeaders(307, 0);
          }
        });
    var request =
        HttpRequest.newBuilder(URI.create("https://pay/moved")).timeout(Duration.ofMinutes(1));
    return http.send(request.build(), BodyHandlers.discarding()).statusCode();
  }

  /** Returns the Host that the server saw. */
  private static String post(HttpClient http, String service) throws Exception {
    var request =
        HttpRequest.newBuilder(URI.create("https://" + service + "/"))
            .timeout(Duration.ofMinutes(1))
            .POST(BodyPublishers.noBody());
    return http.send(request.build(), BodyHandlers.ofString()).body();
  }

  private HttpClient serve(SSLContext tls, HttpOptions options, String... services)
      throws IOException {
    server = HttpsServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.setHttpsConfigurator(new HttpsConfigurator(tls));
    server.setExecutor(task -> new Thread(task).start());
    server.createContext(
        "/",
        exchange -> {
          try (exchange) {
            exchange.sendResponseHeaders(200, 0);
            exchange
                .getResponseBody()
                .write(exchange.getRequestHeaders().getFirst("Host").getBytes(UTF_8));
          }
        });
    server.start();
    // Only a query that prefers the URL's scheme gets an answer.
    Stream.of(services).forEach(name -> client.pickAsync(Query.of(name).prefer("https", "http")));
    var stream = member.next(TrafficGrpc.getFollowMethod());
    for (int i = 0; i < services.length; i++) {
      long id = stream.take(FollowRequest::hasOpen).getFollowId();
      stream.send(answer(id, "a", 10, target(server.getAddress().getPort())).build());
    }
    return client.httpClient(own.sslContext(tls).build(), Query::of, options);
  }

  private static SSLContext selfSigned(Path file, String name) throws Exception {
    KeyStore store = Certificates.selfSigned(file, name);
    var keys = KeyManagerFactory.getInstance("SunX509");
    keys.init(store, Certificates.PASSWORD.toCharArray());
    var trust = TrustManagerFactory.getInstance("PKIX");
    trust.init(store);
    var tls = SSLContext.getInstance("TLS");
    tls.init(keys.getKeyManagers(), trust.getTrustManagers(), null);
    return tls;
  }
}
