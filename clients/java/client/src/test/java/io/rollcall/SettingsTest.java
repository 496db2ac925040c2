package io.rollcall;

import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.entry;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.snapshot;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.rollcall.v1.ConfigBatchKind;
import io.rollcall.v1.ConfigEntry;
import io.rollcall.v1.ConfigGrpc;
import io.rollcall.v1.DeleteConfigResponse;
import io.rollcall.v1.ListConfigResponse;
import io.rollcall.v1.PutConfigResponse;
import io.rollcall.v1.WatchConfigRequest;
import io.rollcall.v1.WatchConfigResponse;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import org.junit.jupiter.api.Test;

class SettingsTest extends ClientFixture {
  private static final ConfigBatchKind DELTA = ConfigBatchKind.CONFIG_BATCH_KIND_DELTA;

  private ScriptedCall<WatchConfigRequest, WatchConfigResponse> stream;

  @Test
  void repeatsAWriteWithItsRequestId() {
    var version = background(() -> client.putSetting("shop/a", "1"));
    var first = member.next(ConfigGrpc.getPutMethod());
    var request = first.take();
    assertFalse(request.getRequestId().isEmpty());
    first.fail(NO_LEADER);
    var second = member.next(ConfigGrpc.getPutMethod());
    assertEquals(request, second.take());
    second.send(PutConfigResponse.newBuilder().setVersion(3).build());
    assertEquals(3, result(version));

    var existed = background(() -> client.deleteSetting("shop/a"));
    member
        .next(ConfigGrpc.getDeleteMethod())
        .send(DeleteConfigResponse.newBuilder().setExisted(true).build());
    assertTrue(result(existed));
  }

  @Test
  void dropsHalfABatchAndResumes() {
    var changed = new CompletableFuture<Map<String, String>>();
    open(Function.identity(), entry("a", "1")).onChange(changed::complete);
    stream.send(snapshot(6, entry("half", "2")).setKind(DELTA).setMore(true).build());
    stream.fail(NO_LEADER);
    var request = accept();
    assertEquals(
        List.of(5L, "a", "me"),
        List.of(request.getResumeRevision(), request.getClusterId(), request.getInstance()));
    stream.send(snapshot(7, entry("a", "").setDeleted(true)).setKind(DELTA).setMore(true).build());
    stream.send(snapshot(7, entry("b", "3")).setKind(DELTA).build());
    assertEquals(Map.of("b", "3"), result(changed));
  }

  @Test
  void reopensAfterSilenceAndAfterAnUnknownBatch() {
    open(Function.identity());
    clock.advance(15_000);
    assertEquals(5, accept().getResumeRevision());
    stream.send(snapshot(6).setKindValue(99).build());
    assertEquals(0, accept().getResumeRevision());
  }

  @Test
  void keepsTheLastValidValue() {
    var failed = new CompletableFuture<RollcallException>();
    var settings =
        open(values -> Integer.parseInt(values.get("a")), entry("a", "1"))
            .onError(failed::complete);
    stream.send(snapshot(6, entry("a", "x")).build());
    assertInstanceOf(NumberFormatException.class, result(failed).getCause());
    assertEquals(1, settings.get());
    stream.send(snapshot(7, entry("a", "2")).build());
    eventually(() -> settings.get() == 2);
    assertReason("INVALID_FIELD", () -> open(values -> Integer.parseInt("x")));
  }

  @Test
  void continuesAfterAnErrorOfAParserOrListener() {
    var failed = new CompletableFuture<RollcallException>();
    var changed = new CompletableFuture<String>();
    Function<Map<String, String>, String> parser =
        values -> {
          assertFalse(values.isEmpty());
          return values.get("a");
        };
    open(parser, entry("a", "1"))
        .onError(failed::complete)
        .onChange(
            value -> {
              throw new AssertionError("expected");
            })
        .onChange(changed::complete);
    stream.send(snapshot(6).build());
    assertInstanceOf(AssertionError.class, result(failed).getCause());
    stream.send(snapshot(7, entry("a", "2")).build());
    assertEquals("2", result(changed));
  }

  @Test
  void startsFromAStaleListWithReleases() {
    var settings = background(() -> client.settings("shop/"));
    accept();
    clock.advance(2_000);
    var all =
        snapshot(
            1,
            entry(".schema", "{}"),
            entry("a", "1"),
            entry("a/.next", "2").setFlags(100),
            entry("b/.next", "3"));
    member
        .next(ConfigGrpc.getListMethod())
        .send(ListConfigResponse.newBuilder().addAllEntries(all.getEntriesList()).build());
    assertEquals(Map.of("a", "2"), result(settings).get());
  }

