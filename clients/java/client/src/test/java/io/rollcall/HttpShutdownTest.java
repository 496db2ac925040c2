package io.rollcall;

import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import io.rollcall.v1.Target;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HttpShutdownTest extends ClientFixture {
  private static final HttpRequest GET = HttpRequest.newBuilder(URI.create("http://web/")).build();

  private final HttpClient http = client.httpClient();
  private final HttpClient transport = ((WrappingClient) http).delegate;
  private final CompletableFuture<Void> closed = new CompletableFuture<>();
  private HttpServer server;

  @AfterEach
  void stopServer() {
    closed.complete(null);
    if (server != null) {
      server.stop(0);
    }
  }

  @Test
  void endsTheThreadAndRejectsLaterCalls() {
    close();
    eventually(transport::isTerminated);
    var error = assertThrows(IOException.class, () -> http.send(GET, BodyHandlers.discarding()));
    assertEquals("CLOSED", assertInstanceOf(RollcallException.class, error.getCause()).reason());
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void letsAnOpenCallRetry(boolean async) throws IOException {
    var arrived = new CompletableFuture<Void>();
    var failing =
        serve(
            exchange -> {
              try (exchange) {
                arrived.complete(null);
                closed.join();
                exchange.sendResponseHeaders(503, -1);
              }
            });
    var response =
        async
            ? http.sendAsync(GET, BodyHandlers.ofString())
            : background(() -> assertDoesNotThrow(() -> http.send(GET, BodyHandlers.ofString())));
    member.resolve(failing, member.backend(200).setPriority(1));
    result(arrived);
    close();
    assertEquals("body 200", result(response).body());
    eventually(transport::isTerminated);
  }

  @Test
  void letsABodyFinish() throws IOException {
    var response = http.sendAsync(GET, BodyHandlers.ofInputStream());
    member.resolve(
        serve(
            exchange -> {
              try (exchange) {
                exchange.sendResponseHeaders(200, 0);
                exchange.getResponseBody().write(1);
                exchange.getResponseBody().flush();
                closed.join();
                exchange.getResponseBody().write(2);
              }
            }));
    try (var body = result(response).body()) {
      close();
      assertEquals(2, body.readAllBytes().length);
    }
    eventually(transport::isTerminated);
  }

  @Test
  void leavesTheProgramsOwnClientOpen() throws Exception {
    try (var own = HttpClient.newHttpClient()) {
      client.httpClient(own, Query::of).close();
      close();
      serve(exchange -> exchange.sendResponseHeaders(204, -1));
      var uri = URI.create("http://127.0.0.1:" + server.getAddress().getPort());
      var response = own.send(HttpRequest.newBuilder(uri).build(), BodyHandlers.discarding());
      assertEquals(204, response.statusCode());
    }
  }

  private void close() {
    result(CompletableFuture.runAsync(client::close));
    closed.complete(null);
  }

  private Target.Builder serve(HttpHandler handler) throws IOException {
    server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0, "/", handler);
    server.start();
    return target(server.getAddress().getPort());
  }
}
