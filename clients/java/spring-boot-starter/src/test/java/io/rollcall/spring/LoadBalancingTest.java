package io.rollcall.spring;

import static io.rollcall.ScriptedMember.answer;
import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.rollcall.Outcome;
import io.rollcall.Pick;
import io.rollcall.Query;
import io.rollcall.ScriptedMember;
import io.rollcall.v1.TrafficGrpc;
import java.io.IOException;
import java.net.ConnectException;
import java.net.http.HttpConnectTimeoutException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.springframework.cloud.client.DefaultServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.discovery.composite.CompositeDiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.cloud.loadbalancer.core.ServiceInstanceListSupplier;
import org.springframework.cloud.loadbalancer.support.ServiceInstanceListSuppliers;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.ContextRefreshedEvent;
import org.springframework.context.event.EventListener;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.http.client.SimpleClientHttpRequestFactory;
import org.springframework.http.client.reactive.JdkClientHttpConnector;
import org.springframework.web.client.HttpClientErrorException;
import org.springframework.web.client.HttpServerErrorException;
import org.springframework.web.client.RestTemplate;
import org.springframework.web.reactive.function.client.WebClient;
import reactor.core.publisher.Mono;

@SuppressWarnings("removal") // Many applications still use RestTemplate.
class LoadBalancingTest extends StarterFixture {
  @Test
  void obeysASupplierOfTheMainContextAndFindsUnusedSources() {
    context =
        scripted()
            .sources(CustomSupplier.class)
            .initializers(
                (GenericApplicationContext beans) ->
                    beans.registerBean(
                        "other",
                        DiscoveryClient.class,
                        () -> new CompositeDiscoveryClient(new ArrayList<>())))
            .run();
    var balancer = context.getBean(LoadBalancerClient.class);
    assertEquals(99, result(background(() -> balancer.choose("custom"))).getPort());
    assertEquals(List.of("other"), BalancerConfiguration.unusedSources(context));
  }

  @ParameterizedTest
  @CsvSource({"default,1", "weighted,2"})
  void letsARefreshListenerCall(String policy, int calls) throws IOException {
    var application =
        scripted("spring.cloud.loadbalancer.configurations=" + policy).sources(WarmUp.class);
    var started = background(application::run);
    member.resolve(member.backend(200));
    context = result(started);
    assertEquals(calls, member.arrivals().size());
  }

  @Test
  void keepsAttemptsFromCallsToOtherServices() {
    try (var client = ScriptedMember.scriptedClient(address)) {
      var discovery = new RollcallDiscoveryClient(client, Query::of, null);
      var balancer = new RollcallLoadBalancer(discovery, "web", null);
      var attempts = new Attempts("lb://other");
      var nested = attempts.retrying(balancer::choose, error -> true).toFuture();
      member.resolve(target(81), target(82));
      result(nested);
      assertFalse(attempts.planRetry(new ConnectException()));
    }
  }

  @Test
  void connectsTwiceToTheLastInstance() throws IOException {
    context = withScriptedClient();
    var lost = new AtomicBoolean(true);
    var timeout = new HttpConnectTimeoutException("lost SYN");
    var template = context.getBean(RestTemplate.class);
    template.setRequestFactory(
        (uri, method) -> {
          if (lost.getAndSet(false)) {
            throw timeout;
          }
          return new SimpleClientHttpRequestFactory().createRequest(uri, method);
        });
    var body = background(() -> template.postForObject("http://web/", "", String.class));
    member.resolve(member.backend(200));
    assertEquals("body 200", result(body));

    lost.set(true);
    var web = context.getBean(WebClient.Builder.class);
    web.clientConnector(
        (method, uri, write) ->
            lost.getAndSet(false)
                ? Mono.error(timeout)
                : new JdkClientHttpConnector().connect(method, uri, write));
    var response = web.build().post().uri("http://web/").retrieve();
    assertEquals("body 200", result(response.bodyToMono(String.class).toFuture()));
  }

  @Test
  void restTemplateRetriesAPostOnlyUntilItIsSent() throws IOException {
    context =
        withScriptedClient(
            "rollcall.services.web.tags=blue", "rollcall.services.web.namespace=staging");
    var template = context.getBean(RestTemplate.class);
    var post =
        background(
            () ->
                assertThrows(
                    HttpServerErrorException.class,
                    () -> template.postForObject("http://web/a", "", String.class)));
    var query =
        member.resolve(
            member.deadBackend(),
            member.backend(503).setPriority(1),
            member.backend(200).setPriority(2));
    result(post);
    assertEquals(
        List.of("staging", "blue"), List.of(query.getNamespace(), query.getFilter().getTags(0)));
    assertEquals(List.of("503 /a"), member.arrivals());
    assertEquals("body 200", template.getForObject("http://web/a", String.class));
  }

  @Test
  void keepsTheShareOfASlowInstanceIfAPropertySaysSo() {
    context = application("rollcall.pass-over-slow=false").run();
    var discovery = context.getBean(RollcallDiscoveryClient.class);
    discovery.pickAsync("web", false);
    member.resolve(target(81), target(82));
    Supplier<Pick> picks = () -> discovery.pick("web", false);
    Pick slow = ScriptedMember.pickOf(picks, 81);
    LockSupport.parkNanos(300_000_000);
    slow.done(Outcome.SUCCESS);
    Supplier<Pick> fast =
        () -> {
          Pick pick = picks.get();
          if (pick.destination().port() == 82) {
            pick.done(Outcome.SUCCESS);
          }
          return pick;
        };
    assertEquals(50, ScriptedMember.percentOf(fast, 81), 4);
  }

