import { InvariantError } from '../../base/assert.ts';
import { isSystemData } from './system-entries.ts';
import type { Entry, PrefixHash } from './types.ts';

/** An entry whose data is only on disk. Using its data is a bug: empty data would be mistaken for a no-op. */
class EvictedEntry implements Entry {
  readonly index: number;
  readonly term: number;
  readonly hash: PrefixHash;
  readonly bytes: number;

  constructor({ index, term, hash, data }: Entry) {
    this.index = index;
    this.term = term;
    this.hash = hash;
    this.bytes = data.length;
  }

  get data(): Uint8Array {
    throw new InvariantError(`the data of entry ${this.index} is not in memory`);
  }
}

/** Returns the entry without its data. System entries keep a copy: they are few, and define the membership. */
export function evicted(entry: Entry): Entry {
  if (!hasData(entry)) return entry;
  return isSystemData(entry.data) ? { ...entry, data: Uint8Array.from(entry.data) } : new EvictedEntry(entry);
}

export function hasData(entry: Entry): boolean {
  return !(entry instanceof EvictedEntry);
}

/** The size of the entry's data, in memory or on disk. */
export function dataBytesOf(entry: Entry): number {
  return entry instanceof EvictedEntry ? entry.bytes : entry.data.length;
}
