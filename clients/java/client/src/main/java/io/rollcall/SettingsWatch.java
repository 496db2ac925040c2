package io.rollcall;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.rollcall.v1.ConfigEntry;
import io.rollcall.v1.ConfigGrpc;
import io.rollcall.v1.Consistency;
import io.rollcall.v1.ListConfigRequest;
import io.rollcall.v1.ListConfigResponse;
import io.rollcall.v1.ResponseHeader;
import io.rollcall.v1.WatchConfigRequest;
import io.rollcall.v1.WatchConfigResponse;
import java.lang.System.Logger.Level;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/**
 * Follows the keys under a prefix. If the first batch is late, it uses a stale list or the cache.
 */
final class SettingsWatch extends MemberStream<WatchConfigRequest, WatchConfigResponse> {
  static final String NEXT = "/.next";
  private static final long SILENCE_MS = 15_000;

  private final WatchConfigRequest request;
  private final Settings<?> settings;
  private final SettingsCache cache;
  private final Runnable reconnect = this::connect;
  private final Map<String, ConfigEntry> entries = new HashMap<>();
  private final List<ConfigEntry> batch = new ArrayList<>();

  /** Completes when provisional values are no longer wanted. */
  private final CompletableFuture<Void> started = new CompletableFuture<>();

  private ResponseHeader position = ResponseHeader.getDefaultInstance();
  private ResponseHeader provisional;
  private boolean rejected;

  SettingsWatch(Context context, String prefix, Settings<?> settings) {
    super(context, ConfigGrpc.getWatchMethod());
    this.settings = settings;
    request =
        WatchConfigRequest.newBuilder()
            .setNamespace(context.namespace())
            .setPrefix(prefix)
            .setInstance(context.id())
            .build();
    cache = new SettingsCache(context.cache(), request);
  }

  void start() {
    cache.find(this::startWith);
  }

  private void startWith(Optional<ListConfigResponse> saved) {
    if (started.isDone()) {
      return;
    }
    // A new cluster then sends only progress, until it has settings that replace the cached ones.
    saved
        .filter(list -> list.getEntriesCount() > 0)
        .ifPresent(list -> position = list.getHeader().toBuilder().clearRevision().build());
    context.members().returnListeners().add(reconnect);
    connect();
    loop.unlessDone(
        started, Context.STALE_AFTER_MS, () -> listStale(ListConfigResponse.newBuilder(), ""));
    loop.unlessDone(
        started,
        Math.min(Context.CACHE_AFTER_MS, context.timeoutMs() / 2),
        () -> saved.ifPresent(this::cached));
  }

  void stop() {
    context.members().returnListeners().remove(reconnect);
    started.complete(null);
    disconnect();
  }

  @Override
  void onOpen() {
    batch.clear();
    if (started.isDone()) {
      // A resumed watch without changes may begin with silence.
      expectWithin(SILENCE_MS);
    }
    send(
        request.toBuilder()
            .setResumeRevision(position.getRevision())
            .setClusterId(position.getClusterId())
            .build());
    halfClose();
  }

  @Override
  void onMessage(WatchConfigResponse response) {
    expectWithin(SILENCE_MS);
    batch.addAll(response.getEntriesList());
    if (response.getMore()) {
      return;
    }
    var reached = response.getHeader().toBuilder().setRevision(response.getToRevision()).build();
    switch (response.getKind()) {
      case CONFIG_BATCH_KIND_SNAPSHOT, CONFIG_BATCH_KIND_RESET -> {
        entries.clear();
        apply(reached);
      }
      case CONFIG_BATCH_KIND_DELTA -> apply(reached);
      case CONFIG_BATCH_KIND_PROGRESS -> position = reached;
      default -> {
        // Skipping the batch could lose a change, so start again with a snapshot.
        position = ResponseHeader.getDefaultInstance();
        leave("BAD_ANSWER", "sent an unknown kind of batch");
        return;
      }
    }
    rejected = false;
    if (reached.getAgeMs() > SILENCE_MS && hasOtherMembers()) {
      leave("NO_LEADER", "has no leader");
    } else {
      working();
    }
  }

