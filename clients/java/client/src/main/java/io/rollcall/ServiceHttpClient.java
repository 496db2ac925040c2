package io.rollcall;

import java.io.IOException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandler;
import java.net.http.HttpResponse.PushPromiseHandler;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** Sends each request to an instance of the service that its host names. */
final class ServiceHttpClient extends WrappingClient {
  private final Resolvers resolvers;
  private final OpenCalls calls;
  private final Function<String, HttpService> serviceOfHost;
  private final Map<String, HttpService> services = new ConcurrentHashMap<>();

  ServiceHttpClient(
      HttpClient delegate,
      Resolvers resolvers,
      OpenCalls calls,
      Function<String, Query> queryOfHost,
      HttpOptions options) {
    super(delegate);
    this.resolvers = resolvers;
    this.calls = calls;
    serviceOfHost =
        host ->
            new HttpService(delegate, queryOfHost.apply(host.toLowerCase(Locale.ROOT)), options);
  }

  static HttpClient defaultDelegate(Executor executor) {
    return HttpClient.newBuilder()
        // With HTTP/2, the JDK offers an upgrade, and uvicorn then drops the request's body.
        .version(HttpClient.Version.HTTP_1_1)
        .connectTimeout(Duration.ofSeconds(1))
        .executor(executor)
        .build();
  }

  @Override
  public <T> HttpResponse<T> send(HttpRequest request, BodyHandler<T> handler)
      throws IOException, InterruptedException {
    HttpService service = serviceOf(request);
    var call = new HttpCall<>(service, request, handler);
    calls.begin();
    try {
      return call.send(pick(service, request));
    } finally {
      calls.end();
    }
  }

  @Override
  public <T> CompletableFuture<HttpResponse<T>> sendAsync(
      HttpRequest request, BodyHandler<T> handler, PushPromiseHandler<T> pushes) {
    HttpService service = serviceOf(request);
    var call = new HttpCall<>(service, request, handler);
    calls.begin();
    try {
      var response = call.sendAsync(pick(service, request), pushes);
      response.whenComplete((_, _) -> calls.end());
      return response;
    } catch (RuntimeException e) {
      calls.end();
      throw e;
    }
  }

  private HttpService serviceOf(HttpRequest request) {
    if (request.uri().getPort() >= 0) {
      throw RollcallException.invalid(
          "uri", "has a port; write http://SERVICE/PATH, or use a plain HttpClient");
    }
    if (services.size() > Resolvers.MAX_QUERIES) {
      services.clear();
    }
    return services.computeIfAbsent(request.uri().getHost(), serviceOfHost);
  }

  private CompletableFuture<Pick> pick(HttpService service, HttpRequest request) {
    CompletableFuture<Pick> pick = resolvers.pick(service.query(request.uri().getScheme()));
    request
        .timeout()
        .ifPresent(
            timeout -> pick.orTimeout(TimeUnit.NANOSECONDS.convert(timeout), TimeUnit.NANOSECONDS));
    return pick;
  }
}
