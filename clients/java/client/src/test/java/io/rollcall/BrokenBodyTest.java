package io.rollcall;

import static io.rollcall.ScriptedMember.result;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandler;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class BrokenBodyTest {
  private static final HttpRequest GET = HttpRequest.newBuilder(URI.create("http://web/")).build();
  private static final Query WEB = Query.of("web").prefer("http", "https");

  private final ScriptedMember member = new ScriptedMember();
  private final RollcallClient client = member.reportingClient(member.listen());
  private final HttpClient http = client.httpClient(HttpClient.newHttpClient(), Query::of);
  private final CompletableFuture<Void> breaks = new CompletableFuture<>();

  @AfterEach
  void stop() {
    client.close();
    member.close();
  }

  @ParameterizedTest
  @CsvSource({"200,false", "200,true", "500,false"})
  void countsOneError(int status, boolean async) throws IOException {
    serve(status);
    var handler = onPart(() -> breaks.complete(null));
    if (async) {
      assertThrows(CompletionException.class, () -> result(http.sendAsync(GET, handler)));
    } else {
      assertThrows(IOException.class, () -> http.send(GET, handler));
    }
    assertEquals(List.of(1, 1), member.reportedCalls());
  }

  @Test
  void countsABreakThatArrivesWithTheHeaders() throws IOException {
    serve(200);
    breaks.complete(null);
    assertThrows(IOException.class, () -> http.send(GET, BodyHandlers.ofString()));
    assertEquals(List.of(1, 1), member.reportedCalls());
  }

  @Test
  void countsAStreamAtItsHeadersAndItsBreakLater() throws Exception {
    serve(200);
    var body = http.send(GET, BodyHandlers.ofInputStream()).body();
    assertEquals(List.of(1, 0), member.reportedCalls());
    breaks.complete(null);
    assertThrows(IOException.class, body::readAllBytes);
    assertEquals(List.of(1, 1), member.reportedCalls());
  }

  @Test
  void reportsABodyAsOpenUntilItsEnd() throws Exception {
    serve(200);
    var body = http.send(GET, BodyHandlers.ofInputStream()).body();
    assertEquals(List.of(1), member.nextReport().getDigests(0).getOpenBodies().getCountsList());
    assertEquals(List.of(1), member.nextReport().getDigests(0).getOpenBodies().getCountsList());
    body.close();
    assertEquals(List.of(), member.nextReport().getDigests(0).getOpenBodies().getCountsList());
  }

  @Test
  void countsABrokenRejectionOnlyAsAnError() throws IOException {
    serve(404);
    assertThrows(IOException.class, () -> http.send(GET, onPart(() -> breaks.complete(null))));
    assertEquals(List.of(1, 1, 0), member.reportedDigest());
  }

  @ParameterizedTest
  @ValueSource(strings = {"closes", "cancels", "cancels a later stage", "is interrupted", "throws"})
  void countsNoErrorIfTheCaller(String action) throws Exception {
    serve(200);
    switch (action) {
      case "closes" -> http.send(GET, BodyHandlers.ofInputStream()).body().close();
      case "cancels" -> {
        var started = new CompletableFuture<Void>();
        var response = http.sendAsync(GET, onPart(() -> started.complete(null)));
        result(started);
        response.cancel(true);
      }
      case "cancels a later stage" -> {
        var started = new CompletableFuture<Void>();
        var response = http.sendAsync(GET, onPart(() -> started.complete(null)));
        result(started);
        response.thenApply(Object::toString).thenApply(String::length).cancel(true);
      }
      case "is interrupted" ->
          assertThrows(
              InterruptedException.class,
              () -> http.send(GET, onPart(Thread.currentThread()::interrupt)));
      default -> assertThrows(Exception.class, () -> http.send(GET, onPart(List.of()::clear)));
    }
    breaks.complete(null);
    assertEquals(List.of(1, 0), member.reportedCalls());
    assertEquals(List.of(), member.reportedCalls());
  }

  @Test
  void countsABodyAgainThatIsAbandonedAfterItsReport() throws IOException {
    serve(200);
    Pick pick = client.pick(WEB);
    pick.done(Outcome.SUCCESS);
    assertEquals(List.of(1L, 0L, 0L), member.reportedAbandoned());
    pick.bodyAbandoned();
    pick.bodyAbandoned();
    assertEquals(List.of(1L, 0L, 1L), member.reportedAbandoned());
  }

  @Test
  void countsEachPickOnceFromManyThreads() throws IOException {
    serve(200);
    IntStream.range(0, 4_000)
        .parallel()
        .forEach(
            i -> {
              Pick pick = client.pick(WEB);
              pick.done(Outcome.SUCCESS);
              for (int times = 0; times < i % 4; times++) {
                pick.bodyFailed();
              }
            });
    assertEquals(List.of(4_000, 3_000), member.reportedCalls());
  }

  private void serve(int status) throws IOException {
    client.pickAsync(WEB);
    member.resolve(member.breakingBackend(status, breaks));
  }

  private static BodyHandler<Void> onPart(Runnable action) {
    return BodyHandlers.ofByteArrayConsumer(part -> action.run());
  }
}
