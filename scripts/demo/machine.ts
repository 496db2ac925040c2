import { availableParallelism, loadavg } from 'node:os';

/** The one-minute load average per core above which the machine counts as busy. */
const busyLoadPerCore = 2;

/**
 * A generous timeout that only guards against hangs. A step waits until its condition holds or a process exits, and how
 * long that takes depends on the machine.
 */
export const stepTimeoutMs = 300_000;

/** Describes the machine's load if it is busy. Returns undefined otherwise, or if the load is unknown (Windows).  */
export function busyText(load = loadavg()[0] ?? 0, cores = availableParallelism()): string | undefined {
  if (load <= cores * busyLoadPerCore) return undefined;
  return `the machine is busy (load ${load.toFixed(1)} on ${cores} ${cores === 1 ? 'core' : 'cores'})`;
}

/** The advice printed after a failure. */
export function nextText(busy: string | undefined): string {
  return busy === undefined
    ? 'next: look for the cause in the logs above, then start it again'
    : `next: ${busy}; end other work on it, then start it again`;
}
