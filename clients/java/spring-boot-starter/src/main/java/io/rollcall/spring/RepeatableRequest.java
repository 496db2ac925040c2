package io.rollcall.spring;

import java.util.ArrayList;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.springframework.cloud.client.loadbalancer.HttpRequestLoadBalancerRequest;
import org.springframework.cloud.client.loadbalancer.LoadBalancerRequest;
import org.springframework.http.HttpHeaders;

/** Lets each attempt pass the interceptors after the load balancer's as if it were the first. */
final class RepeatableRequest<T> {
  private final HttpRequestLoadBalancerRequest<T> request;
  private final Map<String, List<String>> headers;

  RepeatableRequest(HttpRequestLoadBalancerRequest<T> request) {
    this.request = request;
    this.headers = copyOf(request.getHttpRequest().getHeaders());
  }

  LoadBalancerRequest<T> nextAttempt() {
    // An interceptor that adds a header would otherwise add it twice.
    HttpHeaders present = request.getHttpRequest().getHeaders();
    if (!copyOf(present).equals(headers)) {
      present.clear();
      headers.forEach(present::addAll);
    }
    // A call without mutual TLS must not fail because Spring has changed.
    Object execution =
        PrivateField.EXECUTION.getOrNull(PrivateField.REQUEST_DATA.getOrNull(request));
    // Spring 6 walks the interceptors with one iterator, which an attempt would use up.
    if (!(PrivateField.ITERATOR.getOrNull(execution) instanceof Iterator<?> iterator)
        || !iterator.hasNext()) {
      return request;
    }
    List<Object> later = new ArrayList<>();
    iterator.forEachRemaining(later::add);
    PrivateField.ITERATOR.set(execution, later.iterator());
    Object own = PrivateField.ITERATOR.with(execution, (Object shared) -> later.iterator());
    return PrivateField.REQUEST_DATA.with(
        request, (Object data) -> PrivateField.EXECUTION.with(data, (Object shared) -> own));
  }

  private static Map<String, List<String>> copyOf(HttpHeaders headers) {
    Map<String, List<String>> copy = new LinkedHashMap<>();
    headers.forEach((name, values) -> copy.put(name, new ArrayList<>(values)));
    return copy;
  }
}
