package io.rollcall.spring;

import io.rollcall.Outcome;
import io.rollcall.Pick;
import io.rollcall.RollcallException;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.HttpRequestLoadBalancerRequest;
import org.springframework.cloud.client.loadbalancer.LoadBalancerRequest;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.loadbalancer.blocking.client.BlockingLoadBalancerClient;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.context.ApplicationContext;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.util.ClassUtils;

/** Makes the calls of RestTemplate and RestClient, and retries unsent and idempotent ones. */
final class RetryingLoadBalancerClient extends BlockingLoadBalancerClient {
  private static final boolean HAS_GATEWAY =
      ClassUtils.isPresent(
          "org.springframework.cloud.gateway.server.mvc.common.MvcUtils",
          RetryingLoadBalancerClient.class.getClassLoader());

  private final RollcallDiscoveryClient discovery;
  private final LoadBalancerClientFactory factory;
  private final ApplicationContext application;
  private final ScopedValue<Boolean> creatingBalancer = ScopedValue.newInstance();
  private final Map<String, BooleanSupplier> onlyRollcall = new ConcurrentHashMap<>();

  RetryingLoadBalancerClient(
      LoadBalancerClientFactory factory,
      RollcallDiscoveryClient discovery,
      ApplicationContext application) {
    super(factory);
    this.factory = factory;
    this.discovery = discovery;
    this.application = application;
  }

  @Override
  public <T> ServiceInstance choose(String serviceId, Request<T> request) {
    if (HAS_GATEWAY && GatewayMvcRetries.isOfGateway(request)) {
      return GatewayMvcRetries.choose(
          application, serviceId, request, () -> checkedChoice(serviceId, request));
    }
    return checkedChoice(serviceId, request);
  }

  private ServiceInstance checkedChoice(String serviceId, Request<?> request) {
    return new TlsGuard(discovery, serviceId)
        .check(super.choose(serviceId, request), SecureCall.of(request, serviceId));
  }

  /** Sends the requests of Spring Retry, and of the application's own balancers. */
  @Override
  public <T> T execute(String serviceId, ServiceInstance chosen, LoadBalancerRequest<T> request)
      throws IOException {
    var call = new SecureCall(serviceId);
    new TlsGuard(discovery, serviceId).check(chosen, Optional.of(call));
    var sent = call.transport(request, tls -> new SecureRequests(serviceId, tls).request(request));
    // Should the rule change now, the guard stops a request that has no TLS.
    return SecureCall.during(
        sent == request ? null : call, () -> super.execute(serviceId, chosen, sent));
  }

  @Override
  public <T> T execute(String serviceId, LoadBalancerRequest<T> request) throws IOException {
    if (!(request instanceof HttpRequestLoadBalancerRequest<T> http)) {
      return super.execute(serviceId, request);
    }
    if (!usesOnlyRollcall(serviceId)) {
      return SecureCall.during(new SecureCall(serviceId), () -> super.execute(serviceId, request));
    }
    var original = http.getHttpRequest();
    boolean idempotent =
        Pick.isIdempotent(
            original.getMethod().name(), name -> original.getHeaders().getFirst(name) != null);
    Pick pick = firstPick(serviceId, "https".equals(original.getURI().getScheme()));
    var repeatable = new RepeatableRequest<>(http);
    while (true) {
      try {
        var attempt = repeatable.nextAttempt();
        T result =
            pick.tls()
                .map(tls -> new SecureRequests(serviceId, tls).request(attempt))
                .orElse(attempt)
                .apply(new RollcallInstance(serviceId, pick));
        Outcome outcome =
            pick.doneWithHttpStatus(
                result instanceof ClientHttpResponse response
                    ? response.getStatusCode().value()
                    : 200);
        Optional<Pick> next =
            idempotent && outcome == Outcome.UNAVAILABLE ? pick.retry() : Optional.empty();
        if (next.isEmpty()) {
          return observed(result, pick);
        }
        ((ClientHttpResponse) result).close();
        pick = next.get();
      } catch (IOException e) {
        pick = retry(pick, e, idempotent);
      } catch (Exception e) {
        pick.done(Outcome.ABANDONED);
        throw e instanceof RuntimeException unchecked ? unchecked : new IllegalStateException(e);
      }
    }
  }

  @SuppressWarnings("unchecked") // Interceptors know a response only by its interface.
  private static <T> T observed(T result, Pick pick) {
    return result instanceof ClientHttpResponse response
        ? (T) new ObservedResponse(response, pick)
        : result;
  }

  private boolean usesOnlyRollcall(String serviceId) {
    BooleanSupplier known = onlyRollcall.get(serviceId);
    if (known == null) {
      if (creatingBalancer.isBound()) {
        return true;
      }
      known = inspectBalancer(serviceId);
      onlyRollcall.put(serviceId, known);
    }
    return known.getAsBoolean();
  }

  /**
   * A balancer's child context notifies the application's listeners, which may call the service.
   */
  private BooleanSupplier inspectBalancer(String serviceId) {
    if (BalancerConfiguration.isDefault(application, factory, serviceId)) {
      return () -> true;
    }
    var created =
        ScopedValue.where(creatingBalancer, true).call(() -> factory.getInstance(serviceId));
    return created instanceof RollcallLoadBalancer balancer
        ? balancer::usesOnlyRollcall
        : () -> false;
  }

  private Pick firstPick(String serviceId, boolean secure) throws IOException {
    try {
      return discovery.pick(serviceId, secure);
    } catch (RollcallException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  private static Pick retry(Pick failed, IOException error, boolean idempotent) throws IOException {
    boolean interrupted = Thread.currentThread().isInterrupted();
    if (interrupted) {
      failed.done(Outcome.ABANDONED);
    } else {
      failed.doneWithError(error);
    }
    // A retry after a read timeout would multiply the caller's timeout.
    // Without mutual TLS, a failed handshake may be that of a redirect.
    boolean unsent =
        Failures.isUnsent(error, failed)
            && (failed.tls().isPresent() || !Failures.isInHandshake(error));
    if (!interrupted && (unsent || idempotent && !Failures.isTimeout(error))) {
      return Failures.retry(failed, error).orElseThrow(() -> error);
    }
    throw error;
  }
}
