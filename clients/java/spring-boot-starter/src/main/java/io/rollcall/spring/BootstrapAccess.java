package io.rollcall.spring;

import java.lang.reflect.Method;
import org.springframework.boot.context.config.ConfigDataLoaderContext;
import org.springframework.boot.context.event.ApplicationStartingEvent;
import org.springframework.util.ClassUtils;

/**
 * Keeps the imports in Spring's bootstrap context. Uses reflection, as Boot 4 has moved its types.
 */
final class BootstrapAccess {
  private BootstrapAccess() {}

  static void register(ApplicationStartingEvent event, SettingsImports imports) {
    try {
      Object context =
          ApplicationStartingEvent.class.getMethod("getBootstrapContext").invoke(event);
      Method register = ClassUtils.getMethod(context.getClass(), "register", (Class<?>[]) null);
      Object supplier =
          register.getParameterTypes()[1].getMethod("of", Object.class).invoke(null, imports);
      register.invoke(context, SettingsImports.class, supplier);
    } catch (ReflectiveOperationException e) {
      throw unsupported(e);
    }
  }

  /** Returns null without a SpringApplication. */
  static SettingsImports imports(ConfigDataLoaderContext loader) {
    try {
      Method context = ConfigDataLoaderContext.class.getMethod("getBootstrapContext");
      Method get = context.getReturnType().getMethod("getOrElse", Class.class, Object.class);
      return (SettingsImports) get.invoke(context.invoke(loader), SettingsImports.class, null);
    } catch (ReflectiveOperationException e) {
      throw unsupported(e);
    }
  }

  private static IllegalStateException unsupported(Exception cause) {
    return new IllegalStateException(
        "Rollcall does not support this Spring Boot; use 3.5 to 4.2", cause);
  }
}
