import { assert, must } from '../../base/assert.ts';
import { extendPrefixHash } from '../../base/encoding/hash.ts';
import { dataBytesOf, evicted, hasData } from './evicted-entry.ts';
import type { Entry, LogBase, PrefixHash } from './types.ts';

/** The memory overhead of a cached entry: a view, and a share of the buffer in which it arrived. */
const entryOverheadBytes = 512;

/** Term and prefix hash at one index: equal in two logs only if they are equal up to there. */
export interface Prefix {
  readonly term: number;
  readonly hash: PrefixHash;
}

/**
 * The retained log in memory, from `base.index + 1` on, with its commit and applied indexes. Durability is tracked in
 * durability.ts. Old entries are evicted: only their term, hash and size stay in memory.
 *
 * Invariant: base.index <= applied <= handedOut <= commit <= lastIndex; indexes are contiguous; terms never decrease.
 * base.index <= evictedIndex <= handedOut.
 */
export class RaftLog {
  #base: LogBase;
  #entries: Entry[];
  #commit: number;
  /** The last index handed to the host to apply. */
  #handedOut: number;
  #applied: number;
  #bytes = 0;
  #uncommittedBytes = 0;
  #evictedIndex: number;
  /** Data bytes of the retained entries up to #evictedIndex. */
  #evictedBytes = 0;

  /** `entries` come from disk, and are contiguous from `base.index + 1`. Applied ones may be evicted. */
  constructor(base: LogBase, entries: readonly Entry[], commit: number, applied: number) {
    this.#base = base;
    this.#entries = [];
    this.#commit = commit;
    this.#handedOut = applied;
    this.#applied = applied;
    for (const entry of entries) this.#push(entry);
    this.#evictedIndex = base.index;
    this.evict(entries.findLast((entry) => !hasData(entry))?.index ?? base.index, 0);
    this.check();
  }

  get base(): LogBase {
    return this.#base;
  }

  get lastIndex(): number {
    return this.#base.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#base.term;
  }

  get lastHash(): PrefixHash {
    return this.#entries.at(-1)?.hash ?? this.#base.hash;
  }

  get commit(): number {
    return this.#commit;
  }

  get applied(): number {
    return this.#applied;
  }

  /** Whether committed entries wait to be handed out. */
  get hasCommitted(): boolean {
    return this.#handedOut < this.#commit;
  }

  /** Data bytes of the retained entries. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Data bytes of the entries above the commit index. */
  get uncommittedBytes(): number {
    return this.#uncommittedBytes;
  }

  /** Entries up to here must be read from disk. */
  get evictedIndex(): number {
    return this.#evictedIndex;
  }

  get handedOut(): number {
    return this.#handedOut;
  }

  /** Undefined below the base and above the last index. */
  prefixAt(index: number): Prefix | undefined {
    return index === this.#base.index ? this.#base : this.#entries[index - this.#base.index - 1];
  }

  /** The entries in [from, to), which must all be retained. They are shared; do not modify them. */
  between(from: number, to: number): Entry[] {
    assert(
      this.#base.index < from && from <= to && to <= this.lastIndex + 1,
      () => `entries [${from}, ${to}) of a log (${this.#base.index}, ${this.lastIndex}]`,
    );
    return this.#entries.slice(from - this.#base.index - 1, to - this.#base.index - 1);
  }

