package io.rollcall.spring;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.function.UnaryOperator;
import org.springframework.objenesis.SpringObjenesis;
import org.springframework.util.ReflectionUtils;

/**
 * Reads and copies the objects of Spring's clients, which offer no way to replace the transport of
 * one call. Calls with mutual TLS depend on this, and they fail unsent if a field is missing.
 */
final class Internals {
  private static final SpringObjenesis BLANK = new SpringObjenesis();

  private Internals() {}

  static boolean has(Object owner, String name) {
    return ReflectionUtils.findField(owner.getClass(), name) != null;
  }

  @SuppressWarnings("unchecked") // A wrong type fails in the caller.
  static <V> V get(Object owner, String name) {
    return (V) ReflectionUtils.getField(field(owner, name), owner);
  }

  static void set(Object owner, String name, Object value) {
    ReflectionUtils.setField(field(owner, name), owner, value);
  }

  /** Returns a copy with one changed field. Other calls still use the original. */
  @SuppressWarnings("unchecked") // The copy has the same class.
  static <T, V> T with(T original, String name, UnaryOperator<V> change) {
    V changed = change.apply(get(original, name));
    T copy = (T) BLANK.newInstance(original.getClass());
    // Spring's own method for this leaves out final fields.
    ReflectionUtils.doWithFields(
        original.getClass(),
        field -> {
          ReflectionUtils.makeAccessible(field);
          field.set(copy, field.get(original));
        },
        field -> !Modifier.isStatic(field.getModifiers()));
    set(copy, name, changed);
    return copy;
  }

  /** Spring chains filters and interceptors with lambdas that their interface declares. */
  static boolean isLambdaOf(Class<?> declaring, Object candidate) {
    return candidate.getClass().isHidden() && candidate.getClass().getNestHost() == declaring;
  }

  static <V> V captured(Object lambda, Class<V> type) {
    Field field =
        Arrays.stream(lambda.getClass().getDeclaredFields())
            .filter(each -> each.getType() == type)
            .findFirst()
            .orElseThrow(() -> unknown(lambda));
    return get(lambda, field.getName());
  }

  private static Field field(Object owner, String name) {
    Field field = ReflectionUtils.findField(owner.getClass(), name);
    if (field == null) {
      throw unknown(owner);
    }
    ReflectionUtils.makeAccessible(field);
    return field;
  }

  private static IllegalStateException unknown(Object owner) {
    return TlsGuard.unsupported("the called service", "this " + owner.getClass().getName());
  }
}
