import type { RollcallError } from '../../domain/errors.ts';
import { commandLimits } from '../../core/state-machine/codecs/command-shapes.ts';
import type { CheckResult } from './result-commands.ts';

/** Results of separate checks in one batch. Each rewrites a spec: about 15 ms in all. */
const separateMax = 64;

interface Waiting {
  readonly result: CheckResult;
  readonly waiters: ((error: RollcallError | undefined) => void)[];
}

export interface StatusWriterOptions {
  /** Writes a batch to the log. Rejects with RollcallError. */
  readonly commit: (results: readonly CheckResult[]) => Promise<unknown>;
  readonly onError: (error: unknown) => void;
  /** Called when a status is not known to have been applied. */
  readonly onLost: (key: string) => void;
}

/** Writes the aggregate statuses of one term to the log in batches, with one batch in flight at a time. */
export class StatusWriter {
  readonly #options: StatusWriterOptions;
  /** By the key of the instance. */
  readonly #waiting = new Map<string, Waiting>();
  readonly #inFlight = new Map<string, Waiting>();

  constructor(options: StatusWriterOptions) {
    this.#options = options;
  }

  /** Whether a status for this instance is queued or in flight. */
  has(key: string): boolean {
    return this.#waiting.has(key) || this.#inFlight.has(key);
  }

  /** Queues a status, replacing any queued one, without waiting for the outcome. */
  add(key: string, result: CheckResult): void {
    this.#waiting.set(key, { result, waiters: this.#waiting.get(key)?.waiters ?? [] });
  }

  /** Like `add`, but resolves once it was applied. Rejects with RollcallError. */
  write(key: string, result: CheckResult): Promise<void> {
    return new Promise((resolve, reject) => {
      this.add(key, result);
      this.#waiting.get(key)?.waiters.push((error) => (error === undefined ? resolve() : reject(error)));
      this.flush();
    });
  }

  /** Proposes the queued statuses, unless a batch is in flight. Call it often. */
  flush(): void {
    if (this.#inFlight.size > 0 || this.#waiting.size === 0) return;
    let separate = 0;
    for (const [key, waiting] of this.#waiting) {
      if (this.#inFlight.size === commandLimits.itemsMax || separate === separateMax) break;
      if (waiting.result.instance.checkId !== undefined) separate += 1;
      this.#inFlight.set(key, waiting);
      this.#waiting.delete(key);
    }
    const results = Array.from(this.#inFlight.values(), ({ result }) => result);
    this.#options.commit(results).then(
      () => {
        this.#end(this.#inFlight, undefined);
        this.flush();
      },
      (error: RollcallError) => {
        this.#options.onError(error);
        this.#end(this.#inFlight, error);
      },
    );
  }

  /** The term is over. */
  stop(error: RollcallError): void {
    this.#end(this.#waiting, error);
  }

  #end(results: Map<string, Waiting>, error: RollcallError | undefined): void {
    const ended = [...results];
    results.clear();
    for (const [key, { result, waiters }] of ended) {
      if (error !== undefined || result.instance.checkId !== undefined) this.#options.onLost(key);
      for (const done of waiters) done(error);
    }
  }
}
