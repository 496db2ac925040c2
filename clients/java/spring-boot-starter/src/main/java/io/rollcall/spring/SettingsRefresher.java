package io.rollcall.spring;

import io.rollcall.Settings;
import java.lang.System.Logger.Level;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicBoolean;
import org.springframework.cloud.context.environment.EnvironmentChangeEvent;
import org.springframework.cloud.context.scope.refresh.RefreshScope;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.event.ContextRefreshedEvent;
import org.springframework.core.env.MapPropertySource;

/**
 * Applies changed settings to the environment and its beans, or rolls them back if a bean rejects
 * them.
 */
final class SettingsRefresher implements ApplicationListener<ContextRefreshedEvent>, AutoCloseable {
  private final SettingsImports imports;
  private final ConfigurableApplicationContext context;
  private final AtomicBoolean started = new AtomicBoolean();

  SettingsRefresher(SettingsImports imports, ConfigurableApplicationContext context) {
    this.imports = imports;
    this.context = context;
  }

  @Override
  public void onApplicationEvent(ContextRefreshedEvent event) {
    if (event.getApplicationContext() == context && !started.getAndSet(true)) {
      imports
          .followed()
          .forEach(
              (resource, settings) -> {
                settings.onChange(values -> refresh(resource, settings));
                // They may have changed during the start.
                refresh(resource, settings);
              });
    }
  }

  @Override
  public void close() {
    // Beans that depend on the shared client may still need it. Spring closes it after them.
    imports.followed().values().forEach(Settings::close);
    imports.closeUnlessShared();
  }

  private synchronized void refresh(
      SettingsResource resource, Settings<Map<String, String>> settings) {
    Map<String, String> values = settings.get();
    MapPropertySource next = resource.toSource(values);
    if (context.isClosed()
        || !(context.getEnvironment().getPropertySources().get(next.getName())
            instanceof MapPropertySource former)) {
      return;
    }
    Set<String> changed = new TreeSet<>(former.getSource().keySet());
    changed.addAll(next.getSource().keySet());
    changed.removeIf(key -> Objects.equals(former.getProperty(key), next.getProperty(key)));
    if (changed.isEmpty()) {
      return;
    }
    try {
      apply(next, changed);
      imports.accept(resource, values);
    } catch (RuntimeException e) {
      // The message stays out of the log, since it may quote a secret.
      System.getLogger("io.rollcall")
          .log(
              Level.WARNING,
              "keeping the last values of %s: the change of %s caused %s"
                  .formatted(resource, changed, e.getClass().getSimpleName()));
      apply(former, changed);
    }
  }

  private void apply(MapPropertySource source, Set<String> changed) {
    context.getEnvironment().getPropertySources().replace(source.getName(), source);
    context.publishEvent(new EnvironmentChangeEvent(context, changed));
    context
        .getBeanProvider(RefreshScope.class)
        .ifAvailable(
            scope -> {
              scope.refreshAll();
              // Otherwise an invalid value would fail only at the next use of its bean.
              for (String name : context.getBeanDefinitionNames()) {
                var definition = context.getBeanFactory().getBeanDefinition(name);
                if ("refresh".equals(definition.getScope()) && !definition.isLazyInit()) {
                  context.getBean(name);
                }
              }
            });
  }
}
