package io.rollcall.spring;

import io.rollcall.Check;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.Stream;
import org.springframework.core.env.Environment;

/** Describes the main and management servers. Their ports are 0 until they listen. */
record WebServers(Environment environment) {
  private static final String DEFAULT_ACTUATOR_PATH = "/actuator";
  private static final String ACTUATOR_PATH_PROPERTY = "management.endpoints.web.base-path";

  int port() {
    return portOf("local.server.port");
  }

  boolean hasTls() {
    return hasTls("server.ssl.", false);
  }

  /**
   * The keys by which Spring Boot Admin finds the actuator, where they differ from its defaults.
   */
  Map<String, String> metadata() {
    Map<String, String> metadata = new HashMap<>();
    if (hasManagementServer()) {
      metadata.put("management.port", String.valueOf(managementPort()));
      metadata.put("management.scheme", hasManagementTls() ? "https" : "http");
    }
    if (managementPort() != 0 && !DEFAULT_ACTUATOR_PATH.equals(actuatorPath())) {
      metadata.put("management.context-path", actuatorPath());
    }
    return metadata;
  }

  /** A null port stands for the one that serves the path. */
  Check check(String path, Integer port) {
    Check check = Check.http(path);
    String actuator = actuatorPath().isEmpty() ? "/health" : actuatorPath() + "/";
    if (hasManagementServer() && path.startsWith(actuator)) {
      check = check.port(managementPort()).tls(hasManagementTls());
    }
    return port == null ? check : check.port(port);
  }

  /** Adds the context path to an actuator path that lacks it. */
  String fullPath(String path) {
    String relative = pathOf(ACTUATOR_PATH_PROPERTY, DEFAULT_ACTUATOR_PATH);
    boolean lacksContext =
        !relative.isEmpty()
            && path.startsWith(relative + "/")
            && !path.startsWith(contextPath() + "/");
    return lacksContext ? contextPath() + path : path;
  }

  private int managementPort() {
    return portOf("local.management.port");
  }

  private boolean hasManagementServer() {
    return managementPort() != 0 && managementPort() != port();
  }

  private boolean hasManagementTls() {
    return hasTls("management.server.ssl.", hasTls());
  }

  private String actuatorPath() {
    return contextPath() + pathOf(ACTUATOR_PATH_PROPERTY, DEFAULT_ACTUATOR_PATH);
  }

  private String contextPath() {
    if (hasManagementServer()) {
      return pathOf("management.server.base-path", "");
    }
    // Shared settings may have the properties of both stacks. The class moved in Spring Boot 4.
    return environment.getClass().getSimpleName().endsWith("ReactiveWebEnvironment")
        ? pathOf("spring.webflux.base-path", "")
        : pathOf("server.servlet.context-path", "") + pathOf("spring.mvc.servlet.path", "");
  }

  private String pathOf(String property, String unset) {
    return environment.getProperty(property, unset).replaceFirst("/$", "");
  }

  private int portOf(String property) {
    return Math.max(0, environment.getProperty(property, Integer.class, 0));
  }

  private boolean hasTls(String prefix, boolean inherited) {
    boolean hasKey =
        Stream.of("bundle", "key-store", "certificate")
            .anyMatch(name -> environment.containsProperty(prefix + name));
    return environment.getProperty(prefix + "enabled", Boolean.class, hasKey || inherited);
  }
}
