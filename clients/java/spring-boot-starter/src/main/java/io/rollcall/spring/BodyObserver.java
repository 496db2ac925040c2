package io.rollcall.spring;

import io.rollcall.Pick;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import org.reactivestreams.Publisher;
import org.reactivestreams.Subscription;
import reactor.core.CoreSubscriber;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Operators;
import reactor.util.context.Context;

/** Reports how a response body ends. */
final class BodyObserver {
  private final Pick pick;
  private final String contentType;
  private volatile boolean stopped;
  private volatile boolean delivering;

  /** The content type is null or the header's text, since Spring throws for an invalid one. */
  BodyObserver(Pick pick, String contentType) {
    this.pick = pick;
    this.contentType = contentType;
  }

  /** Later failures are the caller's own, such as that of a read after a close. */
  void stop() {
    stopped = true;
    pick.bodyEnded();
  }

  <T> Flux<T> observe(Publisher<T> body) {
    return Flux.from(body)
        .doOnSubscribe(subscription -> pick.bodyAwaited())
        .doOnError(this::failed)
        .doOnCancel(this::cancelled)
        .doOnComplete(this::stop)
        .hide()
        .transform(Operators.<T, T>lift((source, reader) -> new Delivery<>(reader)));
  }

  InputStream observe(InputStream body) {
    return new FilterInputStream(body) {
      @Override
      public int read() throws IOException {
        return (int) observed(in::read);
      }

      @Override
      public int read(byte[] bytes, int offset, int length) throws IOException {
        return (int) observed(() -> in.read(bytes, offset, length));
      }

      @Override
      public long skip(long count) throws IOException {
        return observed(() -> in.skip(count));
      }

      @Override
      public void close() throws IOException {
        stop();
        in.close();
      }
    };
  }

  void failed(Throwable error) {
    if (stopped) {
      return;
    }
    if (Thread.currentThread().isInterrupted()) {
      pick.bodyCancelled(contentType);
    } else if (Failures.isTimeout(error) || Failures.isClosedByTimeout(error)) {
      pick.bodyAbandoned();
    } else if (Failures.isOfConnection(error)) {
      pick.bodyFailed();
    }
  }

  /** A reader that has enough cancels as it gets a part. A timeout cancels while it waits. */
  private void cancelled() {
    if (!stopped && !delivering) {
      pick.bodyCancelled(contentType);
    }
    stop();
  }

  private long observed(Read read) throws IOException {
    pick.bodyAwaited();
    try {
      long result = read.run();
      pick.bodyContinued();
      if (result < 0) {
        stop();
      }
      return result;
    } catch (IOException | RuntimeException e) {
      failed(e);
      throw e;
    }
  }

  /** Notes when the reader is being called. */
  private final class Delivery<T> implements CoreSubscriber<T> {
    private final CoreSubscriber<? super T> reader;

    Delivery(CoreSubscriber<? super T> reader) {
      this.reader = reader;
    }

    @Override
    public Context currentContext() {
      return reader.currentContext();
    }

    @Override
    public void onSubscribe(Subscription subscription) {
      delivering = true;
      reader.onSubscribe(subscription);
      delivering = false;
    }

    @Override
    public void onNext(T part) {
      pick.bodyContinued();
      delivering = true;
      reader.onNext(part);
      delivering = false;
    }

    @Override
    public void onError(Throwable error) {
      reader.onError(error);
    }

    @Override
    public void onComplete() {
      reader.onComplete();
    }
  }

  private interface Read {
    long run() throws IOException;
  }
}
