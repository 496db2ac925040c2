package io.rollcall;

/** How an attempt at an instance has ended. */
public enum Outcome {
  /** The instance responded, perhaps by rejecting the request. */
  SUCCESS,
  /** A server error. Five in a row make the client avoid the instance, if others succeed. */
  ERROR,
  /** The instance responded that it cannot serve. It is avoided at once. */
  UNAVAILABLE,
  /** The connection failed, or the call timed out. The instance is avoided at once. */
  NO_RESPONSE,
  /** The caller gave up before a response. Counts like an error, except on the map. */
  ABANDONED;

  /** Classifies an HTTP response. */
  public static Outcome ofHttpStatus(int status) {
    if (status < 500) {
      return SUCCESS;
    }
    return status >= 502 && status <= 504 ? UNAVAILABLE : ERROR;
  }
}
