package io.rollcall.spring;

import java.util.Optional;

/** Rejects versions with which the application would start, and fail later. */
final class SpringVersions {
  private SpringVersions() {}

  /** A version is null if its jar was repackaged. Returns a warning about an untested version. */
  static Optional<String> check(String boot, String cloudCommons) {
    if (boot == null) {
      return Optional.empty();
    }
    if (boot.matches("([12]|3\\.[0-4])\\..*")) {
      throw new IllegalStateException(
          "Rollcall does not support Spring Boot " + boot + "; use 3.5 or 4.x");
    }
    if (boot.startsWith("3.") && cloudCommons != null && cloudCommons.startsWith("5.")) {
      throw new IllegalStateException(
          "Spring Boot "
              + boot
              + " cannot use spring-cloud-commons "
              + cloudCommons
              + "; import spring-cloud-dependencies 2025.0.x");
    }
    return boot.matches("(3\\.5|4\\.[0-2])\\..*")
        ? Optional.empty()
        : Optional.of("Rollcall was tested with Spring Boot 3.5 to 4.2, but not with " + boot);
  }
}
