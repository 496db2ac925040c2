package io.rollcall.spring;

import static io.rollcall.ScriptedMember.apply;
import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.entry;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.incarnation;
import static io.rollcall.ScriptedMember.opened;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.snapshot;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.rollcall.RollcallClient;
import io.rollcall.RollcallException;
import io.rollcall.ScriptedCall;
import io.rollcall.ScriptedMember;
import io.rollcall.v1.ConfigGrpc;
import io.rollcall.v1.InstanceStatus;
import io.rollcall.v1.RegistryGrpc;
import io.rollcall.v1.WatchConfigRequest;
import io.rollcall.v1.WatchConfigResponse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.cloud.context.refresh.ContextRefresher;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.env.PropertySource;
import org.springframework.web.client.HttpServerErrorException;
import org.springframework.web.client.RestTemplate;
import org.springframework.web.reactive.function.client.WebClient;

@SuppressWarnings("removal") // Many applications still use RestTemplate.
class StarterTest {
  private final ScriptedMember member = new ScriptedMember();
  private final String address = member.listen();
  private final List<ScriptedCall<WatchConfigRequest, WatchConfigResponse>> watches =
      new ArrayList<>();
  private ConfigurableApplicationContext context;

  @AfterEach
  void stop() {
    if (context != null) {
      context.close();
    }
    member.close();
  }

  @Test
  void registersChangesItsStatusAndRetires() {
    var started =
        background(
            () ->
                withScriptedClient(
                    "local.server.port=8080",
                    "server.address=0.0.0.0",
                    "rollcall.instance.tags=a,b"));
    var stream = member.next(RegistryGrpc.getSessionMethod());
    stream.send(opened(7));
    var spec = apply(stream, incarnation(5)).getRegister().getInstance();
    assertEquals(
        List.of("front", "", 8080, List.of("a", "b")),
        List.of(
            spec.getService(),
            spec.getEndpoints(0).getAddress(),
            spec.getEndpoints(0).getPort(),
            spec.getTagsList()));
    context = result(started);
    context
        .getBean(RollcallServiceRegistry.class)
        .setStatus(context.getBean(RollcallRegistration.class), "OUT_OF_SERVICE");
    assertEquals(
        InstanceStatus.INSTANCE_STATUS_DOWN,
        apply(stream, incarnation(5)).getUpdate().getInstance().getStatus());
    var stopped = CompletableFuture.runAsync(context::stop);
    assertTrue(apply(stream, incarnation(0)).hasRetire());
    result(stopped);
  }

