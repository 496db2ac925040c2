package io.rollcall.spring;

import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.result;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;

import io.rollcall.CallerContract;
import io.rollcall.Identities;
import io.rollcall.Query;
import io.rollcall.RollcallClient;
import java.io.IOException;
import java.lang.ref.WeakReference;
import java.net.InetAddress;
import java.net.Socket;
import java.net.UnknownHostException;
import java.net.http.HttpClient;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.hc.client5.http.HttpRoute;
import org.apache.hc.client5.http.SystemDefaultDnsResolver;
import org.apache.hc.client5.http.impl.classic.HttpClients;
import org.apache.hc.client5.http.impl.io.PoolingHttpClientConnectionManagerBuilder;
import org.apache.hc.core5.http.HttpHost;
import org.apache.hc.core5.pool.PoolConcurrencyPolicy;
import org.apache.hc.core5.util.Timeout;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.cloud.client.loadbalancer.LoadBalancerInterceptor;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.http.HttpMethod;
import org.springframework.http.client.BufferingClientHttpRequestFactory;
import org.springframework.http.client.ClientHttpRequestFactory;
import org.springframework.http.client.HttpComponentsClientHttpRequestFactory;
import org.springframework.http.client.JdkClientHttpRequestFactory;
import org.springframework.http.client.ReactorClientHttpRequestFactory;
import org.springframework.http.client.ReactorResourceFactory;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.http.client.reactive.ClientHttpConnector;
import org.springframework.http.client.reactive.JdkClientHttpConnector;
import org.springframework.http.client.reactive.ReactorClientHttpConnector;
import org.springframework.web.client.RestClient;
import org.springframework.web.reactive.function.client.ClientRequest;
import org.springframework.web.reactive.function.client.WebClient;

/** The matrix has Feign, Spring Retry and the gateways, and other versions of Spring. */
class TransportsTest extends CallerContract {
  private final HttpClient jdk =
      HttpClient.newBuilder().followRedirects(HttpClient.Redirect.NORMAL).build();
  private final reactor.netty.http.client.HttpClient netty =
      reactor.netty.http.client.HttpClient.create()
          .followRedirect(true)
          .doOnChannelInit((observer, channel, remote) -> {});
  private ConfigurableApplicationContext context;

  @BeforeAll
  void start() {
    context =
        new SpringApplicationBuilder(StarterFixture.App.class)
            .web(WebApplicationType.NONE)
            .registerShutdownHook(false)
            .properties(springProperties())
            .run();
  }

  @AfterAll
  void stop() {
    context.close();
  }

  @Override
  protected List<Caller> callers() {
    return List.of(
        rest(Follows.GET, new SimpleClientHttpRequestFactory()),
        rest(
            Follows.ALL,
            new BufferingClientHttpRequestFactory(new JdkClientHttpRequestFactory(jdk))),
        rest(Follows.ALL, new HttpComponentsClientHttpRequestFactory()),
        rest(Follows.ALL, new ReactorClientHttpRequestFactory(netty)),
        web(Follows.ALL, new JdkClientHttpConnector(jdk)),
        web(Follows.NONE, new ReactorClientHttpConnector()),
        web(Follows.ALL, new ReactorClientHttpConnector(netty)));
  }

  @Test
  void keepsLaterInterceptorsAndFilters() throws Exception {
    String web = service("web", identities.instance("web"));
    for (Caller caller : callers()) {
      assertEquals("later", call(caller, "GET", web, "/authorization"), caller.name());
    }
  }

  @Test
  void closesFormerConnectionsAfterARenewalUnderCalls() throws Exception {
    List<Socket> sockets = new CopyOnWriteArrayList<>();
    String web = service("web", identities.forwarding(identities.instance("web"), sockets));
    var callers =
        List.of(
            rest(Follows.ALL, new HttpComponentsClientHttpRequestFactory()),
            rest(Follows.ALL, new ReactorClientHttpRequestFactory(netty)),
            web(Follows.NONE, new ReactorClientHttpConnector()));
    callers.forEach(caller -> call(caller, "GET", web, "/"));
    identities.arrivals.clear();
    var held =
        callers.stream()
            .map(
                caller ->
                    background(
                        () -> assertDoesNotThrow(() -> caller.sender().send("GET", web, "/held"))))
            .toList();
    eventually(() -> identities.arrivals.size() == callers.size());
    callers.forEach(caller -> call(caller, "GET", web, "/"));
    var former = List.copyOf(sockets);
    var tls =
        new WeakReference<>(
            context.getBean(RollcallClient.class).heldTls(Query.of(web)).orElseThrow());
    try {
      renew("rsa", callers, web);
      identities.release.complete(null);
      held.forEach(call -> assertEquals("front", result(call)));
      eventually(() -> former.stream().allMatch(Socket::isClosed));
      eventually(
          () -> {
            System.gc();
            return tls.refersTo(null);
          });
    } finally {
      renew("front", callers, web);
    }
  }

