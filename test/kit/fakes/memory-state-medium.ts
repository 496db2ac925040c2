import { assert } from '../../../src/base/assert.ts';
import { StorageError } from '../../../src/domain/errors.ts';
import type { Random } from '../../../src/base/random.ts';

/** One pair as it lies in a store: the key's bytes and the value in its envelope. */
export interface StoredPair {
  readonly key: Buffer;
  readonly sealed: Buffer;
}

/** `sealed` undefined: delete. */
export interface StoredWrite {
  readonly key: Buffer;
  readonly sealed: Buffer | undefined;
}

interface Batch {
  readonly writes: readonly StoredWrite[];
  readonly synced: boolean;
  /** Synced, and the name of the file that holds it is durable. */
  certain: boolean;
}

type Pairs = Map<string, StoredPair>;

/**
 * The contents of an in-memory state directory, independent of the open store. It survives a process crash, and can be
 * corrupted in the ways observed in LevelDB.
 */
export class MemoryStateMedium {
  readonly #file: string;
  /** The contents visible to a running process. Keys are decoded as latin1, which is lossless. */
  #pairs: Pairs = new Map();
  /** If true, #settled holds the durable contents, and #unsettled the later batches, oldest first. */
  readonly #crashable: boolean;
  #settled: Pairs = new Map();
  #unsettled: Batch[] = [];
  #failNext: 'disk-full' | 'sync' | undefined;
  /** After a full disk: what the next open will find instead of #pairs. */
  #foundAtOpen: Pairs | undefined;
  #intact = true;

  /** @param crashable Keeps a second copy, so that `crash` can go back to it. */
  constructor(file: string, crashable: boolean) {
    this.#file = file;
    this.#crashable = crashable;
  }

  get(key: Buffer): Buffer | undefined {
    return this.#pairs.get(asId(key))?.sealed;
  }

  /** Returns a snapshot of the pairs from key `least` onwards, in byte order. */
  sorted(least: Buffer): StoredPair[] {
    const pairs = [...this.#pairs.values()].filter((pair) => Buffer.compare(pair.key, least) >= 0);
    return pairs.sort((one, other) => Buffer.compare(one.key, other.key));
  }

  /** One atomic batch. */
  write(writes: readonly StoredWrite[], synced: boolean): void {
    const fault = this.#failNext;
    this.#failNext = undefined;
    if (fault === 'disk-full') {
      // As in LevelDB, later writes appear to succeed but are lost at the next open.
      this.#foundAtOpen = new Map(this.#pairs);
      throw new StorageError('io', this.#file, 'could not write a batch: No space left on device');
    }
    apply(this.#pairs, writes);
    if (this.#crashable) this.#unsettled.push({ writes, synced, certain: false });
    // As in LevelDB, a batch whose sync failed is present after reopening.
    if (fault === 'sync') throw new StorageError('io', this.#file, 'could not sync a batch');
  }

  /** Syncs the directory, which makes all synced batches so far durable. */
  syncNames(): void {
    for (const batch of this.#unsettled) batch.certain ||= batch.synced;
    // Settle in order, so that an older, uncertain batch cannot later overwrite a newer one.
    while (this.#unsettled[0]?.certain === true) apply(this.#settled, this.#unsettled.shift()?.writes ?? []);
  }

  /** Syncs all files and the directory, which makes all writes so far durable. */
  syncAll(): void {
    for (const batch of this.#unsettled) batch.certain = true;
    this.syncNames();
  }

  /** Simulates reopening the store. Throws if files that LevelDB needs are missing. */
  reopen(): void {
    if (!this.#intact) throw new StorageError('damaged', this.#file, 'has no file CURRENT');
    if (this.#foundAtOpen === undefined) return;
    this.#pairs = this.#foundAtOpen;
    this.#foundAtOpen = undefined;
  }

  /**
   * Simulates a power loss. Any unsynced batch may be lost, even one before a synced batch. A suffix of the synced
   * batches may be lost too, if their log file's directory entry was not durable.
   */
  crash(random: Random): void {
    assert(this.#crashable, 'crash of a medium that keeps no copy');
    const synced = this.#unsettled.filter((batch) => batch.synced && !batch.certain).length;
    let survivors = random.below('synced batches that survive', synced + 1);
    const pairs: Pairs = new Map(this.#settled);
    for (const { writes, synced: isSynced, certain } of this.#unsettled) {
      const uncertain = (): boolean => (isSynced ? survivors-- > 0 : random.below('un-synced batch survives', 2) === 1);
      if (certain || uncertain()) apply(pairs, writes);
    }
    this.#pairs = pairs;
    this.#settled = new Map(pairs);
    this.#unsettled = [];
    this.#foundAtOpen = undefined;
    this.#failNext = undefined;
  }

  /** An independent medium with the same content. */
  copy(): MemoryStateMedium {
    const copy = new MemoryStateMedium(this.#file, this.#crashable);
    copy.#pairs = new Map(this.#pairs);
    copy.#settled = new Map(this.#settled);
    copy.#unsettled = this.#unsettled.map((batch) => ({ ...batch }));
    copy.#foundAtOpen = this.#foundAtOpen;
    copy.#intact = this.#intact;
    return copy;
  }

  /** The next write fails: before anything is written, or after everything is. */
  failNextWrite(fault: 'disk-full' | 'sync'): void {
    this.#failNext = fault;
  }

  /** Records vanish without an error. */
  loseRecords(keys: readonly Buffer[]): void {
    for (const key of keys) assert(this.#pairs.delete(asId(key)), 'a record to lose that is not there');
  }

  /** A record reads back with one bit changed. */
  flipBit(key: Buffer, bit: number): void {
    const pair = this.#pairs.get(asId(key));
    assert(pair !== undefined && bit < pair.sealed.length * 8, 'a bit to flip that is not there');
    const sealed = Buffer.from(pair.sealed);
    sealed[bit >>> 3] = sealed.readUInt8(bit >>> 3) ^ (1 << (bit & 7));
    this.#pairs.set(asId(key), { key: pair.key, sealed });
  }

  /** A record reads back with the value of another. */
  misdirect(from: Buffer, to: Buffer): void {
    const pair = this.#pairs.get(asId(from));
    assert(pair !== undefined, 'a record to misdirect that is not there');
    this.#pairs.set(asId(to), { key: to, sealed: pair.sealed });
  }

  /** The file CURRENT is gone, and LevelDB would start an empty database. */
  loseCurrent(): void {
    this.#intact = false;
  }
}

function apply(pairs: Pairs, writes: readonly StoredWrite[]): void {
  for (const { key, sealed } of writes) {
    if (sealed === undefined) pairs.delete(asId(key));
    else pairs.set(asId(key), { key, sealed });
  }
}

function asId(key: Buffer): string {
  return key.toString('latin1');
}
