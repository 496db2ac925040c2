package io.rollcall.spring;

import java.util.concurrent.atomic.AtomicReference;
import reactor.core.publisher.Mono;
import reactor.netty.Connection;
import reactor.netty.http.client.HttpClient;
import reactor.netty.resources.ConnectionProvider;

/**
 * A copy of a provider of Reactor Netty, for one version of the identity. The application's own
 * would keep a pool for each version forever.
 */
final class NettyPool {
  /** Null if the application's provider cannot be copied, like the one without a pool. */
  private final ConnectionProvider provider;

  /** HttpClient's wrapper of the provider, which has the pools for HTTP/2. */
  private final Object wrapper;

  private int calls;
  private boolean retired;

  NettyPool(ConnectionProvider like) {
    var settings = like.mutate();
    provider = settings == null ? null : settings.build();
    wrapper =
        provider == null
            ? null
            : PrivateField.CONNECTION_PROVIDER.get(HttpClient.create(provider).configuration());
  }

  /** Changes the client, which must be a copy. */
  void install(HttpClient copy) {
    if (wrapper != null) {
      PrivateField.CONNECTION_PROVIDER.set(copy.configuration(), wrapper);
    }
  }

  /** Keeps the pool until the end of the response, since its disposal would fail calls. */
  Mono<Connection> counted(Mono<? extends Connection> connecting) {
    return Mono.defer(
        () -> {
          count(1);
          var end = new AtomicReference<Mono<Void>>(Mono.empty());
          return Mono.<Connection>from(connecting)
              .doOnNext(connection -> end.set(connection.onTerminate()))
              .doFinally(
                  signal -> end.get().onErrorComplete().subscribe(null, null, () -> count(-1)));
        });
  }

  synchronized void retire() {
    retired = true;
    count(0);
  }

  /** A disposed provider still works, so a late call only repeats the disposal. */
  private synchronized void count(int change) {
    calls += change;
    if (retired && calls == 0 && provider != null) {
      provider.dispose();
    }
  }
}
