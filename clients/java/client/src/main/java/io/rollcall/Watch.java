package io.rollcall;

import java.util.List;
import java.util.Objects;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** Passes the callable instances of a query to a listener, until it is closed. */
public final class Watch implements AutoCloseable {
  private final Runnable onAnswer = this::schedule;
  private final AtomicBoolean scheduled = new AtomicBoolean();
  private final Executor callbacks;
  private final Consumer<? super List<Destination>> listener;
  private volatile Resolver resolver;
  private volatile boolean closed;
  private List<Destination> last;

  Watch(Loop loop, Consumer<? super List<Destination>> listener) {
    this.callbacks = loop.serial();
    this.listener = Objects.requireNonNull(listener, "listener");
  }

  Watch start(Resolvers resolvers, Query query) {
    resolver = resolvers.subscribe(query, onAnswer);
    schedule();
    return this;
  }

  /** Stops the notifications. One that has begun may finish. */
  @Override
  public void close() {
    closed = true;
    resolver.listeners().remove(onAnswer);
  }

  /** A slow listener skips to the latest list, so that no queue grows. */
  private void schedule() {
    if (resolver != null && !scheduled.getAndSet(true)) {
      callbacks.execute(this::deliver);
    }
  }

  private void deliver() {
    scheduled.set(false);
    if (closed || !resolver.hasAnswer()) {
      return;
    }
    List<Destination> current = resolver.destinations();
    if (!current.equals(last)) {
      last = current;
      listener.accept(current);
    }
  }
}
