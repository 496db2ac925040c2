package io.rollcall.spring;

import java.io.IOException;
import org.springframework.cloud.client.loadbalancer.RetryLoadBalancerInterceptor;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpResponse;

/**
 * Lets Spring Retry choose a protected instance. It then passes the request to {@link
 * RetryingLoadBalancerClient}, which adds the TLS.
 */
final class SecureRetryInterceptor extends RetryLoadBalancerInterceptor {
  private final RetryLoadBalancerInterceptor retries;

  SecureRetryInterceptor(RetryLoadBalancerInterceptor retries) {
    super(null, null, null, null);
    this.retries = retries;
  }

  /** Another LoadBalancerClient would send the request without TLS. */
  static RetryLoadBalancerInterceptor around(RetryLoadBalancerInterceptor retries) {
    return PrivateField.LOAD_BALANCER.getOrNull(retries) instanceof RetryingLoadBalancerClient
        ? new SecureRetryInterceptor(retries)
        : retries;
  }

  @Override
  public ClientHttpResponse intercept(
      HttpRequest request, byte[] body, ClientHttpRequestExecution execution) throws IOException {
    return SecureCall.during(
        new SecureCall(request.getURI().getHost()),
        () -> retries.intercept(request, body, execution));
  }
}
