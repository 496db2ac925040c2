package io.rollcall;

import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandler;
import java.net.http.HttpResponse.BodySubscriber;
import java.net.http.HttpResponse.PushPromiseHandler;
import java.net.http.HttpResponse.ResponseInfo;
import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLHandshakeException;

/** The attempts of one HTTP request, which share its timeout. */
final class HttpCall<T> {
  private final HttpService service;
  private final HttpRequest request;
  private final BodyHandler<T> handler;
  private final long startNanos = System.nanoTime();

  HttpCall(HttpService service, HttpRequest request, BodyHandler<T> handler) {
    this.service = service;
    this.request = service.withHostHeader(request);
    this.handler = Objects.requireNonNull(handler, "handler");
  }

  HttpResponse<T> send(CompletableFuture<Pick> first) throws IOException, InterruptedException {
    Attempt attempt;
    try {
      attempt = new Attempt(first.get());
    } catch (ExecutionException e) {
      throw unresolved(e.getCause());
    }
    while (true) {
      Runnable leave = Spans.enter(attempt.pick.span());
      try {
        HttpResponse<T> response = attempt.http.send(attempt.request(), attempt);
        if (attempt.next == null) {
          attempt.countBrokenBody();
          return response;
        }
      } catch (IOException e) {
        attempt.failed(e);
        if (attempt.next == null) {
          throw attempt.explained(e);
        }
      } catch (InterruptedException e) {
        attempt.pick.bodyCancelled(attempt.contentType);
        throw e;
      } finally {
        leave.run();
        if (attempt.next == null) {
          attempt.pick.done(Outcome.ABANDONED);
        }
      }
      attempt = attempt.next;
    }
  }

  CompletableFuture<HttpResponse<T>> sendAsync(
      CompletableFuture<Pick> first, PushPromiseHandler<T> pushes) {
    var result = new CallFuture<HttpResponse<T>>();
    first.whenComplete(
        (pick, error) -> {
          if (error == null) {
            new Attempt(pick).sendAsync(pushes, result);
          } else {
            result.completeExceptionally(unresolved(unwrapped(error)));
          }
        });
    return result;
  }

  /** Callers of an HttpClient expect an IOException. */
  private IOException unresolved(Throwable cause) {
    return cause instanceof TimeoutException
        ? new HttpTimeoutException(
            "no member resolved " + request.uri().getHost() + " in time; check ROLLCALL_SERVER")
        : new IOException(cause.getMessage(), cause);
  }

  private static Throwable unwrapped(Throwable error) {
    return error instanceof CompletionException ? error.getCause() : error;
  }

  private Optional<Duration> timeLeft() {
    return request.timeout().map(timeout -> timeout.minusNanos(System.nanoTime() - startNanos));
  }

  /** A body of unknown length may be a stream that can be read only once. */
  private boolean isRepeatable() {
    return Pick.isIdempotent(request.method(), request.headers().map()::containsKey)
        && request.bodyPublisher().map(body -> body.contentLength() >= 0).orElse(true);
  }

  /** Decides about a retry at the headers, so that the program's handler sees only one response. */
  private final class Attempt implements BodyHandler<T> {
    private final Pick pick;
    private final String scheme;
    private final HttpClient http;
    private final boolean isSecondName;
    private final CompletableFuture<Throwable> broken = new CompletableFuture<>();
    private volatile boolean responded;
    private volatile String contentType = "";
    private volatile Attempt next;

    Attempt(Pick pick) {
      this(pick, false);
    }

    Attempt(Pick pick, boolean isSecondName) {
      this.pick = pick;
      this.isSecondName = isSecondName;
      scheme = "https".equals(pick.destination().protocol()) ? "https" : request.uri().getScheme();
      http = service.client(scheme, pick);
    }

    HttpRequest request() throws ConnectException {
      URI uri = request.uri();
      String query = uri.getRawQuery() == null ? "" : "?" + uri.getRawQuery();
      try {
        return new AttemptRequest(
            request,
            new URI(scheme + "://" + pick.authority() + uri.getRawPath() + query)
                .parseServerAuthority(),
            timeLeft().map(left -> left.isPositive() ? left : Duration.ofMillis(1)),
            request.version());
      } catch (URISyntaxException e) {
        throw new ConnectException("Java cannot call the address " + pick.authority());
      }
    }

