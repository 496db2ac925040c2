package io.rollcall.spring;

import io.rollcall.Outcome;
import io.rollcall.Pick;
import io.rollcall.RollcallException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.net.http.HttpTimeoutException;
import java.util.Optional;
import org.springframework.cloud.client.loadbalancer.HttpRequestLoadBalancerRequest;
import org.springframework.cloud.client.loadbalancer.LoadBalancerRequest;
import org.springframework.cloud.loadbalancer.blocking.client.BlockingLoadBalancerClient;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.http.client.ClientHttpResponse;

/** Makes the calls of RestTemplate and RestClient, and retries unsent and idempotent ones. */
final class RetryingLoadBalancerClient extends BlockingLoadBalancerClient {
  private final RollcallDiscoveryClient discovery;

  RetryingLoadBalancerClient(LoadBalancerClientFactory factory, RollcallDiscoveryClient discovery) {
    super(factory);
    this.discovery = discovery;
  }

  @Override
  public <T> T execute(String serviceId, LoadBalancerRequest<T> request) throws IOException {
    if (!(request instanceof HttpRequestLoadBalancerRequest<T> http)) {
      return super.execute(serviceId, request);
    }
    var original = http.getHttpRequest();
    boolean idempotent =
        Pick.isIdempotent(original.getMethod().name(), original.getHeaders()::containsHeader);
    Pick pick = firstPick(serviceId);
    while (true) {
      try {
        T result = request.apply(new RollcallInstance(serviceId, pick.destination(), pick));
        Outcome outcome =
            result instanceof ClientHttpResponse response
                ? Outcome.ofHttpStatus(response.getStatusCode().value())
                : Outcome.SUCCESS;
        pick.done(outcome);
        Optional<Pick> next =
            idempotent && outcome == Outcome.UNAVAILABLE ? pick.retry() : Optional.empty();
        if (next.isEmpty()) {
          return result;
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

  private Pick firstPick(String serviceId) throws IOException {
    try {
      return discovery.pick(serviceId);
    } catch (RollcallException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  private static Pick retry(Pick failed, IOException error, boolean idempotent) throws IOException {
    boolean interrupted = Thread.currentThread().isInterrupted();
    failed.done(interrupted ? Outcome.ABANDONED : Outcome.NO_RESPONSE);
    // A retry after a read timeout would multiply the caller's timeout.
    boolean timedOut =
        error instanceof HttpTimeoutException || error instanceof SocketTimeoutException;
    if (!interrupted && (isUnsent(error) || idempotent && !timedOut)) {
      return failed.retry().orElseThrow(() -> error);
    }
    throw error;
  }

  /** Each HTTP library has its own class for a connect timeout, or only a message. */
  private static boolean isUnsent(IOException error) {
    return error instanceof ConnectException
        || error instanceof NoRouteToHostException
        || error instanceof UnknownHostException
        || error.getClass().getSimpleName().endsWith("ConnectTimeoutException")
        || "connect timed out".equalsIgnoreCase(error.getMessage());
  }
}
