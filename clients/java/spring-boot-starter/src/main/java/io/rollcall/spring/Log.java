package io.rollcall.spring;

import java.lang.System.Logger.Level;

/** The starter's logger, which it shares with the client. */
final class Log {
  private Log() {}

  static void warn(String message) {
    System.getLogger("io.rollcall").log(Level.WARNING, message);
  }
}
