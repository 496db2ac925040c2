package io.rollcall;

import static io.opentelemetry.api.common.AttributeKey.stringKey;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import com.google.protobuf.Empty;
import com.google.protobuf.Int32Value;
import io.grpc.CallOptions;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.stub.ClientCalls;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.context.Context;
import io.opentelemetry.instrumentation.javahttpclient.JavaHttpClientTelemetry;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.testing.exporter.InMemorySpanExporter;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.data.SpanData;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class TracingTest extends ClientFixture {
  private final InMemorySpanExporter spans = InMemorySpanExporter.create();
  private final OpenTelemetrySdk sdk =
      OpenTelemetrySdk.builder()
          .setTracerProvider(
              SdkTracerProvider.builder()
                  .addSpanProcessor(SimpleSpanProcessor.create(spans))
                  .build())
          .build();
  private final Span parent = sdk.getTracer("test").spanBuilder("request").startSpan();
  private final Context request = Context.root().with(parent);

  @BeforeEach
  void trace() {
    client.traceWith(CallTracer.of(sdk));
  }

  @Test
  void eachAttemptOfAFirstAsynchronousCallHasASpan() throws IOException {
    var base = JavaHttpClientTelemetry.create(sdk).newHttpClient(HttpClient.newHttpClient());
    var http = client.httpClient(base, Query::of);
    var get = HttpRequest.newBuilder(URI.create("http://web/")).build();
    var response = request.wrapSupplier(() -> http.sendAsync(get, BodyHandlers.ofString())).get();
    var good = member.backend(200).setPriority(1);
    good.getEndpointBuilder().setVersion("2.0.0");
    member.resolve(member.backend(503), good);
    result(response);
    assertEquals(Arrays.asList("UNAVAILABLE", null), recorded("error.type"));
    assertEquals(List.of("default", "default"), recorded("rollcall.namespace"));
    assertEquals(good.getEndpoint().getId(), recorded("rollcall.instance.id").get(1));
    assertEquals("2.0.0", recorded("rollcall.instance.version").get(1));
    for (SpanData attempt : childrenOf(parent.getSpanContext().getSpanId())) {
      eventually(() -> childrenOf(attempt.getSpanId()).size() == 1);
    }
  }

  @Test
  void aGrpcCallThatWaitsForItsConnectionKeepsItsTrace() {
    var channel =
        client.channelBuilder("rollcall:///web", InsecureChannelCredentials.create()).build();
    try {
      request
          .wrapSupplier(
              () ->
                  ClientCalls.futureUnaryCall(
                      channel.newCall(Members.HEALTH, CallOptions.DEFAULT),
                      Empty.getDefaultInstance()))
          .get();
      member.resolve(target(member.listen(InsecureServerCredentials.create())));
      member.next(Members.HEALTH).send(Int32Value.of(1));
      eventually(() -> recorded("rollcall.service").equals(List.of("web")));
    } finally {
      channel.shutdownNow();
    }
  }

  @Test
  void aCallBeginsNoTrace() {
    var pick = client.pickAsync(WEB);
    member.resolve(target(81));
    result(pick).done(Outcome.SUCCESS);
    assertEquals(List.of(), spans.getFinishedSpanItems());
  }

  @Test
  void tasksLeaveTheTraceThatAnAgentGivesThem() {
    var seen = new CompletableFuture<Span>();
    request.wrap(Loop.logging(() -> seen.complete(Span.current()))).run();
    assertFalse(result(seen).getSpanContext().isValid());
  }

  @Test
  void rejectsAnotherObjectThanAnSdk() {
    assertReason("INVALID_FIELD", () -> CallTracer.of(sdk.getTracer("test")));
  }

  private List<String> recorded(String key) {
    return childrenOf(parent.getSpanContext().getSpanId()).stream()
        .map(span -> span.getAttributes().get(stringKey(key)))
        .toList();
  }

  private List<SpanData> childrenOf(String id) {
    return spans.getFinishedSpanItems().stream()
        .filter(span -> span.getParentSpanId().equals(id))
        .toList();
  }
}
