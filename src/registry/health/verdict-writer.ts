import type { RollcallError } from '../../base/errors.ts';
import type { DutyParts } from '../../core/replica/duty.ts';
import { commandBounds } from '../../core/state-machine/codecs/command-shapes.ts';
import type { Verdict } from '../../core/state-machine/types.ts';

interface Waiting {
  readonly verdict: Verdict;
  readonly waiters: ((error: RollcallError | undefined) => void)[];
}

export interface VerdictWriterOptions {
  readonly propose: DutyParts['propose'];
  readonly term: number;
  /** It was not applied, as far as is known. */
  readonly onLost: (key: string) => void;
}

/**
 * Writes the verdicts of one term to the log: all that wait go together, and the next ones only after these were
 * applied.
 */
export class VerdictWriter {
  readonly #options: VerdictWriterOptions;
  /** By the key of the instance. */
  readonly #waiting = new Map<string, Waiting>();
  readonly #underWay = new Map<string, Waiting>();

  constructor(options: VerdictWriterOptions) {
    this.#options = options;
  }

  /** A verdict on this instance has no outcome yet. */
  has(key: string): boolean {
    return this.#waiting.has(key) || this.#underWay.has(key);
  }

  /** Takes the place of one that still waits. Nobody waits for its outcome. */
  add(key: string, verdict: Verdict): void {
    this.#waiting.set(key, { verdict, waiters: this.#waiting.get(key)?.waiters ?? [] });
  }

  /** The same, and resolves once it was applied. Rejects with RollcallError. */
  write(key: string, verdict: Verdict): Promise<void> {
    return new Promise((resolve, reject) => {
      this.add(key, verdict);
      this.#waiting.get(key)?.waiters.push((error) => (error === undefined ? resolve() : reject(error)));
      this.flush();
    });
  }

  /** Writes what waits, unless something is under way. Call it often. */
  flush(): void {
    if (this.#underWay.size > 0 || this.#waiting.size === 0) return;
    for (const [key, waiting] of this.#waiting) {
      if (this.#underWay.size === commandBounds.itemsMax) break;
      this.#underWay.set(key, waiting);
      this.#waiting.delete(key);
    }
    const { propose, term } = this.#options;
    const verdicts = Array.from(this.#underWay.values(), ({ verdict }) => verdict);
    propose({ kind: 'judge-instances', term, verdicts }, 'health checks').then(
      () => {
        this.#end(this.#underWay, undefined);
        this.flush();
      },
      (error: RollcallError) => this.#end(this.#underWay, error),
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
