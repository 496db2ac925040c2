package io.rollcall.spring;

import io.rollcall.Query;
import io.rollcall.RollcallClient;
import io.rollcall.RollcallException;
import io.rollcall.Watch;
import java.util.LinkedHashMap;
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

  private final Map<Query, Watch> watches = new LinkedHashMap<>(16, 0.75f, true);
  private final CompletableFuture<Void> polled = new CompletableFuture<>();
  private final AtomicBoolean polling = new AtomicBoolean();
  private final AtomicBoolean announcing = new AtomicBoolean();
  private final AtomicLong heartbeats = new AtomicLong();
  private volatile List<String> services = List.of();
  private boolean failing;

  Catalog(RollcallClient client, ApplicationEventPublisher events) {
    this.client = client;
    this.events = events;
    var factory = new CustomizableThreadFactory("rollcall-catalog-");
    factory.setDaemon(true);
    threads = new ScheduledThreadPoolExecutor(2, factory, new ThreadPoolExecutor.DiscardPolicy());
  }

  /** Completes with the last known names once the first poll has ended, even in a failure. */
  CompletableFuture<List<String>> lastServices() {
    if (!polling.getAndSet(true)) {
      threads.scheduleWithFixedDelay(this::poll, 0, POLL_SECONDS, TimeUnit.SECONDS);
    }
    return polled.thenApply(any -> services);
  }

  synchronized void watch(Query query) {
    watches.computeIfAbsent(query, key -> client.watch(key, instances -> announce()));
    if (watches.size() > MAX_WATCHES) {
      watches.remove(watches.keySet().iterator().next()).close();
    }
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
      if (!services.equals(former)) {
        announce();
      }
    } catch (RollcallException e) {
      if (!failing && !threads.isShutdown()) {
        Log.warn("keeping the last list of services: " + e.getMessage());
      }
      failing = true;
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
