package io.rollcall;

import java.io.IOException;
import java.net.Proxy;
import java.net.ProxySelector;
import java.net.SocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandler;
import java.net.http.HttpResponse.BodySubscriber;
import java.net.http.HttpResponse.BodySubscribers;
import java.net.http.HttpResponse.PushPromiseHandler;
import java.net.http.HttpResponse.ResponseInfo;
import java.net.http.HttpTimeoutException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;
import javax.net.ssl.SSLParameters;

/**
 * Calls the instances of one service with mutual TLS. It follows redirects itself, since Java would
 * follow one to {@code http://INSTANCE/} in plaintext, and expect the identity of any other host.
 */
final class SecureClient extends WrappingClient {
  /** The limit of HttpURLConnection, for which this client stands in with Spring. */
  private static final int MAX_REDIRECTS = 20;

  /** The connect timeout includes it, and the first one of a JVM is slow. */
  private static final Duration HANDSHAKE = Duration.ofSeconds(2);

  private static final Set<Integer> REDIRECTS = Set.of(301, 302, 303, 307, 308);
  private static final Set<String> OF_ORIGIN = Set.of("authorization", "cookie", "host");

  private final CallTls tls;
  private final Redirect policy;

  /** Calls with mutual TLS whose own scheme is http. */
  private final HttpClient secure;

  // Not the template itself, which must remain collectable.
  private final Supplier<HttpClient> secureForHttps;
  private final Supplier<HttpClient> elsewhere;

  SecureClient(CallTls tls, HttpClient template) {
    this(tls, template, secured(tls, template).proxy(new HttpProxies(template)).build());
  }

  private SecureClient(CallTls tls, HttpClient template, HttpClient secure) {
    super(secure);
    this.tls = tls;
    this.secure = secure;
    policy = template.followRedirects();
    secureForHttps = lazy(secured(tls, template));
    elsewhere = lazy(ServerNameClient.withoutRedirects(template));
  }

  static int portOf(URI uri) {
    return uri.getPort() >= 0 ? uri.getPort() : isHttps(uri) ? 443 : 80;
  }

  @Override
  public Redirect followRedirects() {
    return policy;
  }

  @Override
  public <T> HttpResponse<T> send(HttpRequest request, BodyHandler<T> handler)
      throws IOException, InterruptedException {
    for (var hop = new Hop<>(request, handler, null); ; hop = hop.next) {
      try {
        HttpResponse<T> response = hop.client().send(hop.onTheWire(), hop);
        if (hop.next == null) {
          return response;
        }
      } catch (IOException e) {
        if (hop.next == null) {
          throw hop.explained(e);
        }
      }
    }
  }

  /** HTTP/1.1 has no pushes. */
  @Override
  public <T> CompletableFuture<HttpResponse<T>> sendAsync(
      HttpRequest request, BodyHandler<T> handler, PushPromiseHandler<T> pushes) {
    var result = new CallFuture<HttpResponse<T>>();
    new Hop<>(request, handler, null).sendAsync(result);
    return result;
  }

  private static Builder secured(CallTls tls, HttpClient template) {
    var parameters = new SSLParameters();
    // A relay passes the bytes on, so its program may not understand HTTP/2.
    parameters.setApplicationProtocols(new String[] {"http/1.1"});
    var copy = ServerNameClient.builder(template, tls.sslContext(), parameters, tls.serverName());
    template.connectTimeout().ifPresent(timeout -> copy.connectTimeout(timeout.plus(HANDSHAKE)));
    return copy.version(Version.HTTP_1_1);
  }

  private static boolean isHttps(URI uri) {
    return "https".equalsIgnoreCase(uri.getScheme());
  }

  /** Each client has a thread. */
  private static Supplier<HttpClient> lazy(Builder settings) {
    return new Supplier<>() {
      private HttpClient built;

      @Override
      public synchronized HttpClient get() {
        if (built == null) {
          built = settings.build();
        }
        return built;
      }
    };
  }

  /** Selects the proxy as for http, since one for https usually leads out of the network. */
  private static final class HttpProxies extends ProxySelector {
    private final ProxySelector own;

    HttpProxies(HttpClient template) {
      own = template.proxy().or(() -> Optional.ofNullable(getDefault())).orElse(Builder.NO_PROXY);
    }

    @Override
    public List<Proxy> select(URI uri) {
      return own.select(withHttp(uri));
    }

    @Override
    public void connectFailed(URI uri, SocketAddress proxy, IOException error) {
      own.connectFailed(withHttp(uri), proxy, error);
    }

    private static URI withHttp(URI uri) {
      return URI.create("http:" + uri.getRawSchemeSpecificPart());
    }
  }