  @Test
  void omitsConsulLocks() {
    assertEquals(Map.of(), open(Function.identity(), entry("leader", "x").setLock(true)).get());
  }

  @Test
  void cachesOnlyValidValues() {
    restart(builder.cacheDirectory(directory));
    var failed = new CompletableFuture<RollcallException>();
    open(values -> Integer.parseInt(values.get("a")), entry("a", "1"), entry("b", "2"))
        .onError(failed::complete);
    stream.send(snapshot(6, entry("a", "1"), entry("b", "2").setSecret(true)).build());
    stream.send(snapshot(7, entry("a", "x")).build());
    result(failed);
    assertEquals(Map.of("a", "1"), restartFromCache("me"));
  }

  @Test
  void dropsANewSecretFromTheCacheWhileTheValuesStayInvalid() {
    restart(builder.cacheDirectory(directory));
    var failures = new AtomicInteger();
    open(values -> Integer.parseInt(values.get("a")), entry("a", "1"), entry("token", "t"))
        .onError(error -> failures.incrementAndGet());
    stream.send(snapshot(6, entry("a", "x"), entry("token", "t")).build());
    stream.send(snapshot(7, entry("a", "x"), entry("token", "t").setSecret(true)).build());
    // Nothing reports a repeated rejection, so a last change shows that it has been handled.
    stream.send(snapshot(8, entry("a", "y")).build());
    eventually(() -> failures.get() == 2);
    assertEquals(Map.of("a", "1"), restartFromCache("me"));
    assertEquals(Map.of("a", "1"), restartFromCache("other"));
  }

  @Test
  void dropsANewSecretFromTheCacheOfAnEarlierRun() {
    restart(builder.cacheDirectory(directory));
    open(
        Function.identity(),
        entry("a", "1"),
        entry("token", "t"),
        entry("token/.next", "t").setFlags(100));
    restart(builder);
    assertReason(
        "INVALID_FIELD",
        () -> open(values -> Integer.parseInt("x"), entry("token", "t").setSecret(true)));
    assertEquals(Map.of("a", "1"), restartFromCache("me"));
  }

  @Test
  void prefersTheCacheOfItsIdAndElseTakesTheLatest() {
    restart(builder.cacheDirectory(directory));
    open(Function.identity(), entry("a", "released"));
    restart(builder.id("other"));
    open(Function.identity(), entry("a", "1"));
    assertEquals(Map.of("a", "released"), restartFromCache("me"));
    assertEquals(Map.of("a", "1"), restartFromCache("new"));
  }

  @Test
  void keepsTheCacheOfAProgramWithoutAnIdApart() {
    restart(builder.cacheDirectory(directory).id(""));
    open(Function.identity(), entry("a", "1"));
    restart(builder.id("me"));
    open(Function.identity(), entry("a", "released"));
    assertEquals(Map.of("a", "1"), restartFromCache(""));
  }

  @Test
  void startsFromTheCacheWithoutSecrets() {
    restart(builder.cacheDirectory(directory));
    open(Function.identity(), entry("a", "1"), entry("password", "x").setSecret(true));
    assertEquals(Map.of("a", "1"), restartFromCache("me"));
  }

  @Test
  void startsFromTheCacheWhileANewClusterLacksTheSettings() {
    restart(builder.cacheDirectory(directory));
    open(Function.identity(), entry("a", "1"));
    restart(builder);
    var settings = background(() -> client.settings("shop/"));
    var request = accept();
    assertEquals(List.of(0L, "a"), List.of(request.getResumeRevision(), request.getClusterId()));
    stream.send(snapshot(0).setKind(ConfigBatchKind.CONFIG_BATCH_KIND_PROGRESS).build());
    clock.advance(2_000);
    var listed = ListConfigResponse.newBuilder();
    listed.getHeaderBuilder().setClusterId("new");
    member.next(ConfigGrpc.getListMethod()).send(listed.build());
    clock.advance(1_000);
    assertEquals(Map.of("a", "1"), result(settings).get());
    stream.send(snapshot(1, entry("b", "2")).build());
    eventually(() -> result(settings).get().equals(Map.of("b", "2")));
  }

  private Map<String, String> restartFromCache(String id) {
    restart(builder.id(id));
    var settings = background(() -> client.settings("shop/"));
    accept();
    clock.advance(3_000);
    return result(settings).get();
  }

  private <T> Settings<T> open(
      Function<Map<String, String>, T> parser, ConfigEntry.Builder... entries) {
    var settings = background(() -> client.settings("shop/", parser));
    accept();
    stream.send(snapshot(5, entries).build());
    return result(settings);
  }

  private WatchConfigRequest accept() {
    stream = member.next(ConfigGrpc.getWatchMethod());
    return stream.take();
  }
}
