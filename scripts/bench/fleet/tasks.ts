import { setMaxListeners } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';

/** Background work that ends together, and counts its failures. */
export class Tasks {
  readonly failures = new Map<string, number>();
  readonly #end = new AbortController();
  readonly #running = new Set<Promise<unknown>>();

  constructor() {
    setMaxListeners(0, this.#end.signal);
  }

  onStop(close: () => unknown): void {
    this.#end.signal.addEventListener('abort', () => void close());
  }

  /** Starts `step` at a fixed rate, however long each one takes. */
  every(perSecond: number, step: (turn: number) => Promise<unknown>): void {
    const startMs = performance.now();
    let turn = 0;
    const timer = setInterval(
      () => {
        while (turn < ((performance.now() - startMs) * perSecond) / 1_000) this.start(step(turn++));
      },
      Math.max(10, 100 / perSecond),
    );
    this.onStop(() => clearInterval(timer));
  }

  /** Repeats `step` one at a time. */
  loop(step: () => Promise<unknown>, pauseMs: number = 0): void {
    const next = async (): Promise<void> => {
      while (!this.#end.signal.aborted) {
        const waitMs = (await this.#attempt(step())) ? pauseMs : 1_000;
        if (waitMs > 0) await pause(waitMs, undefined, { ref: false });
      }
    };
    void next();
  }

  start(work: Promise<unknown>): void {
    const running = this.#attempt(work).finally(() => this.#running.delete(running));
    this.#running.add(running);
  }

  async stop(): Promise<void> {
    this.#end.abort();
    await Promise.all(this.#running);
  }

  async #attempt(work: Promise<unknown>): Promise<boolean> {
    try {
      await work;
      return true;
    } catch (error) {
      const text = String(error).replaceAll(/\d{4,}|(?<=-)\d+/g, 'N');
      if (!this.#end.signal.aborted) this.failures.set(text, (this.failures.get(text) ?? 0) + 1);
      return false;
    }
  }
}

export function range(length: number): number[] {
  return Array.from({ length }, (_, i) => i);
}

/** Takes the items in turn. */
export function nth<T>(items: readonly T[], turn: number): T {
  return items[turn % items.length] as T;
}

/** Runs `step` for each item, a limited number at a time. */
export async function inLanes<T>(
  items: readonly T[],
  lanes: number,
  step: (item: T) => Promise<unknown>,
): Promise<void> {
  const shared = items.values();
  const lane = async (): Promise<void> => {
    for (const item of shared) await step(item);
  };
  await Promise.all(range(lanes).map(lane));
}
