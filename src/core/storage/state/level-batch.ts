import type { LevelDatabase } from './level-files.ts';

/** The methods that abstract-level requires of an implementation. Unlike its `write`, they leave the batch usable. */
interface NativeBatch {
  _put(key: Buffer, value: Buffer): void;
  _del(key: Buffer): void;
  _clear(): void;
  _write(options: { readonly sync: boolean }): Promise<void>;
  close(): Promise<void>;
}

/** A batch keeps its largest size, so a larger one is not reused. */
const reusedBytesMax = 16 * 1_024 * 1_024;

const spares = new WeakMap<LevelDatabase, NativeBatch>();

/**
 * One atomic write, in the native memory of the previous one. The binding frees a batch only at a full garbage
 * collection, and V8 does not know its size, so a new batch for each flush piles up hundreds of megabytes.
 */
export class LevelBatch {
  readonly #database: LevelDatabase;
  readonly #native: NativeBatch;
  #bytes = 0;

  constructor(database: LevelDatabase) {
    this.#database = database;
    this.#native = spares.get(database) ?? (database.batch() as unknown as NativeBatch);
    spares.delete(database);
  }

  put(key: Buffer, value: Buffer): void {
    this.#native._put(key, value);
    this.#bytes += key.length + value.length;
  }

  del(key: Buffer): void {
    this.#native._del(key);
    this.#bytes += key.length;
  }

  async write(options: { readonly sync: boolean }): Promise<void> {
    // The binding does not check this, and would crash.
    if (this.#database.status !== 'open') throw new Error('the database is not open');
    await this.#native._write(options);
    this.#native._clear();
    if (this.#bytes <= reusedBytesMax) spares.set(this.#database, this.#native);
    else await this.close();
  }

  /** Discards a batch that was not written. */
  close(): Promise<void> {
    return this.#native.close();
  }
}