  /** Entries from `from` up to `last` with at most `bytesMax` bytes of data, but at least one if there is one. */
  bounded(from: number, last: number, bytesMax: number): Entry[] {
    assert(from > this.#base.index && last <= this.lastIndex, () => `entries ${from} to ${last} are not kept`);
    let bytes = 0;
    let end = from;
    while (end <= last) {
      bytes += dataBytesOf(must(this.#entries[end - this.#base.index - 1], 'retained entry'));
      if (bytes > bytesMax && end > from) break;
      end += 1;
    }
    return from > last ? [] : this.between(from, end);
  }

  /** A candidate's log is as up to date as this one if its last term is later, or equal and it is as long (5.4.1). */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  /** Whether a log with this last index and term could contain all entries committed here. */
  mayHoldCommitted(lastIndex: number, lastTerm: number): boolean {
    const term = this.prefixAt(this.commit)?.term ?? 0;
    return lastTerm > term || (lastTerm === term && lastIndex >= this.commit);
  }

  /**
   * The greatest index at or below `index` whose term is not above `term`: where a log that has `term` at `index` or
   * later may agree with this one. Skips whole terms at a time (end of section 5.3). Term 0: below the retained log.
   */
  agreementBelow(index: number, term: number): { readonly index: number; readonly term: number } {
    let low = this.#base.index;
    let high = Math.min(index, this.lastIndex);
    // Terms below the base are unknown, and a log that conflicts at the base needs compacted entries.
    if (high < low || this.#base.term > term) return { index: Math.max(0, Math.min(index, low - 1)), term: 0 };
    // Terms never fall along a log, hence binary search.
    while (low < high) {
      const middle = low + Math.ceil((high - low) / 2);
      if ((this.prefixAt(middle)?.term ?? 0) <= term) low = middle;
      else high = middle - 1;
    }
    return { index: low, term: this.prefixAt(low)?.term ?? 0 };
  }

  /** Creates, appends and returns a new entry. Keeps `data`: the caller must not modify it. */
  append(term: number, data: Uint8Array): Entry {
    const index = this.lastIndex + 1;
    const entry = { index, term, hash: extendPrefixHash(this.lastHash, index, term, data), data };
    this.#push(entry);
    return entry;
  }

  /** Replaces everything from the first entry's index on. The entries' hashes were verified by the caller. */
  replaceFrom(entries: readonly Entry[]): void {
    const first = entries[0];
    assert(first !== undefined, 'nothing to append');
    assert(
      this.#commit < first.index && first.index <= this.lastIndex + 1,
      () => `entries from ${first.index} would replace commit ${this.#commit} or leave a gap after ${this.lastIndex}`,
    );
    const kept = first.index - this.#base.index - 1;
    for (const entry of this.#entries.slice(kept)) {
      this.#bytes -= entry.data.length;
      this.#uncommittedBytes -= entry.data.length;
    }
    this.#entries.length = kept;
    for (const entry of entries) this.#push(entry);
  }

  /** Advances the commit index; a lower one is ignored. */
  commitTo(index: number): void {
    if (index <= this.#commit) return;
    assert(index <= this.lastIndex, () => `commit ${index} is above the last index ${this.lastIndex}`);
    for (const entry of this.between(this.#commit + 1, index + 1)) this.#uncommittedBytes -= entry.data.length;
    this.#commit = index;
  }

  /** Hands out committed entries, each once, at most `bytesMax` bytes of data (a single larger one goes alone). */
  takeCommitted(bytesMax: number): Entry[] {
    const entries = this.bounded(this.#handedOut + 1, this.#commit, bytesMax);
    this.#handedOut += entries.length;
    return entries;
  }

  appliedTo(index: number): void {
    assert(index <= this.#handedOut, () => `applied ${index} was not handed out, ${this.#handedOut} was`);
    // An older report may arrive after a snapshot has moved the state past it.
    if (index > this.#applied) this.#applied = index;
  }

  /** Evicts the oldest entries, at most up to `index`, until the others take at most `bytesMax` of memory. */
  evict(index: number, bytesMax: number): void {
    while (this.#evictedIndex < index) {
      const overhead = (this.lastIndex - this.#evictedIndex) * entryOverheadBytes;
      if (this.#bytes - this.#evictedBytes + overhead <= bytesMax) return;
      const position = this.#evictedIndex - this.#base.index;
      const entry = must(this.#entries[position], 'entry to evict');
      this.#entries[position] = evicted(entry);
      this.#evictedBytes += dataBytesOf(entry);
      this.#evictedIndex += 1;
    }
  }

  /** Drops the entries up to `index`, which becomes the base. */
  compact(index: number): void {
    assert(
      this.#base.index <= index && index <= this.#applied,
      () => `compaction to ${index}, base ${this.#base.index}, applied ${this.#applied}`,
    );
    const prefix = this.prefixAt(index);
    assert(prefix !== undefined, () => `no entry at ${index}`);
    const dropped = this.#entries.slice(0, index - this.#base.index);
    for (const entry of dropped) {
      this.#bytes -= dataBytesOf(entry);
      if (entry.index <= this.#evictedIndex) this.#evictedBytes -= dataBytesOf(entry);
    }
    this.#evictedIndex = Math.max(this.#evictedIndex, index);
    this.#entries = this.#entries.slice(dropped.length);
    this.#base = { index, term: prefix.term, hash: prefix.hash };
  }

  /** Restarts the log at a snapshot: drops all entries, and counts the snapshot as applied. */
  restartAt(base: LogBase): void {
    assert(base.index > this.#commit, () => `snapshot at ${base.index} is not above commit ${this.#commit}`);
    this.#base = base;
    this.#entries = [];
    this.#bytes = 0;
    this.#uncommittedBytes = 0;
    this.#evictedIndex = base.index;
    this.#evictedBytes = 0;
    this.#commit = base.index;
    this.#handedOut = base.index;
    this.#applied = base.index;
  }

  /** Asserts the invariant of the class (I7). */
  check(): void {
    assert(
      this.#base.index <= this.#applied &&
        this.#applied <= this.#handedOut &&
        this.#handedOut <= this.#commit &&
        this.#commit <= this.lastIndex,
      () =>
        `base ${this.#base.index}, applied ${this.#applied}, handed out ${this.#handedOut}, commit ${this.#commit}, ` +
        `last index ${this.lastIndex}`,
    );
    assert(this.#evictedIndex <= this.#handedOut, () => `entry ${this.#evictedIndex} was evicted before its use`);
    assert(this.#uncommittedBytes >= 0 && this.#uncommittedBytes <= this.#bytes, () => `${this.#bytes} bytes are kept`);
  }

  #push(entry: Entry): void {
    assert(entry.index === this.lastIndex + 1, () => `entry ${entry.index} follows ${this.lastIndex}`);
    assert(entry.term >= this.lastTerm, () => `entry ${entry.index} of term ${entry.term} follows ${this.lastTerm}`);
    this.#entries.push(entry);
    this.#bytes += dataBytesOf(entry);
    if (entry.index > this.#commit) this.#uncommittedBytes += entry.data.length;
  }
}
