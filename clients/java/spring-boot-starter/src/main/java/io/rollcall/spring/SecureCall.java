package io.rollcall.spring;

import io.rollcall.CallTls;
import java.net.URI;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.client.loadbalancer.RequestDataContext;

/**
 * A client's promise to use mutual TLS if the chosen instance needs it. Without one, {@link
 * TlsGuard} stops the call.
 */
final class SecureCall {
  static final String ATTRIBUTE = SecureCall.class.getName();

  /** For the clients that pass no attributes to the load balancer. */
  private static final ScopedValue<SecureCall> BLOCKING = ScopedValue.newInstance();

  private final String service;
  private volatile Choice choice;

  private record Choice(ServiceInstance instance, CallTls tls) {}

  SecureCall(String service) {
    this.service = service;
  }

  static Optional<SecureCall> of(Request<?> request, String service) {
    return Optional.ofNullable(
            attributesOf(request).get(ATTRIBUTE) instanceof SecureCall call ? call : onThisThread())
        .filter(call -> service.equalsIgnoreCase(call.service));
  }

  static Map<String, Object> attributesOf(Request<?> request) {
    return request != null
            && request.getContext() instanceof RequestDataContext context
            && context.getClientRequest() != null
            && context.getClientRequest().getAttributes() != null
        ? context.getClientRequest().getAttributes()
        : Map.of();
  }

  static SecureCall onThisThread() {
    return BLOCKING.isBound() ? BLOCKING.get() : null;
  }

  /** With null, the calls that a transport or an interceptor makes get no promise of this one. */
  static <T, E extends Exception> T during(SecureCall call, ScopedValue.CallableOp<T, E> step)
      throws E {
    return ScopedValue.where(BLOCKING, call).call(step);
  }

  String service() {
    return service;
  }

  /** The TLS is null if the attempt needs none. */
  void chose(ServiceInstance instance, CallTls tls) {
    choice = tls == null ? null : new Choice(instance, tls);
  }

  /** Returns null if the current attempt needs none. */
  CallTls tls() {
    Choice now = choice;
    return now == null ? null : now.tls;
  }

  /** Returns the transport for the current attempt. */
  <T> T transport(T plain, Function<CallTls, T> secured) {
    Choice now = choice;
    try {
      return now == null ? plain : secured.apply(now.tls);
    } catch (RuntimeException e) {
      throw TlsGuard.unsent(now.instance, e);
    }
  }

  /** Like {@link #tls}, for a gateway, whose filters may lead the request elsewhere. */
  CallTls tlsFor(URI url) {
    Choice now = choice;
    if (now == null || url == null || url.getHost() == null) {
      return null;
    }
    int usualPort = "https".equalsIgnoreCase(url.getScheme()) ? 443 : 80;
    int port = url.getPort() < 0 ? usualPort : url.getPort();
    return now.tls.protects(now.instance.getUri(), url.getHost(), port) ? now.tls : null;
  }
}
