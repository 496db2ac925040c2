package io.rollcall;

import java.io.IOException;
import java.net.http.HttpResponse.BodySubscriber;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.function.Consumer;

/** Passes a response body on, and notices if it ends, is closed, or breaks before that. */
final class ObservedBody<T> implements BodySubscriber<T>, Flow.Subscription {
  private final BodySubscriber<T> subscriber;
  private final Pick pick;
  private final Consumer<Throwable> onBroken;
  private volatile Flow.Subscription subscription;
  private volatile boolean ended;

  ObservedBody(BodySubscriber<T> subscriber, Pick pick, Consumer<Throwable> onBroken) {
    this.subscriber = subscriber;
    this.pick = pick;
    this.onBroken = onBroken;
  }

  @Override
  public CompletionStage<T> getBody() {
    return subscriber.getBody();
  }

  @Override
  public void onSubscribe(Flow.Subscription subscription) {
    this.subscription = subscription;
    pick.bodyAwaited();
    subscriber.onSubscribe(this);
  }

  @Override
  public void onNext(List<ByteBuffer> buffers) {
    pick.bodyContinued();
    try {
      subscriber.onNext(buffers);
    } catch (RuntimeException e) {
      // The JDK may return the subscriber's own failure as an IOException.
      ended = true;
      throw e;
    }
  }

  @Override
  public void onError(Throwable error) {
    if (!ended && error instanceof IOException) {
      ended = true;
      onBroken.accept(error);
    }
    subscriber.onError(error);
  }

  @Override
  public void onComplete() {
    ended = true;
    pick.bodyEnded();
    subscriber.onComplete();
  }

  @Override
  public void request(long count) {
    subscription.request(count);
  }

  @Override
  public void cancel() {
    if (!ended) {
      ended = true;
      pick.bodyEnded();
    }
    subscription.cancel();
  }
}
