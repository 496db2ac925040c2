package io.rollcall;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/** Validates arguments, so that errors do not wait for a member. */
final class Checks {
  private static final Pattern SERVICE = Pattern.compile("[a-z0-9._-]{1,128}");
  private static final Pattern NAMESPACE = Pattern.compile("[a-z0-9.-]{1,128}");
  private static final Pattern ID = Pattern.compile("[!-~&&[^/\"]]{1,256}");
  private static final Pattern ADDRESS =
      Pattern.compile("(?:\\[[\\p{XDigit}:.]+]|[\\w.-]+):(\\d{1,5})");

  private Checks() {}

  static String service(String name) {
    return matching("service", name, SERVICE, "1 to 128 of a-z, 0-9, '.', '_' and '-'");
  }

  static String namespace(String name) {
    return matching("namespace", name, NAMESPACE, "1 to 128 of a-z, 0-9, '.' and '-'");
  }

  static String id(String id) {
    return matching("id", id, ID, "1 to 256 ASCII characters without spaces, slashes and quotes");
  }

  static List<String> addresses(String field, String list) {
    List<String> addresses =
        Arrays.stream(list.split(",", -1)).map(String::strip).distinct().toList();
    for (String address : addresses) {
      matching(field, address, ADDRESS, "host:port, such as 127.0.0.1:7400 or [::1]:7400");
      port(field, Integer.parseInt(address.substring(address.lastIndexOf(':') + 1)));
    }
    return addresses;
  }

  static int port(String field, int port) {
    if (port < 1 || port > 65_535) {
      throw RollcallException.invalid(field, port + " is not a port; use 1 to 65535");
    }
    return port;
  }

  static Map<String, String> metadata(Map<String, String> metadata) {
    int bytes = 0;
    for (var pair : metadata.entrySet()) {
      int keyBytes = pair.getKey().getBytes(UTF_8).length;
      bytes += keyBytes + pair.getValue().getBytes(UTF_8).length;
      if (keyBytes < 1 || keyBytes > 128 || bytes > 8_192 || metadata.size() > 64) {
        throw RollcallException.invalid(
            "metadata", "use at most 64 pairs and 8 KiB, with keys of 1 to 128 bytes");
      }
    }
    return Map.copyOf(metadata);
  }

  static long ttl(Duration ttl) {
    return millis("ttl", ttl, 1_000, 86_400_000);
  }

  static long millis(String field, Duration value, long min, long max) {
    if (value == null
        || value.compareTo(Duration.ofMillis(min)) < 0
        || value.compareTo(Duration.ofMillis(max)) > 0) {
      throw RollcallException.invalid(field, "must be from " + min + " to " + max + " ms");
    }
    return value.toMillis();
  }

  private static String matching(String field, String value, Pattern pattern, String expected) {
    if (value == null || !pattern.matcher(value).matches()) {
      throw RollcallException.invalid(field, "\"" + value + "\" is invalid; use " + expected);
    }
    return value;
  }
}
