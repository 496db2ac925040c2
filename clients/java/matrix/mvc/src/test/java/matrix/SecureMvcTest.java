package matrix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import feign.Client;
import feign.Request;
import feign.Request.HttpMethod;
import io.rollcall.CallerContract;
import java.net.ConnectException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.loadbalancer.annotation.LoadBalancerClients;
import org.springframework.cloud.loadbalancer.core.DelegatingServiceInstanceListSupplier;
import org.springframework.cloud.loadbalancer.core.ServiceInstanceListSupplier;
import org.springframework.cloud.openfeign.EnableFeignClients;
import org.springframework.cloud.openfeign.FeignClient;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.client.RestClient;
import org.springframework.web.client.RestTemplate;
import reactor.core.publisher.Flux;

/** Spring Retry and Apache HttpClient are on the class path, and one application disables both. */
@SuppressWarnings("removal") // Many applications still use RestTemplate.
class SecureMvcTest extends CallerContract {
  private final List<ConfigurableApplicationContext> contexts = new ArrayList<>();
  private ConfigurableApplicationContext bare;
  private ConfigurableApplicationContext full;

  @FeignClient("any")
  interface Back {
    @GetMapping
    String get(URI url);

    @PostMapping
    String post(URI url, @RequestBody String body);

    @PostMapping(headers = "Content-Encoding=gzip")
    String postCompressed(URI url, @RequestBody String body);
  }

  @EnableAutoConfiguration
  @EnableFeignClients(clients = Back.class)
  static class App {
    @Bean
    @LoadBalanced
    RestTemplate template() {
      return new RestTemplate();
    }

    @Bean
    @LoadBalanced
    RestClient.Builder rest() {
      return RestClient.builder();
    }
  }

  /** Drops each instance, as health checks in plaintext do under {@code enforce}. */
  static class Filtering {
    @Bean
    ServiceInstanceListSupplier supplier(ConfigurableApplicationContext context) {
      var all = ServiceInstanceListSupplier.builder().withBlockingDiscoveryClient().build(context);
      return new DelegatingServiceInstanceListSupplier(all) {
        @Override
        public Flux<List<ServiceInstance>> get() {
          return all.get().map(instances -> List.of());
        }
      };
    }
  }

  @LoadBalancerClients(defaultConfiguration = Filtering.class)
  static class FilteringApp {}

  @BeforeAll
  void start() {
    bare =
        run(
            new SpringApplicationBuilder(App.class),
            "spring.cloud.loadbalancer.retry.enabled=false",
            "spring.cloud.openfeign.httpclient.hc5.enabled=false");
    full = run(new SpringApplicationBuilder(App.class));
  }

  @AfterAll
  void stop() {
    contexts.forEach(ConfigurableApplicationContext::close);
  }

  /** Spring Retry moves only a GET to another instance, except beneath Feign's own retries. */
  @Override
  protected List<Caller> callers() {
    var rest = bare.getBean("rest", RestClient.Builder.class).build();
    var template = full.getBean(RestTemplate.class);
    return List.of(
        new Caller("Feign", Follows.ALL, true, feign(bare)),
        new Caller("Feign with Apache and Spring Retry", Follows.ALL, true, feign(full)),
        new Caller(
            "RestClient",
            Follows.ALL,
            true,
            (method, service, path) ->
                ("POST".equals(method)
                        ? rest.post().uri(url(service, path)).body("order")
                        : rest.get().uri(url(service, path)))
                    .retrieve()
                    .body(String.class)),
        new Caller(
            "RestTemplate with Spring Retry",
            Follows.GET,
            false,
            (method, service, path) ->
                "POST".equals(method)
                    ? template.postForObject(url(service, path), "order", String.class)
                    : template.getForObject(url(service, path), String.class)));
  }

  @Test
  void sendsNothingToTheNameOfAnEmptyService() {
    assertUnsent(full, service("web"));
  }

  @Test
  void sendsNothingToTheNameOfAServiceWhoseInstancesAreFiltered() throws Exception {
    var filtering = run(new SpringApplicationBuilder(App.class, FilteringApp.class));
    assertUnsent(filtering, service("web", identities.instance("web")));
  }

  /** The starter leaves Feign's balancer like this if it lacks the expected private field. */
  @Test
  void sendsNothingToTheNameOfAnEmptyServiceWithAnUnchangedBalancer() {
    String url = url(service("web"), "/").toString();
    var request = Request.create(HttpMethod.GET, url, Map.of(), Request.Body.empty(), null);
    var balancer = full.getBean(Client.class);
    var error =
        assertThrows(
            RuntimeException.class,
            () -> answering(() -> balancer.execute(request, new Request.Options())));
    assertTrue(error.getMessage().contains("needs mutual TLS"), error.getMessage());
  }

  private void assertUnsent(ConfigurableApplicationContext context, String service) {
    URI url = url(service, "/");
    var error =
        assertThrows(
            RuntimeException.class, () -> answering(() -> context.getBean(Back.class).get(url)));
    assertTrue(error.getMessage().contains("has no callable instance"), error.getMessage());
  }

  @Test
  void compressesForFeign() throws Exception {
    URI url = url(service("web", identities.instance("web")), "/echo");
    identities.arrivals.clear();
    assertEquals("order", answering(() -> bare.getBean(Back.class).postCompressed(url, "order")));
    assertFalse(identities.arrivals.get(0).endsWith(" order"));
  }

  @Test
  void keepsSpringsRetries() throws Exception {
    URI url =
        url(
            service("web", identities.instance("front"), identities.instance("web").setPriority(1)),
            "/");
    var template = full.getBean(RestTemplate.class);
    assertEquals("front", answering(() -> template.getForObject(url, String.class)));
  }

  @Test
  void passesLaterInterceptorsAgainInARetry() throws Exception {
    var seen = new ArrayList<List<String>>();
    var rest =
        bare.getBean("rest", RestClient.Builder.class)
            .clone()
            .defaultHeader("Content-Encoding", "identity")
            .defaultHeader("Mark", "first")
            .requestInterceptor(
                (request, body, next) -> {
                  request.getHeaders().add("Mark", "later");
                  seen.add(List.copyOf(request.getHeaders().get("Mark")));
                  if (seen.size() == 1) {
                    throw new ConnectException();
                  }
                  return next.execute(request, "changed".getBytes(StandardCharsets.UTF_8));
                })
            .build();
    for (String service :
        List.of(
            service(null, identities.elsewhere(), identities.elsewhere()),
            service("web", identities.instance("web"), identities.instance("web")))) {
      seen.clear();
      var post = rest.post().uri(url(service, "/echo")).body("ordered");
      assertEquals("changed", answering(() -> post.retrieve().body(String.class)));
      assertEquals(List.of(List.of("first", "later"), List.of("first", "later")), seen);
    }
  }

  private ConfigurableApplicationContext run(
      SpringApplicationBuilder application, String... properties) {
    contexts.add(
        application
            .web(WebApplicationType.NONE)
            .properties(springProperties())
            .properties(properties)
            .run());
    return contexts.getLast();
  }

  private static Sender feign(ConfigurableApplicationContext context) {
    Back back = context.getBean(Back.class);
    return (method, service, path) ->
        "POST".equals(method)
            ? back.post(url(service, path), "order")
            : back.get(url(service, path));
  }
}