    @Override
    public BodySubscriber<T> apply(ResponseInfo response) {
      responded = true;
      contentType = response.headers().firstValue("Content-Type").orElse("");
      var outcome = pick.doneWithHttpStatus(response.statusCode());
      if (outcome == Outcome.UNAVAILABLE && isRepeatable()) {
        planRetry(false);
      }
      return next == null
          ? new ObservedBody<>(handler.apply(response), pick, broken::complete)
          : new UnreadBody<>();
    }

    /** Call it once the caller can no longer cancel the request, which also fails the body. */
    void countBrokenBody() {
      broken.thenAccept(
          error -> {
            if (error instanceof HttpTimeoutException) {
              pick.bodyAbandoned();
            } else {
              pick.bodyFailed();
            }
          });
    }

    void failed(Throwable error) {
      if (responded || !(error instanceof IOException)) {
        countBrokenBody();
        pick.done(Outcome.ABANDONED);
        return;
      }
      boolean inHandshake = isInHandshake(error);
      boolean unconnected =
          inHandshake
              || error instanceof ConnectException
              || error instanceof HttpConnectTimeoutException;
      // After a redirect, a failed connection does not prove that the request is unsent. With
      // mutual TLS, such an error has another type.
      boolean mayRetry =
          unconnected
              ? isRepeatable()
                  || pick.tls().isPresent()
                  || http.followRedirects() == HttpClient.Redirect.NEVER
              : isRepeatable() && !(error instanceof HttpTimeoutException);
      if (inHandshake
          && pick.tls().isEmpty()
          && service.switchName(pick.destination(), http)
          && !isSecondName
          && mayRetry) {
        next = new Attempt(pick, true);
        return;
      }
      pick.doneWithError(error);
      if (mayRetry) {
        planRetry(error instanceof HttpConnectTimeoutException);
      }
    }

    /** Java has no exception class for a server that responds in plaintext. */
    private boolean isInHandshake(Throwable error) {
      return error instanceof SSLHandshakeException
          || error.getCause() instanceof SSLHandshakeException
          || pick.tls().isPresent()
              && (error instanceof SSLException || error.getCause() instanceof SSLException)
              && String.valueOf(error.getMessage()).endsWith("plaintext connection?");
    }

    /** Under a rule, a failed handshake names the instance. */
    @SuppressWarnings("unchecked") // Callers pass IOException or Throwable.
    <E extends Throwable> E explained(E error) {
      Throwable cause = unwrapped(error);
      if (pick.tls().isEmpty() || !isInHandshake(cause)) {
        return error;
      }
      String message =
          "no TLS with instance %s at %s, which must have the identity %s: %s"
              .formatted(
                  pick.destination().id(),
                  pick.authority(),
                  pick.tls().get().identity(),
                  cause.getMessage());
      return (E) new SSLHandshakeException(message, cause);
    }

    void sendAsync(PushPromiseHandler<T> pushes, CompletableFuture<HttpResponse<T>> result) {
      if (result.isDone()) {
        return;
      }
      CompletableFuture<HttpResponse<T>> sent = start(pushes);
      result.exceptionally(
          error -> {
            pick.done(Outcome.ABANDONED);
            if (error instanceof TimeoutException) {
              pick.bodyAbandoned();
            } else if (error instanceof CancellationException) {
              pick.bodyCancelled(contentType);
            }
            if (!sent.isDone()) {
              sent.cancel(true);
            }
            return null;
          });
      sent.whenComplete(
          (response, error) -> {
            if (error != null && !result.isDone()) {
              failed(unwrapped(error));
            } else if (!result.isDone()) {
              countBrokenBody();
            }
            if (next != null) {
              next.sendAsync(pushes, result);
            } else if (error != null) {
              Spans.within(pick.parent(), () -> result.completeExceptionally(explained(error)));
            } else {
              Spans.within(pick.parent(), () -> result.complete(response));
            }
          });
    }

    private CompletableFuture<HttpResponse<T>> start(PushPromiseHandler<T> pushes) {
      Runnable leave = Spans.enter(pick.span());
      try {
        return http.sendAsync(request(), this, pushes);
      } catch (ConnectException | RuntimeException e) {
        return CompletableFuture.failedFuture(e);
      } finally {
        leave.run();
      }
    }

    private void planRetry(boolean connectTimedOut) {
      if (!timeLeft().map(Duration::isNegative).orElse(false)) {
        var retry = connectTimedOut ? pick.retryAfterConnectTimeout() : pick.retry();
        next = retry.map(Attempt::new).orElse(null);
      }
    }
  }
}