  @Test
  void keepsTheSettingsOfApachesPool() throws Exception {
    String web = service("web", identities.instance("web"));
    var lookups = new AtomicInteger();
    var lax =
        PoolingHttpClientConnectionManagerBuilder.create()
            .setPoolConcurrencyPolicy(PoolConcurrencyPolicy.LAX)
            .setMaxConnPerRoute(30)
            .setDnsResolver(
                new SystemDefaultDnsResolver() {
                  @Override
                  public InetAddress[] resolve(String host) throws UnknownHostException {
                    lookups.incrementAndGet();
                    return super.resolve(host);
                  }
                })
            .build();
    var factory =
        new HttpComponentsClientHttpRequestFactory(
            HttpClients.custom().setConnectionManager(lax).build());
    assertEquals("front", call(rest(Follows.ALL, factory), "GET", web, "/"));
    assertEquals(1, lookups.get());

    var tls = context.getBean(RollcallClient.class).heldTls(Query.of(web)).orElseThrow();
    var secure = new SecureApache(web, tls, url("127.0.0.1:1", "/"));
    secure.within(factory, PrivateField.HTTP_CLIENT);
    var route = new HttpRoute(new HttpHost("127.0.0.1", 1));
    // A lease does not connect. A strict pool would allow 25.
    for (int count = 0; count < 30; count++) {
      secure.lease("", route, Timeout.ofSeconds(1), null).get(Timeout.ofSeconds(1));
    }
  }

  @Test
  void startsALazyConnectorOnce() throws Exception {
    String web = service("web", identities.instance("web"));
    var starts = new AtomicInteger();
    var connector =
        new ReactorClientHttpConnector(
            new ReactorResourceFactory(),
            client -> {
              starts.incrementAndGet();
              return client;
            });
    Caller caller = web(Follows.NONE, connector);
    call(caller, "GET", web, "/");
    call(caller, "GET", web, "/");
    assertEquals(1, starts.get());
  }

  /** Calls until each caller has the new certificate. */
  private void renew(String name, List<Caller> callers, String service) throws IOException {
    Identities.replace(identity, Identities.certificate(name) + Identities.key(name));
    eventually(
        () ->
            callers.stream()
                    .filter(caller -> name.equals(call(caller, "POST", service, "/")))
                    .count()
                == callers.size());
  }

  private Caller rest(Follows follows, ClientHttpRequestFactory factory) {
    var client =
        RestClient.builder()
            .requestFactory(factory)
            .requestInterceptor(context.getBean(LoadBalancerInterceptor.class))
            .requestInterceptor(
                (request, body, next) -> {
                  // Apache HttpClient follows no redirect to another host with this header.
                  if ("/authorization".equals(request.getURI().getPath())) {
                    request.getHeaders().set("Authorization", "later");
                  }
                  return next.execute(request, body);
                })
            .build();
    return new Caller(
        factory.getClass().getSimpleName(),
        follows,
        true,
        (method, service, path) -> {
          var request = client.method(HttpMethod.valueOf(method)).uri("http://" + service + path);
          return ("POST".equals(method) ? request.body("order") : request)
              .retrieve()
              .body(String.class);
        });
  }

  private Caller web(Follows follows, ClientHttpConnector connector) {
    var client =
        context
            .getBean(WebClient.Builder.class)
            .clone()
            .clientConnector(connector)
            .filter(
                (request, next) ->
                    next.exchange(
                        ClientRequest.from(request).header("Authorization", "later").build()))
            .build();
    return new Caller(
        connector.getClass().getSimpleName(),
        follows,
        true,
        (method, service, path) -> {
          var request = client.method(HttpMethod.valueOf(method)).uri("http://" + service + path);
          return ("POST".equals(method) ? request.bodyValue("order") : request)
              .retrieve()
              .bodyToMono(String.class)
              .block();
        });
  }
}
