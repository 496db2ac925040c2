package io.rollcall.spring;

import io.rollcall.Registration;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import org.springframework.beans.factory.FactoryBean;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.util.ClassUtils;

/**
 * Creates the health indicator, as a proxy: Boot 4 has moved its interface. It is never DOWN, or an
 * outage of the members would fail the probes of all applications.
 */
final class RegistrationHealth implements FactoryBean<Object> {
  static final String BOOT_3 = "org.springframework.boot.actuate.health.HealthIndicator";
  static final String BOOT_4 = "org.springframework.boot.health.contributor.HealthIndicator";

  private final Class<?> indicator;
  private final ObjectProvider<RollcallRegistration> registration;

  RegistrationHealth(String indicator, ObjectProvider<RollcallRegistration> registration) {
    this.indicator = ClassUtils.resolveClassName(indicator, getClass().getClassLoader());
    this.registration = registration;
  }

  @Override
  public Class<?> getObjectType() {
    return indicator;
  }

  @Override
  public Object getObject() {
    return Proxy.newProxyInstance(
        indicator.getClassLoader(), new Class<?>[] {indicator}, this::invoke);
  }

  private Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
    if (method.isDefault()) {
      return InvocationHandler.invokeDefault(proxy, method, arguments);
    }
    return switch (method.getName()) {
      case "health" -> health(method.getReturnType());
      case "equals" -> proxy == arguments[0];
      default -> method.invoke(this, arguments);
    };
  }

  private Object health(Class<?> type) throws ReflectiveOperationException {
    boolean registered =
        registration.getObject().active().filter(Registration::isRegistered).isPresent();
    Object builder = type.getMethod(registered ? "up" : "unknown").invoke(null);
    return builder.getClass().getMethod("build").invoke(builder);
  }
}
