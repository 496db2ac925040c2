package io.rollcall.spring;

import io.rollcall.CallTls;
import org.springframework.cloud.client.loadbalancer.reactive.RetryableLoadBalancerExchangeFilterFunction;
import org.springframework.http.client.reactive.ClientHttpConnector;
import org.springframework.http.client.reactive.JdkClientHttpConnector;
import org.springframework.http.client.reactive.ReactorClientHttpConnector;
import org.springframework.web.reactive.function.client.ClientRequest;
import org.springframework.web.reactive.function.client.ClientResponse;
import org.springframework.web.reactive.function.client.ExchangeFilterFunction;
import org.springframework.web.reactive.function.client.ExchangeFunction;
import reactor.core.publisher.Mono;

/** Gives the requests of WebClient a copy of their connector with mutual TLS. */
record SecureExchanges(String service, CallTls tls) {
  static Mono<ClientResponse> through(
      ExchangeFilterFunction balancer, ClientRequest request, ExchangeFunction next) {
    return Mono.defer(
        () -> {
          var call = new SecureCall(request.url().getHost());
          return balancer.filter(
              ClientRequest.from(request).attribute(SecureCall.ATTRIBUTE, call).build(),
              addressed ->
                  call.transport(
                          next, tls -> new SecureExchanges(call.service(), tls).exchange(next))
                      .exchange(addressed));
        });
  }

  /** Keeps the filters that follow the load balancer's. */
  private ExchangeFunction exchange(ExchangeFunction given) {
    if (PrivateField.isLambdaOf(ExchangeFilterFunction.class, given)) {
      return PrivateField.captured(given, ExchangeFilterFunction.class)
          .apply(exchange(PrivateField.captured(given, ExchangeFunction.class)));
    }
    return PrivateField.CONNECTOR.with(given, this::connector);
  }

  private ClientHttpConnector connector(ClientHttpConnector given) {
    if (given.getClass() == JdkClientHttpConnector.class) {
      return PrivateField.HTTP_CLIENT.with(given, tls::httpClient);
    }
    if (given.getClass() == ReactorClientHttpConnector.class) {
      return (method, uri, body) -> SecureNetty.within(given, tls, uri).connect(method, uri, body);
    }
    throw TlsGuard.unsupported(service, "this " + given.getClass().getName());
  }

  /** Spring's own filter, which {@code spring.cloud.loadbalancer.retry.enabled} selects. */
  static final class WithRetries extends RetryableLoadBalancerExchangeFilterFunction {
    private final ExchangeFilterFunction balancer;

    WithRetries(RetryableLoadBalancerExchangeFilterFunction balancer) {
      super(null, null, null);
      this.balancer = balancer;
    }

    @Override
    public Mono<ClientResponse> filter(ClientRequest request, ExchangeFunction next) {
      return through(balancer, request, next);
    }
  }
}
