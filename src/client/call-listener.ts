/**
 * Runs a program's listener. Its exception becomes an unhandled rejection, so that a program which only logs those
 * still gets later events.
 */
export function callListener(listener: () => void): void {
  try {
    listener();
  } catch (error) {
    void Promise.reject(error);
  }
}
