import type { Clock } from '../base/clock.ts';
import { untilCalled } from '../base/until-called.ts';
import { pause } from '../client/connection/backoff.ts';
import { type Source, type SourceUpdate, SyncError } from './connector.ts';

/** The source is relisted this often, in case an event was lost. */
export const relistSourceMs = 600_000;
export const retryMsMax = 4_000;

/** The pause after consecutive failures of a registry. */
export function retryMs(failures: number): number {
  return Math.min(retryMsMax, 500 * 2 ** failures);
}

export function problemOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Follows a source through its failures, one update ahead of the consumer. Failures of the target do not affect it. */
export class SourceReader {
  readonly #source: Source;
  readonly #clock: Clock;
  readonly #onUpdate: () => void;
  #pending: { readonly update: SourceUpdate; readonly taken: () => void } | undefined;
  #failures = 0;
  #problem = '';

  constructor(source: Source, clock: Clock, onUpdate: () => void) {
    this.#source = source;
    this.#clock = clock;
    this.#onUpdate = onUpdate;
  }

  /** The last failure, until the next list is taken; '': none. */
  get problem(): string {
    return this.#problem;
  }

  take(): SourceUpdate | undefined {
    if (this.#pending === undefined) return undefined;
    const { taken, update } = this.#pending;
    const kind = this.#failures > 0 ? 'list-after-restart' : update.kind;
    [this.#pending, this.#failures, this.#problem] = [undefined, 0, ''];
    taken();
    return { ...update, kind };
  }

  /** Resolves when the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const end = new AbortController();
      const stop = (): void => end.abort();
      signal.addEventListener('abort', stop);
      try {
        await this.#follow(end.signal);
      } catch (error) {
        if (!signal.aborted) this.#problem = problemOf(error);
        this.#failures += 1;
      }
      signal.removeEventListener('abort', stop);
      stop();
      if (this.#failures > 0) await pause(this.#clock, retryMs(this.#failures), signal);
    }
  }

  /** Returns when it is time for a new list. */
  async #follow(signal: AbortSignal): Promise<void> {
    let relistMs: number | undefined;
    for await (const update of this.#source.follow(signal)) {
      relistMs ??= this.#clock.monotonicMs() + relistSourceMs;
      await untilCalled<void>((taken) => {
        this.#pending = { update, taken };
        this.#onUpdate();
        return () => undefined;
      }, signal);
      if (this.#source.staysOpen !== true && this.#clock.monotonicMs() >= relistMs) return;
    }
    throw new SyncError('the source has ended its response');
  }
}
