package io.rollcall.spring;

import io.rollcall.Pick;
import io.rollcall.Query;
import io.rollcall.RollcallClient;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;

/** Lists and picks callable instances by Spring's service ids. */
final class RollcallDiscoveryClient implements DiscoveryClient {
  private final RollcallClient client;
  private final ServiceQueries queries;

  RollcallDiscoveryClient(RollcallClient client, ServiceQueries queries) {
    this.client = client;
    this.queries = queries;
  }

  @Override
  public String description() {
    return "Rollcall";
  }

  @Override
  public List<ServiceInstance> getInstances(String serviceId) {
    return client.destinations(queryOf(serviceId).withMetadata()).stream()
        .<ServiceInstance>map(destination -> new RollcallInstance(serviceId, destination, null))
        .toList();
  }

  @Override
  public List<String> getServices() {
    return client.services();
  }

  Pick pick(String serviceId) {
    return client.pick(queryOf(serviceId));
  }

  CompletableFuture<Pick> pickAsync(String serviceId) {
    return client.pickAsync(queryOf(serviceId));
  }

  private Query queryOf(String serviceId) {
    return queries.queryOf(serviceId).prefer("http", "https");
  }
}