  /** One request of a call. Its URL is the one that it would have without a rule. */
  private final class Hop<T> implements BodyHandler<T> {
    private final HttpRequest request;
    private final BodyHandler<T> handler;
    private final URI called;
    private final int redirects;
    private final long startNanos;
    private final boolean isProtected;
    private volatile Hop<T> next;

    Hop(HttpRequest request, BodyHandler<T> handler, Hop<T> previous) {
      this.request = request;
      this.handler = handler;
      called = previous == null ? request.uri() : previous.called;
      redirects = previous == null ? 0 : previous.redirects + 1;
      startNanos = previous == null ? System.nanoTime() : previous.startNanos;
      isProtected = previous == null || protects(request.uri());
    }

    HttpClient client() {
      if (!isProtected) {
        return elsewhere.get();
      }
      return isHttps(request.uri()) ? secureForHttps.get() : secure;
    }

    HttpRequest onTheWire() {
      URI uri = request.uri();
      Optional<Duration> left =
          request
              .timeout()
              .map(all -> all.minusNanos(System.nanoTime() - startNanos))
              .map(rest -> rest.toMillis() < 1 ? Duration.ofMillis(1) : rest);
      if (!isProtected) {
        return new AttemptRequest(request, uri, left, request.version());
      }
      String query = uri.getRawQuery() == null ? "" : "?" + uri.getRawQuery();
      var https =
          URI.create("https://" + uri.getHost() + ":" + portOf(uri) + uri.getRawPath() + query);
      return new AttemptRequest(request, https, left, Optional.empty());
    }

    @Override
    public BodySubscriber<T> apply(ResponseInfo response) {
      next = targetOf(response).map(to -> redirected(to, response.statusCode())).orElse(null);
      if (next == null) {
        return handler.apply(response);
      }
      // A body of known length is worth reading, to keep the connection.
      return response.headers().firstValue("Content-Length").isPresent()
          ? BodySubscribers.replacing(null)
          : new UnreadBody<>();
    }

    void sendAsync(CompletableFuture<HttpResponse<T>> result) {
      var sent = client().sendAsync(onTheWire(), this);
      result.exceptionally(
          error -> {
            if (!sent.isDone()) {
              sent.cancel(true);
            }
            return null;
          });
      sent.whenComplete(
          (response, error) -> {
            Throwable cause = error instanceof CompletionException ? error.getCause() : error;
            if (next != null && !result.isDone()) {
              next.follow(result);
            } else if (cause == null) {
              result.complete(response);
            } else {
              result.completeExceptionally(cause instanceof IOException e ? explained(e) : cause);
            }
          });
    }

    private void follow(CompletableFuture<HttpResponse<T>> result) {
      try {
        sendAsync(result);
      } catch (RuntimeException e) {
        result.completeExceptionally(e);
      }
    }

    /** After a redirect, neither the type nor a cause may suggest that the request is unsent. */
    IOException explained(IOException error) {
      if (redirects == 0) {
        return error;
      }
      String message = "the redirect to " + request.uri().getHost() + " failed: " + error;
      return error instanceof HttpTimeoutException
          ? new HttpTimeoutException(message)
          : new IOException(message);
    }

    private boolean protects(URI uri) {
      return tls.protects(called, uri.getHost(), portOf(uri));
    }

    /** Is empty if the program gets this response. */
    private Optional<URI> targetOf(ResponseInfo response) {
      if (policy == Redirect.NEVER
          || redirects >= MAX_REDIRECTS
          || !REDIRECTS.contains(response.statusCode())) {
        return Optional.empty();
      }
      URI from = request.uri();
      try {
        return response
            .headers()
            .firstValue("Location")
            .map(from::resolve)
            .filter(to -> to.getHost() != null && to.getScheme().matches("(?i)https?"))
            .filter(to -> policy == Redirect.ALWAYS || isHttps(to) || !isHttps(from));
      } catch (IllegalArgumentException e) {
        return Optional.empty();
      }
    }

    private Hop<T> redirected(URI to, int status) {
      boolean becomesGet =
          status == 303
              ? !"HEAD".equals(request.method())
              : status < 303 && "POST".equals(request.method());
      boolean keepsOrigin =
          isProtected
              ? protects(to)
              : to.getScheme().equalsIgnoreCase(request.uri().getScheme())
                  && to.getRawAuthority().equalsIgnoreCase(request.uri().getRawAuthority());
      var copy =
          HttpRequest.newBuilder(
              request,
              (name, value) -> keepsOrigin || !OF_ORIGIN.contains(name.toLowerCase(Locale.ROOT)));
      return new Hop<>((becomesGet ? copy.GET() : copy).uri(to).build(), handler, this);
    }
  }
}
