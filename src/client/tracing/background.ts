import { AsyncResource } from 'node:async_hooks';
import type { Clock } from '../../base/clock.ts';

interface ContextManager {
  active(): { deleteValue(key: symbol): unknown };
  with<Result>(context: unknown, work: () => Result): Result;
}

/** All copies of `@opentelemetry/api` 1 share these keys. */
const apiKey = Symbol.for('opentelemetry.js.api.1');
const spanKey = Symbol.for('OpenTelemetry Context Key SPAN');
const atLoad = new AsyncResource('rollcall');

/**
 * Runs work without the trace and the AsyncLocalStorage of the request that has caused it.
 * @internal
 */
export function inBackground<Result>(work: () => Result): Result {
  return atLoad.runInAsyncScope(() => {
    // A framework may load this module within its first request.
    const manager = (Reflect.get(globalThis, apiKey) as { readonly context?: ContextManager } | undefined)?.context;
    return manager === undefined ? work() : manager.with(manager.active().deleteValue(spanKey), work);
  });
}

/**
 * Returns a clock whose callbacks run in the background.
 * @internal
 */
export function backgroundClock(clock: Clock): Clock {
  return {
    wallMs: () => clock.wallMs(),
    monotonicMs: () => clock.monotonicMs(),
    setTimer: (ms, callback, options) => clock.setTimer(ms, () => inBackground(callback), options),
    nextTurn: (callback) => clock.nextTurn(() => inBackground(callback)),
  };
}
