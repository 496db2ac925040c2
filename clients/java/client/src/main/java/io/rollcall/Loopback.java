package io.rollcall;

import java.util.Optional;
import java.util.regex.Pattern;

/** Recognizes addresses that only this machine can reach. */
final class Loopback {
  private static final Pattern HOST =
      Pattern.compile("(?i)localhost|127(\\.(25[0-5]|2[0-4]\\d|1?\\d?\\d)){3}|::1|\\[::1]");

  private Loopback() {}

  /** The address has the form host:port. */
  static boolean contains(String address) {
    return HOST.matcher(address.substring(0, address.lastIndexOf(':'))).matches();
  }

  static Optional<String> warningFor(String registeredHost, String member) {
    return HOST.matcher(registeredHost).matches() && !contains(member)
        ? Optional.of(
            "address: other machines cannot call "
                + registeredHost
                + "; listen on an address that they can reach, and register that")
        : Optional.empty();
  }
}
