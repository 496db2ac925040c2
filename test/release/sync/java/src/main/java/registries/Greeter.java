package registries;

/** The Dubbo service. */
public interface Greeter {
  String name();
}
