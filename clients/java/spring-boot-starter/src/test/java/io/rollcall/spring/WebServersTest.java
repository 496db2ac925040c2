package io.rollcall.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Map;
import org.junit.jupiter.api.Test;
import org.springframework.boot.web.context.reactive.StandardReactiveWebEnvironment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.core.env.StandardEnvironment;

class WebServersTest {
  @Test
  void addsTheContextPathOnlyToAnActuatorPathWithoutIt() {
    var environment = new StandardEnvironment();
    var servers = new WebServers(environment);
    assertEquals("/actuator/health", servers.fullPath("/actuator/health"));
    Map<String, Object> context = Map.of("server.servlet.context-path", "/shop");
    environment.getPropertySources().addFirst(new MapPropertySource("context", context));
    assertEquals("/shop/actuator/health", servers.fullPath("/actuator/health"));
    assertEquals("/shop/actuator/health", servers.fullPath("/shop/actuator/health"));
    assertEquals("/ping", servers.fullPath("/ping"));

    var reactive = new StandardReactiveWebEnvironment();
    reactive.merge(environment);
    assertEquals("/actuator/health", new WebServers(reactive).fullPath("/actuator/health"));
  }
}
