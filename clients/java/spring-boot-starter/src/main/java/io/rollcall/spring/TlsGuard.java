package io.rollcall.spring;

import io.rollcall.CallTls;
import io.rollcall.Outcome;
import java.util.Optional;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.CompletionContext;
import org.springframework.cloud.client.loadbalancer.LoadBalancerLifecycle;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.client.loadbalancer.Response;

/**
 * Tells a {@link SecureCall} which TLS its instance needs, and stops any other call that needs it.
 * As a bean, it also covers the application's own balancers.
 */
final class TlsGuard implements LoadBalancerLifecycle<Object, Object, ServiceInstance> {
  private final RollcallDiscoveryClient discovery;
  private final String service;

  /** Stands for an instance that has passed the guard. */
  interface Checked {}

  TlsGuard(RollcallDiscoveryClient discovery, String service) {
    this.discovery = discovery;
    this.service = service;
  }

  static RollcallInstance checked(RollcallInstance chosen, Optional<SecureCall> call) {
    require(chosen.getServiceId(), chosen, chosen.tls().orElse(null), call);
    return chosen;
  }

  /** The rule also covers the instances of other sources, and a supplier's copies of ours. */
  ServiceInstance check(ServiceInstance chosen, Optional<SecureCall> call) {
    if (chosen instanceof RollcallInstance own) {
      return checked(own, call);
    }
    require(service, chosen, chosen == null ? null : discovery.heldTls(service).orElse(null), call);
    return chosen;
  }

  private static void require(
      String service, ServiceInstance chosen, CallTls tls, Optional<SecureCall> call) {
    if (call.isPresent()) {
      call.get().chose(chosen, tls);
    } else if (tls != null) {
      throw unsent(chosen, unsupported(service, "this client"));
    }
  }

  /** The instance is not to blame for the error. */
  static RuntimeException unsent(ServiceInstance chosen, RuntimeException error) {
    if (chosen instanceof RollcallInstance instance && instance.pick() != null) {
      instance.pick().done(Outcome.ABANDONED);
    }
    return error;
  }

  static IllegalStateException unsupported(String service, String client) {
    return new IllegalStateException(
        service
            + " needs mutual TLS, which "
            + client
            + " cannot use; take a transport from \"Secure calls\" in Rollcall's guide for Spring"
            + " Boot, or send the requests with RollcallClient.httpClient()");
  }

  @Override
  public void onStart(Request<Object> request) {}

  @Override
  public void onStartRequest(Request<Object> request, Response<ServiceInstance> response) {
    ServiceInstance chosen = response.getServer();
    if (chosen instanceof RollcallInstance own) {
      // A pick was checked when it was made.
      if (own.pick() == null) {
        checked(own, SecureCall.of(request, own.getServiceId()));
      }
    } else if (chosen != null && !(chosen instanceof Checked)) {
      check(chosen, SecureCall.of(request, service));
    }
  }

  /** With Spring Retry and no instance, Feign would go on to call the service's name. */
  @Override
  public void onComplete(CompletionContext<Object, ServiceInstance, Object> completion) {
    if (completion.status() == CompletionContext.Status.DISCARD
        && SecureCall.of(completion.getLoadBalancerRequest(), service).isEmpty()
        && discovery.needsTls(service)) {
      throw unsupported(service, "this client");
    }
  }
}
