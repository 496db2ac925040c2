package io.rollcall.spring;

import static org.springframework.cloud.gateway.support.ServerWebExchangeUtils.GATEWAY_REQUEST_URL_ATTR;

import io.rollcall.CallTls;
import java.net.URI;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.cloud.gateway.filter.GatewayFilterChain;
import org.springframework.cloud.gateway.filter.GlobalFilter;
import org.springframework.cloud.gateway.filter.NettyRoutingFilter;
import org.springframework.cloud.gateway.filter.ReactiveLoadBalancerClientFilter;
import org.springframework.cloud.gateway.filter.WebsocketRoutingFilter;
import org.springframework.cloud.gateway.support.ServerWebExchangeUtils;
import org.springframework.core.Ordered;
import org.springframework.web.reactive.socket.client.ReactorNettyWebSocketClient;
import org.springframework.web.server.ServerWebExchange;
import reactor.core.publisher.Mono;

/** Routes the protected calls of Spring Cloud Gateway, with copies of its routing filters. */
final class SecureGateway implements GlobalFilter, Ordered {
  private static final String RESERVED = SecureGateway.class.getName();

  private final ObjectProvider<NettyRoutingFilter> http;
  private final ObjectProvider<WebsocketRoutingFilter> sockets;

  SecureGateway(
      ObjectProvider<NettyRoutingFilter> http, ObjectProvider<WebsocketRoutingFilter> sockets) {
    this.http = http;
    this.sockets = sockets;
  }

  /** Before the gateway's own two. */
  @Override
  public int getOrder() {
    return LOWEST_PRECEDENCE - 2;
  }

  @Override
  public Mono<Void> filter(ServerWebExchange exchange, GatewayFilterChain chain) {
    if (!(exchange.getAttributes().remove(RESERVED) instanceof SecureCall call)) {
      return chain.filter(exchange);
    }
    ServerWebExchangeUtils.removeAlreadyRouted(exchange);
    URI url = exchange.getRequiredAttribute(GATEWAY_REQUEST_URL_ATTR);
    if (call.tlsFor(url) == null) {
      return chain.filter(exchange);
    }
    boolean isSocket =
        url.getScheme().startsWith("ws")
            || "websocket".equalsIgnoreCase(exchange.getRequest().getHeaders().getUpgrade());
    return call.<GlobalFilter>transport(
            null,
            tls ->
                isSocket ? forSockets(call.service(), tls, url) : forHttp(call.service(), tls, url))
        .filter(exchange, chain);
  }

  private GlobalFilter forHttp(String service, CallTls tls, URI url) {
    NettyRoutingFilter stock = stock(http, NettyRoutingFilter.class, service);
    // Otherwise each copy would look them up again.
    stock.getHeadersFilters();
    return SecureNetty.within(stock, tls, url);
  }

  private GlobalFilter forSockets(String service, CallTls tls, URI url) {
    return PrivateField.WEB_SOCKET_CLIENT.with(
        stock(sockets, WebsocketRoutingFilter.class, service),
        (Object client) -> {
          if (client.getClass() != ReactorNettyWebSocketClient.class) {
            throw TlsGuard.unsupported(service, "this " + client.getClass().getName());
          }
          return SecureNetty.within(client, tls, url);
        });
  }

  /** A subclass could use another client than the one in its field. */
  private static <T> T stock(ObjectProvider<T> beans, Class<T> type, String service) {
    return beans.stream()
        .filter(bean -> bean.getClass() == type)
        .findFirst()
        .orElseThrow(
            () -> TlsGuard.unsupported(service, "a gateway without its " + type.getSimpleName()));
  }

  /** Marks a protected call as routed, so that the application's routing filters leave it alone. */
  static final class Reservation implements GlobalFilter, Ordered {
    @Override
    public int getOrder() {
      return ReactiveLoadBalancerClientFilter.LOAD_BALANCER_CLIENT_FILTER_ORDER + 1;
    }

    @Override
    public Mono<Void> filter(ServerWebExchange exchange, GatewayFilterChain chain) {
      if (exchange.getAttributes().remove(SecureCall.ATTRIBUTE) instanceof SecureCall call
          && call.tls() != null
          && !ServerWebExchangeUtils.isAlreadyRouted(exchange)) {
        ServerWebExchangeUtils.setAlreadyRouted(exchange);
        exchange.getAttributes().put(RESERVED, call);
      }
      return chain.filter(exchange);
    }
  }
}
