package io.rollcall.spring;

import java.util.List;
import java.util.concurrent.Callable;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.ReactiveDiscoveryClient;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/** Lists services and instances off the event loop, since the first use waits for a member. */
final class RollcallReactiveDiscoveryClient implements ReactiveDiscoveryClient {
  private final RollcallDiscoveryClient discovery;

  RollcallReactiveDiscoveryClient(RollcallDiscoveryClient discovery) {
    this.discovery = discovery;
  }

  @Override
  public String description() {
    return discovery.description();
  }

  @Override
  public Flux<ServiceInstance> getInstances(String serviceId) {
    return offloaded(() -> discovery.getInstances(serviceId));
  }

  @Override
  public Flux<String> getServices() {
    return offloaded(discovery::getServices);
  }

  @Override
  public Mono<Void> reactiveProbe() {
    return Mono.empty();
  }

  private static <T> Flux<T> offloaded(Callable<List<T>> list) {
    return Mono.fromCallable(list)
        .subscribeOn(Schedulers.boundedElastic())
        .flatMapIterable(all -> all);
  }
}
