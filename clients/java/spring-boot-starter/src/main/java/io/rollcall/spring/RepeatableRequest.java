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
  private static final String DATA = "clientHttpRequestData";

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
    Object execution = fieldOf(fieldOf(request, DATA), "execution");
    // Spring 6 walks the interceptors with one iterator, which an attempt would use up.
    if (!(fieldOf(execution, "iterator") instanceof Iterator<?> iterator) || !iterator.hasNext()) {
      return request;
    }
    List<Object> later = new ArrayList<>();
    iterator.forEachRemaining(later::add);
    Internals.set(execution, "iterator", later.iterator());
    Object own = Internals.with(execution, "iterator", (Object shared) -> later.iterator());
    return Internals.with(
        request, DATA, (Object data) -> Internals.with(data, "execution", (Object shared) -> own));
  }

  /** Null if there is none: a call must not fail because Spring has changed. */
  private static Object fieldOf(Object owner, String name) {
    return owner != null && Internals.has(owner, name) ? Internals.get(owner, name) : null;
  }

  private static Map<String, List<String>> copyOf(HttpHeaders headers) {
    Map<String, List<String>> copy = new LinkedHashMap<>();
    headers.forEach((name, values) -> copy.put(name, new ArrayList<>(values)));
    return copy;
  }
}