  @Test
  void reportsClientErrors() throws IOException {
    context = withScriptedClient();
    var web = context.getBean(WebClient.Builder.class).build();
    var body =
        web.get()
            .uri("http://web/")
            .exchangeToMono(response -> response.bodyToMono(String.class))
            .toFuture();
    member.resolve(member.backend(404));
    assertEquals("body 404", result(body));
    var template = context.getBean(RestTemplate.class);
    assertThrows(
        HttpClientErrorException.class, () -> template.getForObject("http://web/", String.class));
    assertEquals(List.of(2, 0, 2), member.reportedDigest());
  }

  @Test
  void webClientAvoidsAFailedInstance() throws IOException {
    context = withScriptedClient();
    var web = context.getBean(WebClient.Builder.class).build();
    var body = web.get().uri("http://web/").retrieve().bodyToMono(String.class).retry(1).toFuture();
    member.resolve(member.backend(503), member.backend(200).setPriority(1));
    assertEquals("body 200", result(body));
  }

  @Test
  void webClientRetriesAPostOnlyUntilItIsSent() throws IOException {
    context = withScriptedClient();
    var web = context.getBean(WebClient.Builder.class).build();
    var post = web.post().uri("http://web/a").retrieve().toBodilessEntity().toFuture();
    member.resolve(
        member.deadBackend(), member.backend(0).setPriority(1), member.backend(200).setPriority(2));
    assertThrows(CompletionException.class, () -> result(post));
    assertEquals(List.of("0 /a"), member.arrivals());
  }

  @Test
  void avoidsAnInstanceWhoseCallersGiveUp() {
    try (var client = ScriptedMember.scriptedClient(address)) {
      var discovery = new RollcallDiscoveryClient(client, Query::of, null);
      var balancer = new RollcallLoadBalancer(discovery, "web", null);
      var first = discovery.pickAsync("web", false);
      member.resolve(target(81), target(82).setPriority(1));
      Pick working = result(first).retry().orElseThrow();
      for (int i = 0; i < 6; i++) {
        new Attempts("lb://web")
            .retrying(() -> balancer.choose().then(Mono.never()), error -> true)
            .subscribe()
            .dispose();
        working.done(Outcome.SUCCESS);
      }
      assertEquals(82, discovery.pick("web", false).destination().port());
    }
  }

  @Test
  void recognizesAWrappedReadTimeout() {
    var error =
        new IOException(
            io.grpc.netty.shaded.io.netty.handler.timeout.ReadTimeoutException.INSTANCE);
    assertTrue(Failures.isTimeout(error));
    assertFalse(Failures.isUnsent(error));
  }

  @Test
  void tellsAFailedRedirectFromAnUnsentRequest() {
    var error = new Exception("Connect to http://127.0.0.1:8080 failed");
    assertTrue(Failures.isBeforeRedirect(error, "127.0.0.1:8080"));
    assertFalse(Failures.isBeforeRedirect(error, "127.0.0.1:80"));
  }

  @Test
  void callsStaticInstancesUntilOneRegisters() throws IOException {
    int port = member.backend(200).getEndpoint().getPort();
    context =
        withScriptedClient(
            "spring.cloud.discovery.client.simple.instances.web[0].uri=http://127.0.0.1:" + port);
    var body =
        background(
            () -> context.getBean(RestTemplate.class).getForObject("http://web/", String.class));
    var stream = member.next(TrafficGrpc.getFollowMethod());
    var follow = stream.take();
    assertTrue(follow.getOpen().getWithMetadata());
    stream.send(answer(follow.getFollowId(), "a", 1).build());
    assertEquals("body 200", result(body));
    stream.send(answer(follow.getFollowId(), "a", 2, target(81).putMetadata("a", "b")).build());
    eventually(
        () ->
            context.getBean(LoadBalancerClient.class).choose("web").getMetadata().containsKey("a"));
  }

  @Test
  void obeysStickySessionsAndCustomSuppliers() throws IOException {
    context =
        scripted(
                "spring.cloud.loadbalancer.clients.web.configurations=request-based-sticky-session")
            .sources(CustomClient.class)
            .run();
    assertEquals(99, context.getBean(LoadBalancerClient.class).choose("custom").getPort());
    var sticky = member.backend(201).setPriority(1);
    var call =
        context
            .getBean(WebClient.Builder.class)
            .build()
            .get()
            .uri("http://web/")
            .cookie("sc-lb-instance-id", sticky.getEndpoint().getId());
    var bodies =
        background(() -> call.retrieve().bodyToMono(String.class).repeat(1).collectList().block());
    member.resolve(member.backend(200), sticky);
    assertEquals(List.of("body 201", "body 201"), result(bodies));
  }

  @org.springframework.cloud.loadbalancer.annotation.LoadBalancerClient(
      name = "custom",
      configuration = CustomSupplier.class)
  static class CustomClient {}

  static class WarmUp {
    @EventListener
    void call(ContextRefreshedEvent event) {
      event
          .getApplicationContext()
          .getBean(RestTemplate.class)
          .getForObject("http://web/", String.class);
    }
  }

  static class CustomSupplier {
    @Bean
    ServiceInstanceListSupplier supplier() {
      return ServiceInstanceListSuppliers.from(
          "custom", new DefaultServiceInstance("a", "custom", "127.0.0.1", 99, false));
    }
  }
}
