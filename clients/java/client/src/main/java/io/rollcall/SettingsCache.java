package io.rollcall;

import static java.util.stream.Collectors.toSet;

import io.rollcall.v1.ConfigEntry;
import io.rollcall.v1.ListConfigResponse;
import io.rollcall.v1.WatchConfigRequest;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;

/**
 * The cached settings of one watch. An instance prefers its own file, which has its releases. A
 * second file serves a program whose id changes with each start.
 */
final class SettingsCache {
  /** No instance can have this id. */
  private static final String ANY_INSTANCE = "/";

  private final Cache cache;
  private final List<WatchConfigRequest> files;

  SettingsCache(Cache cache, WatchConfigRequest request) {
    this.cache = cache;
    files =
        request.getInstance().isEmpty()
            ? List.of(request)
            : List.of(request, request.toBuilder().setInstance(ANY_INSTANCE).build());
  }

  /** Passes the file to the consumer, on the loop. */
  void find(Consumer<Optional<ListConfigResponse>> consumer) {
    cache.find(files.getFirst(), files.getLast(), ListConfigResponse.parser(), consumer);
  }

  void save(ListConfigResponse latest) {
    ListConfigResponse plain = without(secretsOf(latest), latest);
    files.forEach(file -> cache.write(file, plain));
  }

  /** Removes the keys that have become secret since they were saved. Blocks. */
  void removeSecrets(ListConfigResponse latest) {
    Set<String> secrets = secretsOf(latest);
    for (WatchConfigRequest file : files) {
      cache.redact(file, ListConfigResponse.parser(), saved -> without(secrets, saved));
    }
  }

  /** A gradual release counts as secret while its key is. */
  private static Set<String> secretsOf(ListConfigResponse list) {
    return list.getEntriesList().stream()
        .filter(ConfigEntry::getSecret)
        .flatMap(entry -> Stream.of(entry.getKey(), entry.getKey() + SettingsWatch.NEXT))
        .collect(toSet());
  }

  private static ListConfigResponse without(Set<String> keys, ListConfigResponse list) {
    var rest = list.getEntriesList().stream().filter(entry -> !keys.contains(entry.getKey()));
    return list.toBuilder().clearEntries().addAllEntries(rest.toList()).build();
  }
}
