package io.rollcall;

import io.grpc.Status;
import java.lang.System.Logger;
import java.lang.System.Logger.Level;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * The threads and the clock of a client. One thread owns all protocol state. The program's
 * callbacks and the cache run on workers, so that they cannot delay a lease renewal. No task
 * inherits a trace.
 */
class Loop implements Executor {
  static final Logger LOG = System.getLogger("io.rollcall");

  private final long originNanos = System.nanoTime();
  private final ScheduledThreadPoolExecutor thread =
      new ScheduledThreadPoolExecutor(
          1, daemons("rollcall-loop"), new ThreadPoolExecutor.DiscardPolicy());
  private final ExecutorService workers = Executors.newCachedThreadPool(daemons("rollcall-worker"));
  private final Set<CompletableFuture<?>> promises = ConcurrentHashMap.newKeySet();

  Loop() {
    thread.setRemoveOnCancelPolicy(true);
    thread.setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
  }

  /** Monotonic milliseconds, from 1. */
  long now() {
    return (System.nanoTime() - originNanos) / 1_000_000 + 1;
  }

  @Override
  public void execute(Runnable task) {
    thread.execute(logging(task));
  }

  Future<?> after(long ms, Runnable task) {
    return thread.schedule(logging(task), ms, TimeUnit.MILLISECONDS);
  }

  /** Runs the task unless the future completes first. */
  void unlessDone(CompletableFuture<?> future, long ms, Runnable task) {
    Future<?> timer =
        after(
            ms,
            () -> {
              if (!future.isDone()) {
                task.run();
              }
            });
    future.whenComplete((value, error) -> timer.cancel(false));
  }

  void offload(Runnable task) {
    try {
      workers.execute(logging(task));
    } catch (RejectedExecutionException e) {
      // Futures must complete even after the client is closed.
      task.run();
    }
  }

  /** Returns an executor that runs its tasks on workers, in order. */
  Executor serial() {
    return new Executor() {
      private CompletableFuture<Void> last = CompletableFuture.completedFuture(null);

      @Override
      public synchronized void execute(Runnable task) {
        last = last.exceptionally(error -> null).thenRunAsync(logging(task), Loop.this::offload);
      }
    };
  }

  /** Returns a future that fails when the client closes. */
  <T> CompletableFuture<T> promise() {
    var promise = new CompletableFuture<T>();
    promises.add(promise);
    promise.whenComplete((value, error) -> promises.remove(promise));
    if (thread.isShutdown()) {
      promise.completeExceptionally(RollcallException.closed());
    }
    return promise;
  }

  /** Returns a copy for the program, whose callbacks never run on the loop. */
  <T> CompletableFuture<T> exposed(CompletableFuture<T> future) {
    return future.isDone()
        ? future.copy()
        : future.whenCompleteAsync((value, error) -> {}, this::offload);
  }

  void close() {
    thread.shutdown();
    promises.forEach(promise -> promise.completeExceptionally(RollcallException.closed()));
    workers.shutdown();
  }

  static <T> T await(CompletableFuture<T> future) {
    try {
      return future.get();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new RollcallException(Status.Code.CANCELLED, "CANCELLED", "the thread was interrupted");
    } catch (ExecutionException e) {
      throw e.getCause() instanceof RollcallException error
          ? error.rethrown()
          : new CompletionException(e.getCause());
    }
  }

  /** Waits in spite of an earlier interrupt, which is often the reason for the cleanup. */
  static void awaitCleanup(CompletableFuture<?> future) {
    boolean wasInterrupted = Thread.interrupted();
    try {
      await(future);
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** Also logs errors, and the checked exceptions of Kotlin, which an executor would hide. */
  static Runnable logging(Runnable task) {
    return () -> {
      try {
        Spans.outside(task);
      } catch (Throwable e) {
        LOG.log(Level.ERROR, "a callback failed", e);
      }
    };
  }

  private static ThreadFactory daemons(String name) {
    return task -> {
      var daemon = new Thread(task, name);
      daemon.setDaemon(true);
      return daemon;
    };
  }
}
