package io.rollcall.spring;

import java.util.HashSet;
import java.util.Set;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.cloud.context.properties.ConfigurationPropertiesRebinder;
import org.springframework.cloud.context.scope.refresh.RefreshScope;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.event.SimpleApplicationEventMulticaster;
import org.springframework.context.support.AbstractApplicationContext;

/** Passes changed properties to the application's beans and listeners. */
final class BeanRefresh {
  private final ConfigurableApplicationContext context;
  private final Set<String> changed;
  private final ConfigurationPropertiesRebinder rebinder;
  private final Set<String> skipped = new HashSet<>();

  BeanRefresh(ConfigurableApplicationContext context, Set<String> changed) {
    this.context = context;
    this.changed = changed;
    rebinder = context.getBeanProvider(ConfigurationPropertiesRebinder.class).getIfUnique();
  }

  /** Throws if a bean rejects the current properties. */
  void run() {
    var event = new EnvironmentChangeEvent(context, changed);
    if (!skipped.isEmpty() && context instanceof AbstractApplicationContext owner) {
      // As a listener, the rebinder would fail, and keep the event from those after it.
      rebinder.getBeanNames().stream()
          .filter(name -> !skipped.contains(name))
          .forEach(rebinder::rebind);
      var others = new SimpleApplicationEventMulticaster();
      owner.getApplicationListeners().forEach(others::addApplicationListener);
      others.removeApplicationListener(rebinder);
      others.multicastEvent(event);
    } else {
      context.publishEvent(event);
    }
    context.getBeanProvider(RefreshScope.class).ifAvailable(this::recreate);
  }

  /** Call it with the former properties. Returns whether a bean fails regardless of the change. */
  boolean skipBrokenBeans() {
    for (String name : rebinder == null ? Set.<String>of() : rebinder.getBeanNames()) {
      try {
        rebinder.rebind(name);
      } catch (Throwable e) {
        Log.warn(
            "Spring cannot rebind the bean "
                + name
                + "; add its class to spring.cloud.refresh.never-refreshable");
        if (!isAffected(name)) {
          skipped.add(name);
        }
      }
    }
    return !skipped.isEmpty();
  }

  /** Spring would report the application as DOWN until the next change. */
  void clearErrors() {
    if (rebinder != null) {
      rebinder.getErrors().clear();
    }
  }

  private boolean isAffected(String name) {
    var annotation = context.findAnnotationOnBean(name, ConfigurationProperties.class);
    var prefix = ConfigurationPropertyName.of(annotation == null ? "" : annotation.prefix());
    return changed.stream()
        .anyMatch(key -> prefix.isAncestorOf(ConfigurationPropertyName.adapt(key, '.')));
  }

  private void recreate(RefreshScope scope) {
    scope.refreshAll();
    // Otherwise an invalid value would fail only at the next use of its bean.
    for (String name : context.getBeanDefinitionNames()) {
      var definition = context.getBeanFactory().getBeanDefinition(name);
      if ("refresh".equals(definition.getScope()) && !definition.isLazyInit()) {
        context.getBean(name);
      }
    }
  }
}
