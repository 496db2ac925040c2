package io.rollcall;

import java.util.concurrent.CompletableFuture;

/** As with the JDK's HTTP client, {@code cancel(true)} on a derived future also ends the call. */
final class CallFuture<T> extends CompletableFuture<T> {
  private final CompletableFuture<?> call;

  CallFuture() {
    call = this;
  }

  private CallFuture(CompletableFuture<?> call) {
    this.call = call;
  }

  @Override
  public <U> CompletableFuture<U> newIncompleteFuture() {
    return new CallFuture<>(call);
  }

  @Override
  public boolean cancel(boolean mayInterruptIfRunning) {
    boolean cancelled = super.cancel(mayInterruptIfRunning);
    if (cancelled && mayInterruptIfRunning && call != this) {
      call.cancel(true);
    }
    return cancelled;
  }
}
