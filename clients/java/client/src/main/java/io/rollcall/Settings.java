package io.rollcall;

import java.lang.System.Logger.Level;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The parsed settings under a prefix, which stay available during an outage. Thread-safe. Listeners
 * run in order on a thread of the client.
 *
 * @param <T> the result of the parser
 */
public final class Settings<T> implements Supplier<T>, AutoCloseable {
  private final String prefix;
  private final Function<Map<String, String>, T> parser;
  private final SettingsWatch watch;
  private final Executor callbacks;
  private final CompletableFuture<Void> ready;
  private final CompletableFuture<Void> closed;
  private final List<Consumer<? super T>> changeListeners = new CopyOnWriteArrayList<>();
  private final List<Consumer<? super RollcallException>> errorListeners =
      new CopyOnWriteArrayList<>();
  private volatile T value;
  private Map<String, String> lastInput;
  private boolean lastInputValid;

  Settings(Context context, String prefix, Function<Map<String, String>, T> parser) {
    this.prefix = prefix;
    this.parser = parser;
    callbacks = context.loop().serial();
    ready = context.loop().promise();
    closed = context.loop().promise();
    watch = new SettingsWatch(context, prefix, this);
  }

  /** Returns the last value that the parser accepted, without blocking. */
  @Override
  public T get() {
    return value;
  }

  /** Adds a listener for later values. */
  public Settings<T> onChange(Consumer<? super T> listener) {
    changeListeners.add(listener);
    return this;
  }

  /** Adds a listener for values that the parser rejects, and for a lost permission. */
  public Settings<T> onError(Consumer<? super RollcallException> listener) {
    errorListeners.add(listener);
    return this;
  }

  /** Stops following changes. The last value stays. */
  @Override
  public void close() {
    watch.loop.execute(watch::stop);
    closed.complete(null);
  }

  CompletableFuture<Void> closed() {
    return closed;
  }

  Settings<T> start() {
    watch.loop.unlessDone(
        ready,
        watch.context.timeoutMs(),
        () ->
            ready.completeExceptionally(
                RollcallException.timeout("read the settings " + prefix, watch.failure())));
    watch.loop.execute(watch::start);
    try {
      Loop.await(ready);
      return this;
    } catch (RollcallException e) {
      close();
      throw e;
    }
  }

  /** Saves only valid values, since the program could not start from others. */
  void received(Map<String, String> values, boolean provisional, Runnable save) {
    callbacks.execute(
        () -> {
          if (closed.isDone()) {
            return;
          }
          if (!values.equals(lastInput)) {
            lastInput = provisional ? null : values;
            parse(values, provisional, save);
          } else if (lastInputValid) {
            // An unchanged value may have become a secret.
            save.run();
          }
        });
  }

  /** Runs the task on a worker, after the values received so far have been parsed and saved. */
  void runInOrder(Runnable task) {
    callbacks.execute(task);
  }

  void failed(RollcallException error) {
    callbacks.execute(() -> report(error));
  }

  private void parse(Map<String, String> values, boolean provisional, Runnable save) {
    T former = value;
    lastInputValid = false;
    try {
      value = parser.apply(values);
    } catch (Throwable e) {
      // Provisional values may lack a secret or a new key, so wait for the real ones.
      if (!provisional) {
        report(
            RollcallException.invalid(
                "settings " + prefix,
                "the parser threw "
                    + e.getClass().getSimpleName()
                    + "; correct them with `rollcall config`",
                e));
      }
      return;
    }
    lastInputValid = true;
    save.run();
    if (!ready.complete(null) && !Objects.equals(former, value)) {
      changeListeners.forEach(listener -> Loop.logging(() -> listener.accept(value)).run());
    }
  }

  private void report(RollcallException error) {
    if (!ready.completeExceptionally(error)) {
      // The cause stays out of the log, since it may quote a secret.
      Loop.LOG.log(Level.WARNING, "keeping the last values: " + error.getMessage());
      errorListeners.forEach(listener -> Loop.logging(() -> listener.accept(error)).run());
    }
  }
}
