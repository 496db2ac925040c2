import type { Clock } from '../../base/clock.ts';

/** Allows one log line per kind and interval, so that clients cannot flood the log. Kinds must be constants. */
export class LogThrottle {
  readonly #clock: Clock;
  readonly #everyMs: number;
  readonly #kinds = new Map<string, { openFromMs: number; held: number }>();

  constructor(clock: Clock, everyMs: number) {
    this.#clock = clock;
    this.#everyMs = everyMs;
  }

  /** Returns how many lines of this kind were suppressed since the last one, or undefined to suppress this one. */
  pass(kind: string): number | undefined {
    const nowMs = this.#clock.monotonicMs();
    const known = this.#kinds.get(kind);
    if (known !== undefined && nowMs < known.openFromMs) {
      known.held += 1;
      return undefined;
    }
    this.#kinds.set(kind, { openFromMs: nowMs + this.#everyMs, held: 0 });
    return known?.held ?? 0;
  }
}
