import { setFlagsFromString } from 'node:v8';
import { runInThisContext } from 'node:vm';

/**
 * Runs all pending microtasks synchronously. Does nothing if called from a microtask. An event loop turn would do the
 * same, but costs as much as a simulation step.
 */
export const drainMicrotasks: () => void = compile();

function compile(): () => void {
  // The flag stays on, because V8 compiles lazily and may recompile later.
  setFlagsFromString('--allow-natives-syntax');
  // In a string, because other tools cannot parse V8's natives syntax.
  return runInThisContext('(() => { %PerformMicrotaskCheckpoint(); })') as () => void;
}

/** Drains the microtasks from within a promise, by waiting for an event loop turn. */
export function settled(): Promise<void> {
  return new Promise((resolve) => void setImmediate(resolve));
}

/** Runs `work` outside any microtask, then resolves. */
export function outsidePromises(work: () => void): Promise<void> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      try {
        work();
        resolve();
      } catch (error) {
        reject(error instanceof Error ? error : new Error(String(error)));
      }
    });
  });
}
