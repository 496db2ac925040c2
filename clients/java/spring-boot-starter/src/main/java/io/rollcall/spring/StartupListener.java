package io.rollcall.spring;

import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import org.springframework.beans.factory.support.DefaultSingletonBeanRegistry;
import org.springframework.boot.SpringBootVersion;
import org.springframework.boot.context.event.ApplicationContextInitializedEvent;
import org.springframework.boot.context.event.ApplicationEnvironmentPreparedEvent;
import org.springframework.boot.context.event.ApplicationStartingEvent;
import org.springframework.boot.context.event.SpringApplicationEvent;
import org.springframework.boot.context.logging.LoggingApplicationListener;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.context.ApplicationListener;
import org.springframework.core.Ordered;
import org.springframework.core.env.ConfigurableEnvironment;
import org.springframework.core.env.MapPropertySource;
import org.springframework.util.ClassUtils;

/** Prepares an application before it has beans. */
final class StartupListener implements ApplicationListener<SpringApplicationEvent>, Ordered {
  private static final String IMPORTS_BEAN = "rollcallSettingsImports";

  private SettingsImports imports;
  private Optional<String> versionWarning = Optional.empty();

  /** After the configuration is loaded, and before log levels are set. */
  @Override
  public int getOrder() {
    return LoggingApplicationListener.DEFAULT_ORDER - 1;
  }

  @Override
  public void onApplicationEvent(SpringApplicationEvent event) {
    if (event instanceof ApplicationStartingEvent starting) {
      versionWarning =
          SpringVersions.check(
              SpringBootVersion.getVersion(),
              ServiceInstance.class.getPackage().getImplementationVersion());
      imports = new SettingsImports();
      BootstrapAccess.register(starting, imports);
    } else if (event instanceof ApplicationEnvironmentPreparedEvent prepared) {
      addDefaults(prepared.getEnvironment());
    } else if (event instanceof ApplicationContextInitializedEvent initialized) {
      versionWarning.ifPresent(Log::warn);
      if (imports.isUsed()) {
        var beans = initialized.getApplicationContext().getBeanFactory();
        beans.registerSingleton(IMPORTS_BEAN, imports);
        // A legacy refresh starts and closes a bootstrap context, which has no SettingsRefresher.
        if (beans instanceof DefaultSingletonBeanRegistry registry) {
          registry.registerDisposableBean(IMPORTS_BEAN, imports::close);
        }
      }
    }
  }

  private static void addDefaults(ConfigurableEnvironment environment) {
    Map<String, Object> defaults = new HashMap<>();
    // The application's health must not wait for the members.
    defaults.put("spring.cloud.discovery.client.health-indicator.use-services-query", "false");
    // At the level DEBUG, the unshaded transport would print the token.
    defaults.put("logging.level.io.grpc.netty.NettyClientHandler", "info");
    // The gateway enables this filter if it finds gRPC, but fails without the unshaded transport.
    if (!ClassUtils.isPresent("io.grpc.netty.NettyChannelBuilder", null)) {
      defaults.put("spring.cloud.gateway.server.webflux.filter.json-to-grpc.enabled", "false");
    }
    defaults.keySet().removeIf(environment::containsProperty);
    environment.getPropertySources().addLast(new MapPropertySource("rollcallDefaults", defaults));
  }
}
