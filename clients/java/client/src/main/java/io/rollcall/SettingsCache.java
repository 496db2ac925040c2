package io.rollcall;

import static java.util.stream.Collectors.toSet;

import io.rollcall.v1.ConfigEntry;
import io.rollcall.v1.ListConfigResponse;
import io.rollcall.v1.WatchConfigRequest;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * The cached settings of one watch. An instance prefers its own file, which has its releases. A
 * second file serves a program whose id changes with each start.
 */
final class SettingsCache {
  private final Cache cache;
  private final WatchConfigRequest own;
  private final WatchConfigRequest shared;

  SettingsCache(Cache cache, WatchConfigRequest request) {
    this.cache = cache;
    own = request;
    shared = request.toBuilder().clearInstance().build();
  }

  /** Passes a valid file to the consumer, on the loop. */
  void read(Consumer<ListConfigResponse> consumer) {
    cache.read(own, shared, ListConfigResponse.parser(), consumer);
  }

  /**
   * Saves only valid settings, since the program could not start from others. After invalid ones,
   * it blocks to remove the keys that have become secret from the files.
   */
  void save(ListConfigResponse latest, boolean valid) {
    Set<String> secrets =
        latest.getEntriesList().stream()
            .filter(ConfigEntry::getSecret)
            .map(ConfigEntry::getKey)
            .collect(toSet());
    Predicate<ConfigEntry> isPlain = entry -> !secrets.contains(entry.getKey());
    for (WatchConfigRequest file : Set.copyOf(List.of(own, shared))) {
      if (valid) {
        cache.write(file, filter(latest, isPlain));
      } else if (!secrets.isEmpty()) {
        cache.update(file, ListConfigResponse.parser(), saved -> filter(saved, isPlain));
      }
    }
  }

  private static ListConfigResponse filter(ListConfigResponse list, Predicate<ConfigEntry> keep) {
    return list.toBuilder()
        .clearEntries()
        .addAllEntries(list.getEntriesList().stream().filter(keep).toList())
        .build();
  }
}
