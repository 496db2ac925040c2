package io.rollcall.spring;

import io.rollcall.Query;
import io.rollcall.RollcallClient;
import io.rollcall.RollcallException;
import io.rollcall.Watch;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.springframework.cloud.client.discovery.event.HeartbeatEvent;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.scheduling.concurrent.CustomizableThreadFactory;

/** Follows the services and instances that the application has listed, and announces changes. */
final class Catalog implements AutoCloseable {
  private static final long POLL_SECONDS = 10;

  /** Watched queries are never evicted, so half of the client's limit stays free for calls. */
  private static final int MAX_WATCHES = 500;

  private final RollcallClient client;
  private final ApplicationEventPublisher events;

  /** One thread may wait for the members while the other publishes. */
  private final ScheduledThreadPoolExecutor threads;

  private final Map<Query, Watch> watches = new HashMap<>();
  private final CompletableFuture<Void> polled = new CompletableFuture<>();
  private final AtomicBoolean polling = new AtomicBoolean();
  private final AtomicBoolean announcing = new AtomicBoolean();
  private final AtomicLong heartbeats = new AtomicLong();
  private volatile List<String> services = List.of();
  private volatile RollcallException rejection;
  private boolean failing;
  private boolean overflowed;

  Catalog(RollcallClient client, ApplicationEventPublisher events) {
    this.client = client;
    this.events = events;
    var factory = new CustomizableThreadFactory("rollcall-catalog-");
    factory.setDaemon(true);
    threads = new ScheduledThreadPoolExecutor(2, factory, new ThreadPoolExecutor.DiscardPolicy());
  }

  /**
   * Completes with the last known names after the first poll. Only a rejection without names fails
   * it.
   */
  CompletableFuture<List<String>> lastServices() {
    if (!polling.getAndSet(true)) {
      threads.scheduleWithFixedDelay(this::poll, 0, POLL_SECONDS, TimeUnit.SECONDS);
    }
    return polled.thenApply(
        any -> {
          RollcallException error = rejection;
          if (error != null && services.isEmpty()) {
            throw error;
          }
          return services;
        });
  }

  /** Evicting a watch would never end: listeners list again, and each new watch announces. */
  synchronized void watch(Query query) {
    if (watches.size() < MAX_WATCHES) {
      watches.computeIfAbsent(query, key -> client.watch(key, instances -> announce()));
    } else if (!overflowed && !watches.containsKey(query)) {
      overflowed = true;
      threads.scheduleWithFixedDelay(this::announce, POLL_SECONDS, POLL_SECONDS, TimeUnit.SECONDS);
    }
  }

  synchronized boolean isWatching(Query query) {
    return watches.containsKey(query);
  }

  @Override
  public synchronized void close() {
    threads.shutdownNow();
    polled.complete(null);
    watches.values().forEach(Watch::close);
  }

  void poll() {
    try {
      List<String> former = services;
      services = List.copyOf(client.services());
      failing = false;
      rejection = null;
      if (!services.equals(former)) {
        announce();
      }
    } catch (RollcallException e) {
      if (!failing && !threads.isShutdown()) {
        Log.warn("keeping the last list of services: " + e.getMessage());
      }
      failing = true;
      rejection = e.isRetryable() || threads.isShutdown() ? null : e;
    } finally {
      polled.complete(null);
    }
  }

  private void announce() {
    if (!announcing.getAndSet(true)) {
      threads.execute(this::publish);
    }
  }

  private void publish() {
    announcing.set(false);
    try {
      events.publishEvent(new HeartbeatEvent(this, heartbeats.incrementAndGet()));
    } catch (RuntimeException e) {
      Log.warn("a listener of HeartbeatEvent failed: " + e);
    }
  }
}
