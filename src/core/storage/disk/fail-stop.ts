import { StorageError } from '../../../domain/errors.ts';

/**
 * Disables a storage component at its first failure. After one failed write, later writes may be accepted and then lost
 * (LevelDB does this after a full disk), and a failed sync may have written everything or nothing. No later success can
 * be trusted, so every call is rejected.
 */
export class FailStop {
  readonly #file: string;
  #failure: unknown;
  #failed = false;

  /** @param file File name for errors. */
  constructor(file: string) {
    this.#file = file;
  }

  /** @throws StorageError 'refused' once anything has failed. */
  check(): void {
    if (!this.#failed) return;
    const first = this.#failure instanceof Error ? this.#failure.message : String(this.#failure);
    throw new StorageError('refused', this.#file, `not used any more after an earlier failure: ${first}`, {
      cause: this.#failure,
    });
  }

  /** Remembers the first failure and returns `error`, to be thrown. */
  fail(error: unknown): unknown {
    if (!this.#failed) {
      this.#failed = true;
      this.#failure = error;
    }
    return error;
  }

  /** Runs `work` unless something has already failed. Records and rethrows its failure. */
  async guard<T>(work: () => Promise<T>): Promise<T> {
    this.check();
    try {
      return await work();
    } catch (error) {
      throw this.fail(error);
    }
  }

  /** Applies `guard` to each step of an iteration. Closes the iterator if the consumer stops early. */
  async *guardEach<T>(items: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
    this.check();
    const iterator = items[Symbol.asyncIterator]();
    try {
      for (;;) {
        const step = await this.guard(() => iterator.next());
        if (step.done === true) return;
        yield step.value;
      }
    } finally {
      await iterator.return?.();
    }
  }
}
