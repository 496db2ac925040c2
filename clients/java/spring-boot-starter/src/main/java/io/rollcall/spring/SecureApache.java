package io.rollcall.spring;

import io.rollcall.CallTls;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.security.Principal;
import java.util.List;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.apache.hc.client5.http.HttpRoute;
import org.apache.hc.client5.http.impl.io.PoolingHttpClientConnectionManager;
import org.apache.hc.client5.http.impl.io.PoolingHttpClientConnectionManagerBuilder;
import org.apache.hc.client5.http.io.ConnectionEndpoint;
import org.apache.hc.client5.http.io.HttpClientConnectionManager;
import org.apache.hc.client5.http.io.LeaseRequest;
import org.apache.hc.client5.http.protocol.HttpClientContext;
import org.apache.hc.core5.http.HttpHost;
import org.apache.hc.core5.http.protocol.HttpContext;
import org.apache.hc.core5.io.CloseMode;
import org.apache.hc.core5.pool.PoolConcurrencyPolicy;
import org.apache.hc.core5.util.TimeValue;
import org.apache.hc.core5.util.Timeout;

/**
 * The connections of one call with Apache HttpClient. Those to the service come from a pool with
 * mutual TLS, whatever the URL's scheme. The client keeps its interceptors and its redirects.
 */
final class SecureApache implements HttpClientConnectionManager {
  /** As in Reactor Netty. The read timeout applies only after the handshake. */
  private static final int HANDSHAKE_MS = 10_000;

  private static final SecurePools<Pool> POOLS = new SecurePools<>(Pool::retire);

  private final String service;
  private final CallTls tls;
  private final URI called;
  private PoolingHttpClientConnectionManager plain;

  // A call releases each connection before it leases the next.
  private HttpClientConnectionManager current;
  private Pool secure;
  private HttpHost first;

  SecureApache(String service, CallTls tls, URI called) {
    this.service = service;
    this.tls = tls;
    this.called = called;
  }

  /** Returns a copy of the owner, whose client in that field uses these connections. */
  <T> T within(T owner, PrivateField client) {
    return client.with(
        owner, (Object given) -> PrivateField.CONNECTION_MANAGER.with(given, this::replacing));
  }

  @Override
  public LeaseRequest lease(String id, HttpRoute route, Timeout timeout, Object state) {
    HttpHost to = route.getTargetHost();
    first = first == null ? to : first;
    if (!to.equals(first) && !tls.protects(called, to.getHostName(), to.getPort())) {
      current = plain;
      return plain.lease(id, route, timeout, state);
    }
    if (route.getProxyHost() != null) {
      throw TlsGuard.unsupported(service, "Apache HttpClient with a proxy");
    }
    secure =
        POOLS.get(tls, plain, () -> new Pool(newPool(plain, tls.sslContext(), tls.serverName())));
    current = secure.connections;
    var https = new HttpHost("https", to.getHostName(), to.getPort());
    return current.lease(id, new HttpRoute(https, route.getLocalAddress(), true), timeout, state);
  }

  @Override
  public void release(ConnectionEndpoint endpoint, Object state, TimeValue validity) {
    // The client would reserve the connection for the certificate's name, and never reuse it.
    current.release(
        endpoint, current != plain && state instanceof Principal ? null : state, validity);
    if (current != plain) {
      secure.closeIdleIfRetired();
    }
  }

  @Override
  public void connect(ConnectionEndpoint endpoint, TimeValue timeout, HttpContext context)
      throws IOException {
    try {
      current.connect(endpoint, timeout, context);
    } catch (IOException e) {
      throw HttpClientContext.castOrCreate(context).getResponse() == null
          ? e
          : Failures.afterRedirect(e);
    }
  }

  @Override
  public void upgrade(ConnectionEndpoint endpoint, HttpContext context) throws IOException {
    current.upgrade(endpoint, context);
  }

  @Override
  public void close(CloseMode mode) {}

  @Override
  public void close() {}

  private Object replacing(Object given) {
    if (given.getClass() != PoolingHttpClientConnectionManager.class) {
      throw TlsGuard.unsupported(service, "this " + given.getClass().getName());
    }
    plain = (PoolingHttpClientConnectionManager) given;
    return this;
  }

  /** It is static, since a pool must not keep the plain one alive. */
  private static PoolingHttpClientConnectionManager newPool(
      PoolingHttpClientConnectionManager like, SSLContext context, String name) {
    return PoolingHttpClientConnectionManagerBuilder.create()
        // Only a lax pool has no total limit.
        .setPoolConcurrencyPolicy(
            like.getMaxTotal() == 0 ? PoolConcurrencyPolicy.LAX : PoolConcurrencyPolicy.STRICT)
        // Some kinds of pools and operators lack these two. Null selects the default.
        .setConnPoolPolicy(PrivateField.POLICY.getOrNull(PrivateField.POOL.get(like)))
        .setDnsResolver(
            PrivateField.DNS_RESOLVER.getOrNull(PrivateField.CONNECTION_OPERATOR.get(like)))
        .setMaxConnTotal(like.getMaxTotal())
        .setMaxConnPerRoute(like.getDefaultMaxPerRoute())
        .setSocketConfigResolver(PrivateField.SOCKET_CONFIG_RESOLVER.get(like))
        .setConnectionConfigResolver(PrivateField.CONNECTION_CONFIG_RESOLVER.get(like))
        .setTlsSocketStrategy(
            (socket, host, port, attachment, call) -> handshake(socket, port, context, name))
        .build();
  }

  private static SSLSocket handshake(Socket socket, int port, SSLContext context, String name)
      throws IOException {
    var secure = (SSLSocket) context.getSocketFactory().createSocket(socket, name, port, true);
    var parameters = secure.getSSLParameters();
    parameters.setServerNames(List.of(new SNIHostName(name)));
    parameters.setApplicationProtocols(new String[] {"http/1.1"});
    secure.setSSLParameters(parameters);
    int readMs = secure.getSoTimeout();
    secure.setSoTimeout(HANDSHAKE_MS);
    secure.startHandshake();
    secure.setSoTimeout(readMs);
    return secure;
  }

  private static final class Pool {
    private final PoolingHttpClientConnectionManager connections;
    private volatile boolean retired;

    Pool(PoolingHttpClientConnectionManager connections) {
      this.connections = connections;
    }

    void retire() {
      retired = true;
      closeIdleIfRetired();
    }

    void closeIdleIfRetired() {
      if (retired) {
        connections.closeIdle(TimeValue.ZERO_MILLISECONDS);
      }
    }
  }
}
