package io.rollcall.spring;

import io.rollcall.CallTls;
import java.net.http.HttpClient;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.springframework.cloud.client.loadbalancer.LoadBalancerRequest;
import org.springframework.cloud.client.loadbalancer.LoadBalancerRequestAdapter;
import org.springframework.http.HttpMethod;
import org.springframework.http.client.BufferingClientHttpRequestFactory;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpRequestFactory;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.http.client.HttpComponentsClientHttpRequestFactory;
import org.springframework.http.client.InterceptingClientHttpRequestFactory;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.http.client.ReactorClientHttpRequestFactory;
import org.springframework.http.client.SimpleClientHttpRequestFactory;

/** Gives the requests of RestTemplate and RestClient a copy of their factory with mutual TLS. */
record SecureRequests(String service, CallTls tls) {
  private static final Map<List<Object>, HttpClient> TEMPLATES = new ConcurrentHashMap<>();

  <T> LoadBalancerRequest<T> request(LoadBalancerRequest<T> given) {
    if (given instanceof LoadBalancerRequestAdapter) {
      return PrivateField.DELEGATE.with(given, (LoadBalancerRequest<T> inner) -> request(inner));
    }
    return PrivateField.REQUEST_DATA.with(
        given, (Object data) -> PrivateField.EXECUTION.with(data, this::execution));
  }

  ClientHttpRequestFactory factory(ClientHttpRequestFactory given) {
    Class<?> type = given.getClass();
    if (type == BufferingClientHttpRequestFactory.class
        || type == InterceptingClientHttpRequestFactory.class) {
      return withFactory(given);
    }
    if (type == JdkClientHttpRequestFactory.class) {
      return PrivateField.HTTP_CLIENT.with(given, tls::httpClient);
    }
    if (type == HttpComponentsClientHttpRequestFactory.class) {
      return (uri, method) ->
          new SecureApache(service, tls, uri)
              .within(given, PrivateField.HTTP_CLIENT)
              .createRequest(uri, method);
    }
    if (type == ReactorClientHttpRequestFactory.class) {
      return (uri, method) -> SecureNetty.within(given, tls, uri).createRequest(uri, method);
    }
    boolean isOfBoot = PrivateField.isSimpleFactoryOfBoot(type);
    if ((isOfBoot || type == SimpleClientHttpRequestFactory.class)
        && PrivateField.PROXY.get(given) == null) {
      Object redirects =
          isOfBoot ? PrivateField.REDIRECTS.get(PrivateField.SETTINGS.get(given)) : null;
      boolean follows = !"DONT_FOLLOW".equals(String.valueOf(redirects));
      int connectMs = PrivateField.CONNECT_TIMEOUT.get(given);
      int readMs = PrivateField.READ_TIMEOUT.get(given);
      return (uri, method) ->
          forUrlConnection(connectMs, readMs, follows && HttpMethod.GET.equals(method))
              .createRequest(uri, method);
    }
    throw TlsGuard.unsupported(service, "this " + type.getName());
  }

  /** Stands in for HttpURLConnection, which would follow redirects beyond our control. */
  ClientHttpRequestFactory forUrlConnection(int connectMs, int readMs, boolean followsRedirects) {
    HttpClient template =
        TEMPLATES.computeIfAbsent(
            List.of(connectMs, followsRedirects),
            key -> {
              var builder = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1);
              if (connectMs > 0) {
                builder.connectTimeout(Duration.ofMillis(connectMs));
              }
              if (followsRedirects) {
                builder.followRedirects(HttpClient.Redirect.NORMAL);
              }
              return builder.build();
            });
    var factory = new JdkClientHttpRequestFactory(tls.httpClient(template));
    if (readMs > 0) {
      factory.setReadTimeout(readMs);
    }
    return factory;
  }

  /** Keeps the interceptors that follow the load balancer's. */
  private ClientHttpRequestExecution execution(ClientHttpRequestExecution given) {
    if (PrivateField.isLambdaOf(ClientHttpRequestInterceptor.class, given)) {
      var later = PrivateField.captured(given, ClientHttpRequestInterceptor.class);
      var rest = execution(PrivateField.captured(given, ClientHttpRequestExecution.class));
      return (request, body) -> later.intercept(request, body, rest);
    }
    // Spring 6 keeps the factory in the enclosing request.
    return PrivateField.REQUEST_FACTORY.isIn(given)
        ? withFactory(given)
        : PrivateField.ENCLOSING_REQUEST.with(given, (Object request) -> withFactory(request));
  }

  <T> T withFactory(T owner) {
    return PrivateField.REQUEST_FACTORY.with(owner, this::factory);
  }
}
