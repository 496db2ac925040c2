package io.rollcall;

import java.util.Comparator;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;

/**
 * A clock that only the test advances, so that no timeout depends on load. Short pauses are real.
 */
final class ManualLoop extends Loop {
  private record Timer(long at, FutureTask<Void> task) {}

  private final Queue<Timer> timers =
      new java.util.concurrent.PriorityBlockingQueue<>(16, Comparator.comparingLong(Timer::at));
  private volatile long now = 1;

  @Override
  long now() {
    return now;
  }

  @Override
  Future<?> after(long ms, Runnable task) {
    if (ms < 1_000) {
      return super.after(ms, task);
    }
    var timer = new Timer(now + ms, new FutureTask<>(logging(task), null));
    timers.add(timer);
    return timer.task;
  }

  void advance(long ms) {
    CompletableFuture.runAsync(
            () -> {
              long end = now + ms;
              while (!timers.isEmpty() && timers.peek().at <= end) {
                Timer timer = timers.remove();
                now = Math.max(now, timer.at);
                timer.task.run();
              }
              now = end;
            },
            this)
        .orTimeout(1, TimeUnit.MINUTES)
        .join();
  }

  /** Like a suspended process: time passes, but no timer runs. */
  void suspend(long ms) {
    now += ms;
  }

  boolean hasTimerIn(long ms) {
    return timers.stream().anyMatch(timer -> timer.at == now + ms && !timer.task.isDone());
  }
}