  @Override
  void onFailure(RollcallException error) {
    if (isFinal(error) && !rejected) {
      rejected = true;
      settings.failed(error);
    }
  }

  private void apply(ResponseHeader reached) {
    batch.forEach(
        entry ->
            entries.compute(entry.getKey(), (key, former) -> entry.getDeleted() ? null : entry));
    boolean hasNewSecrets = batch.stream().anyMatch(ConfigEntry::getSecret);
    batch.clear();
    position = reached;
    started.complete(null);
    var latest =
        ListConfigResponse.newBuilder().setHeader(reached).addAllEntries(entries.values()).build();
    if (hasNewSecrets) {
      // First, since the parser may reject this change, and the program may then exit.
      settings.runInOrder(() -> cache.removeSecrets(latest));
    }
    settings.received(valuesOf(entries.values()), false, () -> cache.save(latest));
  }

  private void listStale(ListConfigResponse.Builder listed, String afterKey) {
    var query =
        ListConfigRequest.newBuilder()
            .setNamespace(request.getNamespace())
            .setPrefix(request.getPrefix())
            .setConsistency(Consistency.CONSISTENCY_STALE)
            .setMinRevision(listed.getHeader().getRevision())
            .setAfterKey(afterKey);
    var call =
        new RepeatedCall<>(context, ConfigGrpc.getListMethod(), query::build)
            .start("list settings", Members.RESPONSE_TIMEOUT_MS, context.timeoutMs());
    started.thenRun(() -> call.cancel(false));
    // Errors are left to the watch, which gets them too.
    call.thenAccept(
        page -> {
          listed.setHeader(page.getHeader()).addAllEntries(page.getEntriesList());
          if (page.getMore()) {
            listStale(listed, page.getEntries(page.getEntriesCount() - 1).getKey());
          } else if (isBetter(listed.build())) {
            offer(listed.build());
          }
        });
  }

  /** Neither an older list nor that of a new cluster without settings replaces the cache. */
  private boolean isBetter(ListConfigResponse listed) {
    ResponseHeader header = listed.getHeader();
    if (!position.getClusterId().isEmpty()
        && !position.getClusterId().equals(header.getClusterId())) {
      return !valuesOf(listed.getEntriesList()).isEmpty();
    }
    return provisional == null
        || !provisional.getClusterId().equals(header.getClusterId())
        || provisional.getRevision() <= header.getRevision();
  }

  private void cached(ListConfigResponse cached) {
    if (provisional == null && !started.isDone()) {
      Loop.LOG.log(
          Level.WARNING,
          "no member responds with settings; using the cached ones, without secrets: "
              + request.getPrefix());
      offer(cached);
    }
  }

  private void offer(ListConfigResponse listed) {
    provisional = listed.getHeader();
    settings.received(valuesOf(listed.getEntriesList()), true, () -> {});
  }

  /** Members apply releases and hide special keys only in a watch with an id. */
  private Map<String, String> valuesOf(Collection<ConfigEntry> all) {
    String prefix = request.getPrefix();
    Map<String, String> values = new TreeMap<>();
    for (ConfigEntry entry : all) {
      boolean isNext = entry.getKey().endsWith(NEXT);
      String key =
          entry.getKey().substring(0, entry.getKey().length() - (isNext ? NEXT.length() : 0));
      if (key.startsWith(prefix)
          && !entry.getLock()
          && !("/" + key).endsWith("/.schema")
          && (!isNext || isInRelease(entry.getFlags()))) {
        values.merge(
            key.substring(prefix.length()),
            entry.getValue().toStringUtf8(),
            (other, own) -> isNext ? own : other);
      }
    }
    return Collections.unmodifiableMap(values);
  }

  private boolean isInRelease(long percent) {
    try {
      byte[] hash = MessageDigest.getInstance("SHA-256").digest(context.id().getBytes(UTF_8));
      return !context.id().isEmpty()
          && Integer.toUnsignedLong(ByteBuffer.wrap(hash).getInt()) * 100 < percent << 32;
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every Java platform has SHA-256", e);
    }
  }
}
