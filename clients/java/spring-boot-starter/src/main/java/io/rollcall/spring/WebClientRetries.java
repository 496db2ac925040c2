package io.rollcall.spring;

import java.util.List;
import org.springframework.cloud.client.loadbalancer.reactive.LoadBalancerClientRequestTransformer;
import org.springframework.cloud.client.loadbalancer.reactive.ReactorLoadBalancerExchangeFilterFunction;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.web.reactive.function.client.ClientRequest;
import org.springframework.web.reactive.function.client.ClientResponse;
import org.springframework.web.reactive.function.client.ExchangeFunction;
import org.springframework.web.reactive.function.client.WebClientRequestException;
import reactor.core.publisher.Mono;

/** Moves the unsent requests of a load-balanced WebClient to another instance. */
final class WebClientRetries extends ReactorLoadBalancerExchangeFilterFunction {
  WebClientRetries(
      LoadBalancerClientFactory factory, List<LoadBalancerClientRequestTransformer> transformers) {
    super(factory, transformers);
  }

  @Override
  public Mono<ClientResponse> filter(ClientRequest request, ExchangeFunction next) {
    return Mono.defer(
        () -> {
          var attempts = new Attempts(request.url().toString());
          return attempts.retrying(
              () -> super.filter(request, next),
              error ->
                  error instanceof WebClientRequestException failure
                      && attempts.isCalling(failure.getUri()));
        });
  }
}