  @Test
  void registersNothingUnderRollcallRunButDiscovers() {
    context = withScriptedClient("local.server.port=8080", "ROLLCALL_RUN=1");
    assertTrue(context.getBean(RollcallRegistration.class).active().isEmpty());
    var instances = background(() -> context.getBean(DiscoveryClient.class).getInstances("WEB"));
    member.resolve(target(81).putMetadata("a", "b"));
    assertEquals(Map.of("a", "b", "version", "v1"), result(instances).get(0).getMetadata());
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
  void webClientAvoidsAFailedInstance() throws IOException {
    context = withScriptedClient();
    var web = context.getBean(WebClient.Builder.class).build();
    var body = web.get().uri("http://web/").retrieve().bodyToMono(String.class).retry(1).toFuture();
    member.resolve(member.backend(503), member.backend(200).setPriority(1));
    assertEquals("body 200", result(body));
  }

  @Test
  void refreshesImportsAndRollsBackAnInvalidValue() {
    context = serving(() -> application("spring.config.import=rollcall:shop").run(), "1");
    var pool = context.getBean(Pool.class);
    assertEquals(1, pool.size);
    List<String> seen = new CopyOnWriteArrayList<>();
    context.addApplicationListener(
        event -> {
          if (event
              instanceof
              org.springframework.cloud.context.scope.refresh.RefreshScopeRefreshedEvent) {
            seen.add(context.getEnvironment().getProperty("pool.size"));
          }
        });
    serving(() -> until(() -> seen.contains("2")), "2");
    assertEquals(2, pool.size);
    assertEquals(2, context.getBean(LongSupplier.class).getAsLong());
    seen.clear();
    serving(() -> until(() -> seen.contains("2")), "many");
    assertEquals(2, pool.size);
    assertEquals(2, context.getBean(LongSupplier.class).getAsLong());
    context.getBean(ContextRefresher.class).refresh();
    assertEquals("2", context.getEnvironment().getProperty("pool.size"));
    serving(() -> until(() -> seen.contains("3")), "3");
    assertEquals(3, pool.size);
  }

  @Test
  void importsTheDefaultPrefixesWithTheMostSpecificFirst() {
    context =
        serving(() -> application("spring.config.import=rollcall:").profiles("eu").run(), "1");
    assertEquals(
        List.of(
            "rollcall:config/front,eu/",
            "rollcall:config/front/",
            "rollcall:config/application,eu/",
            "rollcall:config/application/"),
        context.getEnvironment().getPropertySources().stream()
            .map(PropertySource::getName)
            .filter(name -> name.startsWith("rollcall:"))
            .toList());
  }

  @Test
  void startsWithoutAMemberOnlyIfTheImportIsOptional() {
    assertThrows(
        RollcallException.class,
        () -> application("spring.config.import=rollcall:", "rollcall.timeout=1ms").run());
    context = application("spring.config.import=optional:rollcall:", "rollcall.timeout=1ms").run();
    assertEquals(0, context.getBean(Pool.class).size);
  }

  @Test
  void canBeDisabled() {
    context = application("spring.config.import=rollcall:", "rollcall.enabled=false").run();
    assertEquals(Map.of(), context.getBeansOfType(RollcallClient.class));
  }

  @Test
  void rejectsAMisspelledProperty() {
    var error =
        assertThrows(RuntimeException.class, () -> application("rollcall.namspace=a").run());
    assertTrue(
        NestedExceptionUtils.getMostSpecificCause(error)
            .getMessage()
            .contains("rollcall.namspace"));
  }

  private static boolean until(BooleanSupplier condition) {
    eventually(condition);
    return true;
  }

  /** Serves the setting until the task ends, also to watches that reopen on a slow machine. */
  private <T> T serving(Supplier<T> task, String size) {
    var batch = snapshot(1, entry("pool/size", size)).build();
    watches.forEach(watch -> watch.send(batch));
    var running = background(task);
    eventually(
        () -> {
          if (member.hasCall(ConfigGrpc.getWatchMethod())) {
            var watch = member.next(ConfigGrpc.getWatchMethod());
            watches.add(watch);
            watch.send(batch);
          }
          return running.isDone();
        });
    return result(running);
  }

  private ConfigurableApplicationContext withScriptedClient(String... properties) {
    return application(properties)
        .initializers(
            (GenericApplicationContext beans) ->
                beans.registerBean(
                    RollcallClient.class, () -> ScriptedMember.scriptedClient(address)))
        .run();
  }

  private SpringApplicationBuilder application(String... properties) {
    return new SpringApplicationBuilder(App.class)
        .web(WebApplicationType.NONE)
        .registerShutdownHook(false)
        .properties(
            "spring.application.name=Front", "rollcall.timeout=1m", "rollcall.servers=" + address)
        .properties(properties);
  }

  @ConfigurationProperties("pool")
  static class Pool {
    private volatile int size;

    public void setSize(int size) {
      this.size = size;
    }
  }

  @EnableAutoConfiguration
  @EnableConfigurationProperties(Pool.class)
  static class App {
    @Bean
    @LoadBalanced
    RestTemplate template() {
      return new RestTemplate();
    }

    @Bean
    @LoadBalanced
    WebClient.Builder web() {
      return WebClient.builder();
    }

    @Bean
    @org.springframework.cloud.context.config.annotation.RefreshScope
    LongSupplier size(@Value("${pool.size:0}") long size) {
      return () -> size;
    }
  }
}
