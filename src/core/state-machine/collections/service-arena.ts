import { assert, must } from '../../../base/assert.ts';
import type { RecordPacker } from '../interfaces.ts';
import { instanceKey } from '../keys.ts';
import type { RunWriter } from '../persistence/record-run.ts';
import { SlotArena } from './slot-arena.ts';
import { bytesHash, SlotCache, textHash } from './slot-cache.ts';
import { SortedBlocks } from './sorted-blocks.ts';

const idBytesMax = 256;
/** Among fewer instances, a search takes about as many comparisons as a set of the cache. */
const cachedCountMin = 16;
/** The record header before each view: the id's length minus 1, then the id. */
const head = new Uint8Array(1 + idBytesMax);
/** The start of `head`, by the length of the id. */
const heads = Array.from({ length: 1 + idBytesMax }, (_, length) => head.subarray(0, 1 + length));

/**
 * The instances of one service, stored as (id, view) records in an arena, with no object or string per instance. Lookup
 * tries a hash cache and falls back to binary search by id, so no choice of ids can make it slow.
 */
export class ServiceArena {
  readonly namespace: string;
  readonly service: string;
  /** Index in the ArenaTable. Reused after the arena is dropped. */
  readonly number: number;
  /** The part of its instances' key prefix that determines their sort order. */
  readonly prefix: string;
  /** Revision of the last removal while instances were left; 0: none. */
  removalRevision = 0;
  /** Revision of the last change of any instance. */
  modifyRevision = 0;
  readonly #records = new SlotArena();
  /** Slots in byte order of their ids. */
  readonly #order = new SortedBlocks(newSlots);
  readonly #freeSlots: number[] = [];
  /** Has only the ids that were looked up after their insertion. Small services need none. */
  #cache: SlotCache | undefined;
  /** The last id looked up, and its slot or -1. A command often looks up the same id repeatedly. */
  #soughtId = '';
  #soughtSlot = -1;
  /** The id at the cursor of `#order`, or ''. */
  #placeId = '';

  constructor(namespace: string, service: string, number: number) {
    this.namespace = namespace;
    this.service = service;
    this.number = number;
    this.prefix = `${namespace}/${service}/`;
  }

  get count(): number {
    return this.#order.size;
  }

  /** Bytes of the chunks, for tests and metrics. */
  get chunkBytes(): number {
    return this.#records.chunkBytes;
  }

  /** Bytes of the current records with their heads. */
  get liveBytes(): number {
    return this.#records.liveBytes;
  }

  /** The current view, not to be changed; valid for as long as it is held. */
  get(id: string): Uint8Array | undefined {
    const slot = this.#find(id);
    return slot < 0 ? undefined : this.viewAt(slot);
  }

  /** Returns the instance's slot, which is stable until the instance is deleted. */
  slotOf(id: string): number | undefined {
    const slot = this.#find(id);
    return slot < 0 ? undefined : slot;
  }

