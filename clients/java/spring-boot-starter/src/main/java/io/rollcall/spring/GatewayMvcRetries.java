package io.rollcall.spring;

import io.rollcall.Outcome;
import io.rollcall.Pick;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.URI;
import java.util.Optional;
import java.util.function.Supplier;
import org.springframework.cloud.client.DefaultServiceInstance;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.gateway.server.mvc.common.MvcUtils;
import org.springframework.cloud.gateway.server.mvc.handler.ClientHttpRequestFactoryProxyExchange;
import org.springframework.cloud.gateway.server.mvc.handler.ProxyExchangeHandlerFunction;
import org.springframework.cloud.gateway.server.mvc.handler.RestClientProxyExchange;
import org.springframework.context.ApplicationContext;
import org.springframework.context.event.ContextRefreshedEvent;
import org.springframework.web.client.ResourceAccessException;
import org.springframework.web.servlet.function.ServerRequest;
import org.springframework.web.servlet.function.ServerResponse;

/**
 * Moves the unsent requests of Spring Cloud Gateway for MVC to another instance. It also reports
 * their outcomes, since that gateway hides the chosen instance from the load balancer.
 */
final class GatewayMvcRetries extends ProxyExchangeHandlerFunction {
  private static final String INSTANCE = RollcallInstance.class.getName();
  private static final String RESPONSE_BODY = MvcUtils.CLIENT_RESPONSE_INPUT_STREAM_ATTR;

  /** No client knows it, so that a route with its own handler cannot send a call without TLS. */
  private static final String RESERVED = "with-mutual-tls-needs-the-handler-http";

  private final ProxyExchangeHandlerFunction proxy;

  GatewayMvcRetries(ProxyExchangeHandlerFunction proxy) {
    super(null, null, null);
    this.proxy = proxy;
  }

  /** The attributes of other clients may be immutable. */
  static boolean isOfGateway(Request<?> request) {
    return SecureCall.attributesOf(request).get(MvcUtils.GATEWAY_ORIGINAL_REQUEST_URL_ATTR) != null;
  }

  static ServiceInstance choose(
      ApplicationContext application,
      String service,
      Request<?> request,
      Supplier<ServiceInstance> balancer) {
    var attributes = SecureCall.attributesOf(request);
    var call = new SecureCall(service);
    attributes.put(SecureCall.ATTRIBUTE, call);
    ServiceInstance chosen = balancer.get();
    if (chosen instanceof RollcallInstance instance && instance.pick() != null) {
      attributes.put(INSTANCE, instance);
    }
    return call.transport(
        chosen,
        tls -> {
          var handler = application.getBeanProvider(ProxyExchangeHandlerFunction.class);
          if (!(handler.getIfUnique() instanceof GatewayMvcRetries)) {
            throw TlsGuard.unsupported(service, "your ProxyExchangeHandlerFunction");
          }
          return new Reserved(chosen);
        });
  }

  @Override
  public void onApplicationEvent(ContextRefreshedEvent event) {
    proxy.onApplicationEvent(event);
  }

  @Override
  public ServerResponse handle(ServerRequest request) {
    ProxyExchangeHandlerFunction handler = handlerFor(request);
    // A later filter may have chosen another URL.
    if (!(request.attributes().get(INSTANCE) instanceof RollcallInstance instance)
        || !(request.attributes().get(MvcUtils.GATEWAY_REQUEST_URL_ATTR) instanceof URI url)
        || !instance.pick().destination().authority().equals(url.getRawAuthority())) {
      return handler.handle(request);
    }
    Pick pick = instance.pick();
    var body = new TrackedBody(request);
    try {
      ServerResponse response = handler.handle(body.request());
      pick.doneWithHttpStatus(response.statusCode().value());
      // The gateway copies this stream later, after its filters.
      if (MvcUtils.<Object>getAttribute(request, RESPONSE_BODY) instanceof InputStream stream) {
        var observer = new BodyObserver(pick, response.headers().getFirst("Content-Type"));
        MvcUtils.putAttribute(request, RESPONSE_BODY, observer.observe(stream));
      }
      return response;
    } catch (ResourceAccessException | UncheckedIOException e) {
      if (body.hasFailed()) {
        pick.done(Outcome.ABANDONED);
      } else {
        pick.doneWithError(e);
      }
      if (!Failures.isUnsent(e, pick) || !body.withdraw()) {
        throw e;
      }
      Pick retry = Failures.retry(pick, e).orElseThrow(() -> e);
      var call = (SecureCall) request.attributes().get(SecureCall.ATTRIBUTE);
      var next =
          TlsGuard.checked(
              new RollcallInstance(instance.getServiceId(), retry), Optional.ofNullable(call));
      request.attributes().put(INSTANCE, next);
      // A retry never drops TLS, which a filter may have required.
      String scheme = next.isSecure() ? "https" : url.getScheme();
      MvcUtils.setRequestUrl(request, URI.create(scheme + "://" + retry.destination().authority()));
      return handle(request);
    } finally {
      pick.done(Outcome.ABANDONED);
    }
  }

  private ProxyExchangeHandlerFunction handlerFor(ServerRequest request) {
    if (!(request.attributes().get(SecureCall.ATTRIBUTE) instanceof SecureCall call)
        || !(request.attributes().get(MvcUtils.GATEWAY_REQUEST_URL_ATTR) instanceof URI url)) {
      return proxy;
    }
    if (url.getScheme() != null && url.getScheme().endsWith(RESERVED)) {
      String[] parts = url.getScheme().split("-");
      MvcUtils.setRequestUrl(
          request, URI.create(parts[0] + "://" + url.getHost() + ":" + parts[1]));
    } else if (call.tlsFor(url) == null) {
      return proxy;
    }
    return call.transport(
        proxy,
        tls ->
            PrivateField.PROXY_EXCHANGE.with(
                proxy, (Object given) -> secured(given, new SecureRequests(call.service(), tls))));
  }

  private static Object secured(Object exchange, SecureRequests secure) {
    if (exchange.getClass() == ClientHttpRequestFactoryProxyExchange.class) {
      return secure.withFactory(exchange);
    }
    if (exchange.getClass() != RestClientProxyExchange.class) {
      throw TlsGuard.unsupported(secure.service(), "this " + exchange.getClass().getName());
    }
    return PrivateField.REST_CLIENT.with(
        exchange,
        (Object client) -> {
          Object copy = PrivateField.CLIENT_REQUEST_FACTORY.with(client, secure::factory);
          // The original caches its factory there.
          PrivateField.INTERCEPTING_REQUEST_FACTORY.set(copy, null);
          return copy;
        });
  }

  /** Apache HttpClient takes an unknown scheme for plaintext, so the port is withheld too. */
  private static final class Reserved extends DefaultServiceInstance implements TlsGuard.Checked {
    private final int realPort;

    Reserved(ServiceInstance of) {
      super(
          of.getInstanceId(), of.getServiceId(), of.getHost(), 0, of.isSecure(), of.getMetadata());
      realPort = of.getPort();
    }

    @Override
    public String getScheme() {
      return (isSecure() ? "https-" : "http-") + realPort + "-" + RESERVED;
    }
  }
}
