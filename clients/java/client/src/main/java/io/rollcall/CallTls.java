package io.rollcall;

import io.rollcall.v1.CallerRule;
import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.net.http.HttpClient;
import java.security.GeneralSecurityException;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.WeakHashMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;

/**
 * Mutual TLS for calls to one service. A change of the rule or of the program's identity replaces
 * this object; then open new connections. Thread-safe.
 */
public final class CallTls {
  private final String service;
  private final Supplier<List<Destination>> instances;
  private final String identity;
  private final String serverName;
  private final KeyManager keys;
  private final TrustManager trust;
  private final SSLContext context;
  private final Map<HttpClient, HttpClient> clients = new WeakHashMap<>();
  private final CompletableFuture<Void> retired = new CompletableFuture<>();

  CallTls(
      String service, CallerRule rule, IdentityFiles files, Supplier<List<Destination>> instances) {
    this.service = service;
    this.instances = instances;
    identity = rule.getIdentity();
    serverName = rule.getServerName();
    keys = files.keys();
    trust = new IdentityTrust(files.roots(), service, identity);
    try {
      // Java resumes a session without verifying it again, so services must not share a context.
      context = SSLContext.getInstance("TLS");
      context.init(new KeyManager[] {keys}, new TrustManager[] {trust}, null);
    } catch (GeneralSecurityException e) {
      throw RollcallException.invalid("identity", "this JVM cannot use it for TLS: " + e, e);
    }
  }

  /** Returns the SPIFFE ID that the instance must have. */
  public String identity() {
    return identity;
  }

  /** Returns the DNS name in the certificates that members issue for the identity, for SNI. */
  public String serverName() {
    return serverName;
  }

  /**
   * Returns a context that presents the program's certificate, and accepts only the identity, at
   * any address.
   */
  public SSLContext sslContext() {
    return context;
  }

  /**
   * Returns a client for {@code http://ADDRESS:PORT/} of the service's instances, which it calls
   * with this TLS and HTTP/1.1. It follows redirects if the template does; see {@link #protects}.
   *
   * @param template has the other settings; reuse it, since each one gets its own connections
   */
  public synchronized HttpClient httpClient(HttpClient template) {
    return clients.computeIfAbsent(template, key -> new SecureClient(this, template));
  }

  /**
   * Returns whether a redirect needs this TLS, since it leads to the called address, to a known
   * instance or to the service's name. It may resolve a host that has the port of an instance.
   *
   * @param called the URL of the first request, with the instance's address and port
   */
  public boolean protects(URI called, String host, int port) {
    String name = host.endsWith(".") ? host.substring(0, host.length() - 1) : host;
    return name.equalsIgnoreCase(service)
        || name.equalsIgnoreCase(serverName)
        || port == SecureClient.portOf(called) && isSameHost(host, called.getHost())
        || instances.get().stream()
            .anyMatch(each -> port == each.port() && isSameHost(host, each.address()));
  }

  /**
   * Runs the action once the identity's files have changed or the client is closed, or at once if
   * that has happened. Close idle connections then, and the others after their calls.
   */
  public void whenRetired(Runnable action) {
    retired.thenRun(Loop.logging(action));
  }

  void retire() {
    synchronized (this) {
      // A shutdown would fail the calls that still hold a client. It ends once it is unreachable.
      clients.clear();
    }
    retired.complete(null);
  }

  private static boolean isSameHost(String one, String other) {
    try {
      return one.equalsIgnoreCase(other)
          || !Collections.disjoint(
              List.of(InetAddress.getAllByName(one)), List.of(InetAddress.getAllByName(other)));
    } catch (UnknownHostException e) {
      return false;
    }
  }

  KeyManager keys() {
    return keys;
  }

  TrustManager trust() {
    return trust;
  }
}
