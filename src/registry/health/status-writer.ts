import type { RollcallError } from '../../base/errors.ts';
import type { LeaderTaskContext } from '../../core/replica/leader-task.ts';
import { commandLimits } from '../../core/state-machine/codecs/command-shapes.ts';
import type { InstanceCheckResult } from '../../core/state-machine/types.ts';

interface Waiting {
  readonly verdict: InstanceCheckResult;
  readonly waiters: ((error: RollcallError | undefined) => void)[];
}

export interface StatusWriterOptions {
  readonly propose: LeaderTaskContext['propose'];
  readonly term: number;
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
  add(key: string, verdict: InstanceCheckResult): void {
    this.#waiting.set(key, { verdict, waiters: this.#waiting.get(key)?.waiters ?? [] });
  }

  /** Like `add`, but resolves once it was applied. Rejects with RollcallError. */
  write(key: string, verdict: InstanceCheckResult): Promise<void> {
    return new Promise((resolve, reject) => {
      this.add(key, verdict);
      this.#waiting.get(key)?.waiters.push((error) => (error === undefined ? resolve() : reject(error)));
      this.flush();
    });
  }

  /** Proposes the queued statuses, unless a batch is in flight. Call it often. */
  flush(): void {
    if (this.#inFlight.size > 0 || this.#waiting.size === 0) return;
    for (const [key, waiting] of this.#waiting) {
      if (this.#inFlight.size === commandLimits.itemsMax) break;
      this.#inFlight.set(key, waiting);
      this.#waiting.delete(key);
    }
    const { propose, term } = this.#options;
    const verdicts = Array.from(this.#inFlight.values(), ({ verdict }) => verdict);
    propose({ kind: 'judge-instances', term, verdicts }, 'health checks').then(
      () => {
        this.#end(this.#inFlight, undefined);
        this.flush();
      },
      (error: RollcallError) => this.#end(this.#inFlight, error),
    );
  }

  /** The term is over. */
  stop(error: RollcallError): void {
    this.#end(this.#waiting, error);
  }

  #end(verdicts: Map<string, Waiting>, error: RollcallError | undefined): void {
    const ended = [...verdicts];
    verdicts.clear();
    for (const [key, { waiters }] of ended) {
      if (error !== undefined) this.#options.onLost(key);
      for (const done of waiters) done(error);
    }
  }
}
