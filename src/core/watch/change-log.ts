import { assert, must } from '../../base/assert.ts';

/** A watch that may later need the changes after a revision, in one batch. */
export interface LogUser {
  /** Only ChangeLogs sets it. */
  log: ChangeLog | undefined;
  /** The watch no longer needs changes up to this revision: they are sent or being sent. Never decreases. */
  readonly neededFrom: number;
}

/** Approximate memory of an entry besides the characters of its key. */
const entryOverheadBytes = 112;
/** A growing Map is rehashed in one step. Several small maps keep each step short. */
const shards = 16;
const slotsMin = 16;
const reviewEveryMin = 64;
/** Obsolete entries that one change removes. */
const dropsAtOnceMax = 2;
const none = 0xffffffff;

/**
 * The instances of a service or namespace that have changed, each once, in the order of their last change. All slow
 * readers of the service share the list, so nobody has to keep the changes. It begins at the oldest revision that one
 * of them needs. Adding a change costs about as much as setting a key of a Map.
 */
export class ChangeLog {
  readonly key: string;
  readonly users = new Set<LogUser>();
  /** Bytes of all recorded changes, including repeated ones of an instance. */
  noted = 0;
  #since: number;
  readonly #slots: (Map<string, number> | undefined)[] = Array.from({ length: shards });
  readonly #keys: string[] = [];
  #revisions = new Float64Array(slotsMin);
  /** A linked list in the order of the last change. `next` also links the free slots. */
  #previous = new Uint32Array(slotsMin);
  #next = new Uint32Array(slotsMin);
  #first = none;
  #last = none;
  #free = none;
  #size = 0;
  #keyUnits = 0;
  /** Changes until the next review. */
  #untilReview = reviewEveryMin;

  /** @param since The log gets all changes after this revision. */
  constructor(key: string, since: number) {
    this.key = key;
    this.#since = since;
  }

  /** The log has all changes after this revision. */
  get since(): number {
    return this.#since;
  }

  get size(): number {
    return this.#size;
  }

  /** Approximate memory. */
  get bytes(): number {
    return this.#keyUnits + this.#size * entryOverheadBytes;
  }

  note(key: string, revision: number, bytes: number): void {
    assert(revision > this.#since, () => `change of revision ${revision} in a log since ${this.#since}`);
    this.noted += bytes;
    const known = this.#shard(key).get(key);
    const slot = known ?? this.#add(key);
    if (known !== undefined) this.#unlink(slot);
    this.#revisions[slot] = revision;
    this.#append(slot);
    for (let dropped = 0; dropped < dropsAtOnceMax && this.#firstRevision() <= this.#since; dropped++) this.#drop();
    this.#untilReview--;
    if (this.#untilReview <= 0) this.#review();
  }

  /**
   * Returns the keys that changed after `from`, in the order of their last changes, with the revisions of these.
   *
   * @param prefix Only keys with this prefix.
   */
  behind(from: number, prefix: string): { readonly keys: string[]; readonly revisions: number[] } {
    assert(from >= this.#since, () => `changes after ${from}, but the log begins after ${this.#since}`);
    const keys: string[] = [];
    const revisions: number[] = [];
    for (let slot = this.#last; slot !== none; slot = this.#previous[slot] as number) {
      const revision = this.#revisions[slot] as number;
      if (revision <= from) break;
      const key = this.#keys[slot] as string;
      if (!key.startsWith(prefix)) continue;
      keys.push(key);
      revisions.push(revision);
    }
    return { keys: keys.reverse(), revisions: revisions.reverse() };
  }

  #shard(key: string): Map<string, number> {
    const { length } = key;
    const hash = key.charCodeAt(length - 1) + 31 * key.charCodeAt(length >> 1) + length;
    return (this.#slots[hash % shards] ??= new Map<string, number>());
  }

  #add(key: string): number {
    let slot = this.#free;
    if (slot === none) slot = this.#keys.length;
    else this.#free = this.#next[slot] as number;
    if (slot >= this.#revisions.length) this.#grow();
    this.#keys[slot] = key;
    this.#shard(key).set(key, slot);
    this.#size++;
    this.#keyUnits += key.length;
    return slot;
  }

  #append(slot: number): void {
    this.#previous[slot] = this.#last;
    this.#next[slot] = none;
    if (this.#last === none) this.#first = slot;
    else this.#next[this.#last] = slot;
    this.#last = slot;
  }

  #unlink(slot: number): void {
    const previous = this.#previous[slot] as number;
    const next = this.#next[slot] as number;
    if (previous === none) this.#first = next;
    else this.#next[previous] = next;
    if (next === none) this.#last = previous;
    else this.#previous[next] = previous;
  }

  #firstRevision(): number {
    return this.#first === none ? Infinity : (this.#revisions[this.#first] as number);
  }

  #drop(): void {
    const slot = this.#first;
    const key = must(this.#keys[slot], 'key of an entry');
    this.#unlink(slot);
    this.#shard(key).delete(key);
    this.#keys[slot] = '';
    this.#next[slot] = this.#free;
    this.#free = slot;
    this.#size--;
    this.#keyUnits -= key.length;
  }

  /** Finds the oldest revision that a user still needs. `note` then removes older entries step by step. */
  #review(): void {
    let oldest = Infinity;
    for (const user of this.users) oldest = Math.min(oldest, user.neededFrom);
    if (oldest !== Infinity && oldest > this.#since) this.#since = Math.min(oldest, this.#lastRevision() - 1);
    // Amortize the loop over all users across this many changes, which also remove the old entries.
    this.#untilReview = Math.max(reviewEveryMin, this.#size >> 1, this.users.size);
  }

  #lastRevision(): number {
    return this.#revisions[this.#last] as number;
  }

  #grow(): void {
    const revisions = new Float64Array(this.#revisions.length * 2);
    revisions.set(this.#revisions);
    this.#revisions = revisions;
    const previous = new Uint32Array(revisions.length);
    previous.set(this.#previous);
    this.#previous = previous;
    const next = new Uint32Array(revisions.length);
    next.set(this.#next);
    this.#next = next;
  }
}
