import { fstat } from 'node:fs';

/** Each wake-up costs up to half a millisecond, on virtual machines. */
const wakeEveryMs = 100;
/** The idle interval. It covers work that bypasses `awaitPool`, such as DNS lookups. */
const restingWakeEveryMs = 1_000;
/** A wake-up operation can get stuck too. The limit avoids piling more onto a pool that is really busy. */
const wakesInFlightMax = 4;

let wakesInFlight = 0;
let always: NodeJS.Timeout | undefined;
let whileAwaited: NodeJS.Timeout | undefined;
/** Operations that somebody on this thread waits for. */
let awaited = 0;

/**
 * glibc occasionally loses the wake-up of a waiting thread (sourceware.org, bug 25847; seen with 2.36, once in about
 * 400,000 operations on a busy machine). Work submitted to the idle thread pool then waits for the next operation:
 * startup would hang forever, and a vote or an entry would not be synced for seconds.
 */
function wake(): void {
  if (wakesInFlight >= wakesInFlightMax) return;
  wakesInFlight++;
  // fstat on stderr needs no path lookup and no disk access.
  fstat(2, () => wakesInFlight--);
}

/** Starts waking the thread pool periodically. */
export function keepPoolAwake(everyMs: number = wakeEveryMs): void {
  clearInterval(always);
  always = setInterval(wake, everyMs).unref();
}

/** Switches to the idle interval to save CPU. From now on, disk operations must use `awaitPool`. */
export function letPoolRest(): void {
  keepPoolAwake(restingWakeEveryMs);
}

/** Awaits latency-sensitive thread pool work, and wakes the pool frequently meanwhile. */
export async function awaitPool<T>(work: Promise<T>): Promise<T> {
  awaited++;
  whileAwaited ??= setInterval(() => {
    if (awaited > 0) return wake();
    clearInterval(whileAwaited);
    whileAwaited = undefined;
  }, wakeEveryMs).unref();
  try {
    return await work;
  } finally {
    awaited--;
  }
}
