import { assert } from '../../../base/assert.ts';
import { DirtySet } from './dirty-set.ts';
import { StateHash } from './state-hash.ts';

/** Updates the state hash and the dirty set whenever a persisted record changes. */
export class PersistedRecords {
  readonly hash = new StateHash();
  readonly dirty = new DirtySet();
  /** Total size of all keys and values. */
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * @param before The value so far, undefined where there was none.
   * @param after The new value, undefined where it is removed. Kept: its bytes must never change again.
   */
  changed(key: string, before: Uint8Array | undefined, after: Uint8Array | undefined): void {
    assert(before !== undefined || after !== undefined, 'a change has neither an old nor a new value');
    if (before !== undefined) this.#remove(key, before);
    if (after !== undefined) this.#add(key, after);
    this.dirty.set(key, after);
  }

  /** Removes a record whose key was written once and is never written again. */
  forgotten(key: string, value: Uint8Array): void {
    this.#remove(key, value);
    this.dirty.forget(key);
  }

  /** Adds a loaded record to the hash without marking it dirty. */
  loaded(key: string, value: Uint8Array): void {
    this.#add(key, value);
  }

  /** Counts the key and value bytes of a loaded record that the hash already covers. */
  counted(bytes: number): void {
    this.#bytes += bytes;
  }

  #add(key: string, value: Uint8Array): void {
    this.hash.add(key, value);
    this.#bytes += key.length + value.length;
  }

  #remove(key: string, value: Uint8Array): void {
    this.hash.remove(key, value);
    this.#bytes -= key.length + value.length;
  }
}
