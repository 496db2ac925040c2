package io.rollcall.spring;

import io.rollcall.Settings;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicBoolean;
import org.springframework.beans.factory.BeanCreationException;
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
    imports.close();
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
    var beans = new BeanRefresh(context, changed);
    Optional<String> failure = apply(next, beans);
    if (failure.isPresent() && apply(former, beans).isPresent() && beans.skipBrokenBeans()) {
      failure = apply(next, beans);
      failure.ifPresent(any -> apply(former, beans));
    }
    beans.clearErrors();
    failure.ifPresentOrElse(
        cause ->
            Log.warn(
                "keeping the last values of %s: the change of %s caused %s"
                    .formatted(resource, changed, cause)),
        () -> imports.accept(resource, values));
  }

  /** Describes a failure without its message, which may quote a secret. */
  private Optional<String> apply(MapPropertySource source, BeanRefresh beans) {
    context.getEnvironment().getPropertySources().replace(source.getName(), source);
    try {
      beans.run();
      return Optional.empty();
    } catch (Throwable e) {
      String bean = e instanceof BeanCreationException cause ? " in " + cause.getBeanName() : "";
      return Optional.of(e.getClass().getSimpleName() + bean);
    }
  }
}
