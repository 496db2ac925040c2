import { availableParallelism, loadavg } from 'node:os';

/** Threads that want to run, as an average over the last minute, for each core. */
const busyLoadPerCore = 2;

/**
 * Bounds what would otherwise never end. A step waits until what it waits for holds, or a process has ended: how long
 * that takes is up to the machine.
 */
export const patienceMs = 300_000;

/** `the machine is busy (load 10.2 on 2 cores)`; undefined where it is not, or does not say (Windows). */
export function busyText(load = loadavg()[0] ?? 0, cores = availableParallelism()): string | undefined {
  if (load <= cores * busyLoadPerCore) return undefined;
  return `the machine is busy (load ${load.toFixed(1)} on ${cores} ${cores === 1 ? 'core' : 'cores'})`;
}

/** What to do behind a failure. */
export function nextText(busy: string | undefined): string {
  return busy === undefined
    ? 'next: see why at the ends of the logs above, then start it again'
    : `next: ${busy}; end other work on it, then start it again`;
}
