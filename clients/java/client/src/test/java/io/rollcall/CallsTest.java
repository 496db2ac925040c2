package io.rollcall;

import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Empty;
import com.google.protobuf.Int32Value;
import io.grpc.CallOptions;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.NameResolverRegistry;
import io.grpc.stub.ClientCalls;
import io.opentelemetry.api.common.AttributeKey;
import io.opentelemetry.instrumentation.javahttpclient.JavaHttpClientTelemetry;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.testing.exporter.InMemorySpanExporter;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import java.io.IOException;
import java.net.CookieManager;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class CallsTest extends ClientFixture {
  private static final HttpClient HTTP =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

  @ParameterizedTest
  @CsvSource({
    "GET,X-Any,503,200",
    "GET,X-Any,500,500",
    "POST,X-Any,503,503",
    "POST,idempotency-key,503,200"
  })
  void retriesOnlyIdempotentRequests(String method, String name, int first, int expected)
      throws IOException {
    var response = send(request(method).header(name, "1"));
    member.resolve(member.backend(first), member.backend(200).setPriority(1));
    assertEquals("body " + expected, result(response).body());
    assertEquals(first + " /a%2Fb?q=%26", member.arrivals().get(0));
  }

  @Test
  void offersNoUpgradeWithAQuery() throws IOException {
    var http = client.httpClient(host -> Query.of("staging/" + host));
    var response = http.sendAsync(request("POST").build(), BodyHandlers.ofString());
    assertEquals("staging", member.resolve(member.backend(200)).getNamespace());
    assertEquals("body 200", result(response).body());
    assertEquals(HttpClient.Version.HTTP_1_1, http.version());
    assertEquals(client.httpClient().connectTimeout(), http.connectTimeout());
  }

  @Test
  void opensStreamsOutsideOfTheCallersContext() {
    var ended = io.grpc.Context.ROOT.withCancellation();
    ended.close();
    // A tracing agent carries the caller's context to the loop like this.
    clock.execute(ended::attach);
    var pick = client.pickAsync(WEB);
    member.resolve(target(81));
    assertEquals(81, result(pick).destination().port());
  }

  @Test
  void aTracingWrapperRecordsTheServiceAndThePath() throws Exception {
    client.pickAsync(WEB.prefer("http", "https"));
    member.resolve(member.backend(200));
    var spans = InMemorySpanExporter.create();
    var tracers = SdkTracerProvider.builder().addSpanProcessor(SimpleSpanProcessor.create(spans));
    try (var telemetry = OpenTelemetrySdk.builder().setTracerProvider(tracers.build()).build()) {
      var http =
          JavaHttpClientTelemetry.create(telemetry)
              .newHttpClient(client.httpClient(HTTP, Query::of));
      http.send(request("GET").build(), BodyHandlers.discarding());
      var attributes = spans.getFinishedSpanItems().get(0).getAttributes();
      assertEquals("http://web/a%2Fb?q=%26", attributes.get(AttributeKey.stringKey("url.full")));
    }
  }

  @Test
  void connectsTwiceToTheLastInstance() throws IOException {
    var attempts = new AtomicInteger();
    // The JDK asks for cookies once in each attempt, before it connects.
    var losing =
        new CookieManager() {
          @Override
          public Map<String, List<String>> get(URI uri, Map<String, List<String>> headers)
              throws IOException {
            if (attempts.incrementAndGet() <= 3) {
              throw new HttpConnectTimeoutException("lost SYN");
            }
            return Map.of();
          }
        };
    var http = client.httpClient(HttpClient.newBuilder().cookieHandler(losing).build(), Query::of);
    var post = request("POST").build();
    var failing = http.sendAsync(post, BodyHandlers.ofString());
    member.resolve(member.backend(200));
    assertThrows(CompletionException.class, () -> result(failing));
    assertEquals(2, attempts.get());
    assertEquals("body 200", result(http.sendAsync(post, BodyHandlers.ofString())).body());
  }

  @Test
  void retriesAPostOnlyUntilItIsSent() throws IOException {
    var response = send(request("POST"));
    member.resolve(
        member.deadBackend(), member.backend(0).setPriority(1), member.backend(200).setPriority(2));
    assertInstanceOf(
        IOException.class,
        assertThrows(CompletionException.class, () -> result(response)).getCause());
    assertEquals(List.of("0 /a%2Fb?q=%26"), member.arrivals());
  }

  @Test
  void startsTheReportTimerOutsideOfAnyCall() {
    assertTrue(clock.hasTimerIn(1_000));
  }

  @Test
  void triesAtMostThreeInstances() throws Exception {
    client.pickAsync(WEB.prefer("http", "https"));
    member.resolve(
        member.backend(503), member.backend(503), member.backend(503), member.backend(503));
    assertEquals(
        "body 503",
        client
            .httpClient(HTTP, Query::of)
            .send(request("GET").build(), BodyHandlers.ofString())
            .body());
    assertEquals(3, member.arrivals().size());
  }

  @Test
  void appliesTheRequestTimeoutToTheFirstAnswer() {
    assertThrows(
        HttpTimeoutException.class,
        () ->
            client
                .httpClient()
                .send(
                    request("GET").timeout(Duration.ofMillis(1)).build(),
                    BodyHandlers.discarding()));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void grpcSkipsADeadInstance(boolean throughRegistry) throws IOException {
    var registry = new NameResolverRegistry();
    registry.register(client.nameResolverProvider());
    String name = "rollcall://staging/my_web?tag=a%26b";
    var plaintext = InsecureChannelCredentials.create();
    var channel =
        (throughRegistry
                ? Grpc.newChannelBuilder(name, plaintext, registry)
                : client.channelBuilder(name, plaintext))
            .build();
    try {
      var response =
          background(
              () ->
                  ClientCalls.blockingUnaryCall(
                      channel, Members.HEALTH, CallOptions.DEFAULT, Empty.getDefaultInstance()));
      var query =
          member.resolve(
              member.deadBackend(),
              target(member.listen(InsecureServerCredentials.create())).setPriority(1));
      assertEquals(
          List.of("staging", "my_web", "a&b"),
          List.of(query.getNamespace(), query.getService(), query.getFilter().getTags(0)));
      member.next(Members.HEALTH).send(Int32Value.of(1));
      assertEquals(1, result(response).getValue());
    } finally {
      channel.shutdownNow();
    }
  }

  private CompletableFuture<HttpResponse<String>> send(HttpRequest.Builder request) {
    return client.httpClient(HTTP, Query::of).sendAsync(request.build(), BodyHandlers.ofString());
  }

  private static HttpRequest.Builder request(String method) {
    return HttpRequest.newBuilder(URI.create("http://web/a%2Fb?q=%26"))
        .method(method, BodyPublishers.noBody());
  }
}
