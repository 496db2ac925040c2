/**
 * Resolves with the listener's first value. Rejects with the signal's reason.
 *
 * @param listen Subscribes the listener and returns a function that unsubscribes it.
 */
export function untilCalled<T>(listen: (listener: (value: T) => void) => () => void, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) return reject(signal.reason as Error);
    const leave = (): void => {
      signal.removeEventListener('abort', abort);
      stop();
    };
    const abort = (): void => {
      leave();
      reject(signal.reason as Error);
    };
    const stop = listen((value) => {
      leave();
      resolve(value);
    });
    signal.addEventListener('abort', abort);
  });
}
