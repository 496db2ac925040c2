package io.rollcall.spring;

import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.entry;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.snapshot;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.rollcall.RollcallException;
import io.rollcall.v1.ConfigGrpc;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.LongSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.beans.factory.BeanNameAware;
import org.springframework.beans.factory.InitializingBean;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.cloud.context.properties.ConfigurationPropertiesRebinder;
import org.springframework.cloud.context.refresh.ContextRefresher;
import org.springframework.core.env.PropertySource;

class ImportsTest extends StarterFixture {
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
            String size = context.getEnvironment().getProperty("pool.size");
            if ("13".equals(size)) {
              throw new AssertionError("a listener rejects it");
            }
            seen.add(size);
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
    seen.clear();
    serving(() -> until(() -> seen.contains("3")), "13");
    assertEquals(3, pool.size);
  }

  @Test
  void closesTheImportsOfALegacyRefresh(@TempDir Path folder) throws IOException {
    Files.writeString(
        folder.resolve("bootstrap.properties"),
        "spring.config.import=rollcall:shop\nrollcall.timeout=1m\nrollcall.servers=" + address);
    var application =
        application(
            "spring.cloud.bootstrap.enabled=true",
            "spring.cloud.bootstrap.location=" + folder.toUri());
    context = serving(application::run, "1");
    int ofApplication = watches.size();
    Set<Thread> before = clientThreads();
    serving(context.getBean(ContextRefresher.class)::refresh, "1");
    assertTrue(watches.size() > ofApplication);
    eventually(() -> before.containsAll(clientThreads()));
    serving(() -> until(() -> context.getBean(Pool.class).size == 2), "2");
  }

  private static Set<Thread> clientThreads() {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> "rollcall-loop".equals(thread.getName()))
        .collect(Collectors.toSet());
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
  void importsLikeSpringCloudConsulOnRequest(@TempDir Path folder) throws IOException {
    Files.writeString(folder.resolve("application.properties"), "spring.config.import=rollcall:");
    Files.writeString(folder.resolve("application-default.properties"), "pool.size=7");
    context =
        serving(
            () ->
                application(
                        "spring.config.location=" + folder.toUri(), "rollcall.consul-prefixes=true")
                    .run(),
            "1");
    assertEquals(
        List.of(
            "rollcall:config/Front,default/",
            "rollcall:config/application,default/",
            "profile file",
            "rollcall:config/Front/",
            "rollcall:config/application/"),
        context.getEnvironment().getPropertySources().stream()
            .map(PropertySource::getName)
            .map(name -> name.contains("-default.properties") ? "profile file" : name)
            .filter(name -> name.matches("rollcall:.*|profile file"))
            .toList());
  }

  @Test
  void skipsAnOptionalImportAsAWhole() {
    var started =
        background(
            () ->
                application(
                        "spring.config.import=optional:rollcall:shop;silent", "rollcall.timeout=1s")
                    .run());
    eventually(
        () -> {
          if (member.hasCall(ConfigGrpc.getWatchMethod())) {
            watches.add(member.next(ConfigGrpc.getWatchMethod()));
          }
          watches.stream()
              .filter(watch -> watch.has(request -> "shop/".equals(request.getPrefix())))
              .forEach(watch -> watch.send(snapshot(1, entry("pool/size", "1")).build()));
          return started.isDone();
        });
    context = result(started);
    assertEquals(0, context.getBean(Pool.class).size);
  }

  @Test
  void keepsSlashesInBrackets() {
    var resource = new SettingsLocation(Stream.of("a"), null, "", false).resources.get(0);
    assertEquals(
        Map.of("web.cors[/a/**].origins", "1", "routes[0].id", "2"),
        resource.toSource(Map.of("web/cors[/a/**]/origins", "1", "routes[0]/id", "2")).getSource());
  }

  @Test
  void appliesAChangeDespiteABeanThatCannotBeRebound() {
    appliesAChangeDespite(Sealed.class);
  }

  @Test
  void appliesAChangeDespiteABeanThatThrowsAnError() {
    appliesAChangeDespite(NamedOnce.class);
  }

  private void appliesAChangeDespite(Class<?> bean) {
    context =
        serving(() -> application("spring.config.import=rollcall:shop").sources(bean).run(), "1");
    serving(() -> until(() -> context.getBean(LongSupplier.class).getAsLong() == 2), "2");
    eventually(context.getBean(ConfigurationPropertiesRebinder.class).getErrors()::isEmpty);
    assertEquals(2, context.getBean(Pool.class).size);
  }

  /** Spring wraps an Error from an init method, but not one from this callback. */
  @ConfigurationProperties("named")
  static class NamedOnce implements BeanNameAware {
    private boolean named;

    @Override
    public void setBeanName(String name) {
      if (named) {
        throw new AssertionError("already named");
      }
      named = true;
    }
  }

  @ConfigurationProperties("sealed")
  static class Sealed implements InitializingBean {
    private boolean started;

    @Override
    public void afterPropertiesSet() {
      if (started) {
        throw new IllegalStateException("already started");
      }
      started = true;
    }
  }
}
