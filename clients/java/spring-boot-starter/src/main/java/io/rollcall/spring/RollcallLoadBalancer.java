package io.rollcall.spring;

import io.rollcall.Outcome;
import io.rollcall.RollcallException;
import java.lang.System.Logger.Level;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.CompletionContext;
import org.springframework.cloud.client.loadbalancer.DefaultResponse;
import org.springframework.cloud.client.loadbalancer.EmptyResponse;
import org.springframework.cloud.client.loadbalancer.LoadBalancerLifecycle;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.client.loadbalancer.Response;
import org.springframework.cloud.client.loadbalancer.ResponseData;
import org.springframework.cloud.loadbalancer.core.ReactorLoadBalancer;
import org.springframework.cloud.loadbalancer.core.ReactorServiceInstanceLoadBalancer;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.context.annotation.Bean;
import org.springframework.core.env.Environment;
import reactor.core.publisher.Mono;

/**
 * Picks for each call of WebClient and other clients. Spring's cached lists would miss routes and
 * drains.
 */
final class RollcallLoadBalancer
    implements ReactorServiceInstanceLoadBalancer,
        LoadBalancerLifecycle<Object, Object, ServiceInstance> {
  private final RollcallDiscoveryClient discovery;
  private final String service;

  RollcallLoadBalancer(RollcallDiscoveryClient discovery, String service) {
    this.discovery = discovery;
    this.service = service;
  }

  @Override
  @SuppressWarnings("rawtypes") // As in the interface.
  public Mono<Response<ServiceInstance>> choose(Request request) {
    return Mono.fromFuture(() -> discovery.pickAsync(service))
        .<Response<ServiceInstance>>map(
            pick -> new DefaultResponse(new RollcallInstance(service, pick.destination(), pick)))
        .onErrorResume(
            RollcallException.class,
            error -> {
              // Spring's clients turn an empty response into a 503.
              System.getLogger("io.rollcall").log(Level.WARNING, error.getMessage());
              return Mono.just(new EmptyResponse());
            });
  }

  @Override
  public void onStart(Request<Object> request) {}

  @Override
  public void onStartRequest(Request<Object> request, Response<ServiceInstance> response) {}

  @Override
  public void onComplete(CompletionContext<Object, ServiceInstance, Object> completion) {
    Response<ServiceInstance> chosen = completion.getLoadBalancerResponse();
    if (chosen != null && chosen.getServer() instanceof RollcallInstance instance) {
      instance.done(outcomeOf(completion));
    }
  }

  private static Outcome outcomeOf(CompletionContext<?, ?, ?> completion) {
    if (completion.getClientResponse() instanceof ResponseData response
        && response.getHttpStatus() != null) {
      return Outcome.ofHttpStatus(response.getHttpStatus().value());
    }
    return switch (completion.status()) {
      case SUCCESS -> Outcome.SUCCESS;
      case FAILED -> Outcome.NO_RESPONSE;
      default -> Outcome.ABANDONED;
    };
  }

  /** Spring creates a child context with this configuration for each service. */
  static class PerService {
    @Bean
    @ConditionalOnMissingBean(ReactorLoadBalancer.class)
    RollcallLoadBalancer rollcallLoadBalancer(
        RollcallDiscoveryClient discovery, Environment environment) {
      return new RollcallLoadBalancer(
          discovery, environment.getRequiredProperty(LoadBalancerClientFactory.PROPERTY_NAME));
    }
  }
}