  viewAt(slot: number): Uint8Array {
    const bytes = this.#records.chunkAt(slot);
    const start = this.#records.startAt(slot);
    const viewStart = start + 2 + (bytes[start] as number);
    return new Uint8Array(bytes.buffer, bytes.byteOffset + viewStart, start + this.#records.lengthAt(slot) - viewStart);
  }

  idAt(slot: number): string {
    const start = this.#records.startAt(slot);
    const bytes = this.#records.chunkAt(slot);
    return bytes.toString('latin1', start + 1, start + 2 + (bytes[start] as number));
  }

  /** Adds the first instance as it is stored, and the others as runs. Yields whenever the packer is full. */
  *pack(packer: RecordPacker, run: RunWriter): Iterable<void> {
    let place = 0;
    for (const slot of this.slots('')) {
      const isFull =
        place === 0
          ? packer.add(instanceKey(this.namespace, this.service, this.idAt(slot)), this.viewAt(slot))
          : run.add(place, must(this.#records.get(slot), 'record of a slot'));
      if (isFull) yield;
      place += 1;
    }
    if (run.end()) yield;
  }

  /** Compares two slots by the byte order of their ids. */
  compare(slot: number, other: number): number {
    const bytes = this.#records.chunkAt(slot);
    const otherBytes = this.#records.chunkAt(other);
    const start = this.#records.startAt(slot);
    const otherStart = this.#records.startAt(other);
    const length = bytes[start] as number;
    const otherLength = otherBytes[otherStart] as number;
    const common = length < otherLength ? length : otherLength;
    for (let i = 1; i <= common + 1; i += 1) {
      const difference = (bytes[start + i] as number) - (otherBytes[otherStart + i] as number);
      if (difference !== 0) return difference;
    }
    return length - otherLength;
  }

  /** Yields the slots after `afterId` ('' for all) in byte order of ids. Do not modify while iterating. */
  slots(afterId: string): Iterable<number> {
    const isThere = this.#seek(afterId);
    const following = this.#order.following();
    if (isThere) following.next();
    return following;
  }

  /** Inserts or replaces the id's view with a copy of `view`. */
  put(id: string, view: Uint8Array): void {
    const found = this.#find(id);
    const slot = found >= 0 ? found : (this.#freeSlots.pop() ?? this.#order.size);
    this.#records.put(slot, headOf(id), view);
    if (found >= 0) return;
    if (this.#placeId !== id) this.#seek(id);
    this.#order.insert(slot);
    this.#soughtSlot = slot;
  }

  /** For loading: the id must sort last, and nothing may have been deleted. It is cached on first lookup. */
  append(id: string, view: Uint8Array): void {
    this.#append(headOf(id), view);
  }

  /** Like `append`, for a buffer with the id directly followed by the view. */
  appendJoined(joined: Uint8Array, idBytes: number): void {
    head[0] = idBytes - 1;
    this.#append(heads[0] as Uint8Array, joined);
  }

  /** Like `append`, for a whole run. */
  appendRun(run: Uint8Array): void {
    this.#order.appendRange(this.count, this.#records.putRun(this.count, run));
  }

  delete(id: string): void {
    assert(this.#seek(id), 'delete of an absent id');
    const slot = this.#order.current;
    this.#order.remove();
    this.#soughtId = '';
    this.#placeId = '';
    this.#freeSlots.push(slot);
    this.#records.delete(slot);
  }

  #append(record: Uint8Array, rest: Uint8Array): void {
    const slot = this.#order.size;
    this.#records.put(slot, record, rest);
    assert(slot === 0 || this.compare(slot - 1, slot) < 0, 'instance loaded twice or out of order');
    this.#order.append(slot);
    this.#soughtId = '';
    this.#placeId = '';
  }

  /** The id's slot, or -1 if the id is absent. */
  #find(id: string): number {
    if (id === this.#soughtId && id !== '') return this.#soughtSlot;
    const isId = (some: number): boolean => this.#records.has(some) && this.#compareTo(some, id) === 0;
    let slot = this.#cache?.find(textHash(id), isId) ?? -1;
    if (slot < 0 && this.#seek(id)) {
      slot = this.#order.current;
      if (this.count >= cachedCountMin) this.#cache ??= this.#newCache();
      this.#cache?.remember(textHash(id), slot, this.count);
    }
    this.#soughtId = id;
    this.#soughtSlot = slot;
    return slot;
  }

  #newCache(): SlotCache {
    return new SlotCache((slot) => this.#hashAt(slot));
  }

  /** Moves the cursor to the id's position. Returns whether the id exists. */
  #seek(id: string): boolean {
    this.#placeId = id;
    return this.#order.seek((slot) => this.#compareTo(slot, id));
  }

  #hashAt(slot: number): number {
    if (!this.#records.has(slot)) return -1;
    const bytes = this.#records.chunkAt(slot);
    const start = this.#records.startAt(slot);
    return bytesHash(bytes, start + 1, (bytes[start] as number) + 1);
  }

  #compareTo(slot: number, id: string): number {
    const bytes = this.#records.chunkAt(slot);
    const start = this.#records.startAt(slot) + 1;
    const length = (bytes[start - 1] as number) + 1;
    const common = length < id.length ? length : id.length;
    for (let i = 0; i < common; i += 1) {
      const difference = (bytes[start + i] as number) - id.charCodeAt(i);
      if (difference !== 0) return difference;
    }
    return length - id.length;
  }
}

function newSlots(length: number): Uint32Array {
  return new Uint32Array(length);
}

/** Returns the record header for an id. Valid until the next call. */
export function headOf(id: string): Uint8Array {
  assert(id.length >= 1 && id.length <= idBytesMax, 'length of an id');
  head[0] = id.length - 1;
  for (let i = 0; i < id.length; i += 1) head[1 + i] = id.charCodeAt(i);
  return heads[id.length] as Uint8Array;
}
