import { assert } from '../../../base/assert.ts';
import { Column } from '../../state-machine/collections/column.ts';
import type { LeaseInfo } from '../../state-machine/interfaces.ts';
import type { LeaseChange } from '../../state-machine/types.ts';

export interface DueLease {
  readonly leaseId: number;
  readonly epoch: number;
}

const wheelTicks = 4_096;
const shardCount = 64;
/** This many consecutive ids share a shard, so that the shards do not all grow in the same event loop turn. */
const shardIds = 2_048;
const live = 1;
const expiring = 2;

/**
 * The deadlines of all leases at the leader, in ticks and only in memory: a new leader gives every lease its full TTL.
 * A renewal writes one number. A timer wheel visits each lease periodically, and reschedules it or reports it as due. A
 * lease is LIVE, or EXPIRING while the entry that ends it is being committed.
 *
 * No lease expires early: a tick is never shorter than its nominal length, and a renewal between two ticks counts from
 * the later one.
 */
export class LeaseDeadlines {
  readonly #tickMs: number;
  /** The slot of each lease id. Several maps, since a Map holds at most 2^24 entries. */
  readonly #shards = Array.from({ length: shardCount }, () => new Map<number, number>());
  readonly #free: number[] = [];
  readonly #leaseIds = new Column((length) => new Float64Array(length));
  readonly #epochs = new Column((length) => new Float64Array(length));
  readonly #deadlines = new Column((length) => new Float64Array(length));
  readonly #lengths = new Column((length) => new Uint32Array(length));
  /** 0 if the slot is free. */
  readonly #states = new Column((length) => new Uint8Array(length));
  /** The tick at which the wheel returns to the slot. Its entries at other ticks are stale. */
  readonly #listedAt = new Column((length) => new Float64Array(length));
  #used = 0;
  #wheel: number[][] = [];
  #processedTick: number;

  constructor(tickMs: number, nowTick: number) {
    this.#tickMs = tickMs;
    this.#processedTick = nowTick;
    for (let i = 0; i < wheelTicks; i++) this.#wheel.push([]);
  }

  get size(): number {
    return this.#used - this.#free.length;
  }

  has(leaseId: number): boolean {
    return this.#slotOf(leaseId) !== undefined;
  }

  /** Ticks until the lease ends without a renewal; 0 if the lease is unknown. */
  lengthTicks(leaseId: number): number {
    const slot = this.#slotOf(leaseId);
    return slot === undefined ? 0 : this.#lengths.get(slot);
  }

  /** Ticks since the lease was last renewed or started; undefined if it is unknown. */
  ageTicks(leaseId: number, nowTick: number): number | undefined {
    const slot = this.#slotOf(leaseId);
    if (slot === undefined) return undefined;
    return nowTick + this.#lengths.get(slot) - this.#deadlines.get(slot);
  }

  /** Gives a lease its full TTL: on becoming leader, and on grant, attach and takeover. */
  begin(lease: Pick<LeaseInfo, 'leaseId' | 'epoch' | 'ttlMs'>, nowTick: number): void {
    const slot = this.#slotOf(lease.leaseId) ?? this.#allocate(lease.leaseId);
    const wasLive = this.#states.get(slot) === live;
    this.#epochs.set(slot, lease.epoch);
    this.#lengths.set(slot, Math.ceil(lease.ttlMs / this.#tickMs) + 1);
    this.#states.set(slot, live);
    this.#deadlines.set(slot, nowTick + this.#lengths.get(slot));
    // The wheel already has the lease and will reschedule it. Repeated takeovers must not fill the wheel.
    if (wasLive && this.#listedAt.get(slot) <= this.#deadlines.get(slot)) return;
    this.#list(slot, this.#deadlines.get(slot));
  }

  /** Processes what an applied entry has changed. */
  change(change: LeaseChange, nowTick: number): void {
    if (change.kind === 'live') this.begin(change, nowTick);
    else this.#forget(change.leaseId);
  }

  /**
   * Processes a renewal. The lease lives at least its time to live from now, even if the renewal is not confirmed. An
   * expiring lease does not change, since its end is already being committed.
   */
  touch(leaseId: number, nowTick: number): 'live' | 'expiring' | 'unknown' {
    const slot = this.#slotOf(leaseId);
    if (slot === undefined) return 'unknown';
    if (this.#states.get(slot) === expiring) return 'expiring';
    const deadline = nowTick + this.#lengths.get(slot);
    if (deadline > this.#deadlines.get(slot)) this.#deadlines.set(slot, deadline);
    return 'live';
  }

  isExpiring(leaseId: number): boolean {
    const slot = this.#slotOf(leaseId);
    return slot !== undefined && this.#states.get(slot) === expiring;
  }

  /** The entry did not end the lease. It is live again, and soon due unless it is renewed. */
  restore(leaseId: number, nowTick: number): void {
    const slot = this.#slotOf(leaseId);
    if (slot === undefined || this.#states.get(slot) !== expiring) return;
    this.#states.set(slot, live);
    this.#list(slot, nowTick + 1);
  }

  /** Returns up to `countMax` leases that are due, and marks them as EXPIRING. The others are due at the next tick. */
  due(nowTick: number, countMax: number): DueLease[] {
    assert(nowTick >= this.#processedTick, 'ticks do not go back');
    const result: DueLease[] = [];
    while (this.#processedTick < nowTick) {
      this.#processedTick++;
      this.#process(this.#processedTick, nowTick, countMax, result);
    }
    return result;
  }

  #process(tick: number, nowTick: number, countMax: number, result: DueLease[]): void {
    const place = tick % wheelTicks;
    const bucket = this.#wheel[place] ?? [];
    this.#wheel[place] = [];
    for (const slot of bucket) {
      if (this.#states.get(slot) !== live || this.#listedAt.get(slot) !== tick) continue;
      const deadline = this.#deadlines.get(slot);
      if (deadline > nowTick || result.length >= countMax) {
        this.#list(slot, Math.max(deadline, nowTick + 1));
        continue;
      }
      this.#states.set(slot, expiring);
      result.push({ leaseId: this.#leaseIds.get(slot), epoch: this.#epochs.get(slot) });
    }
  }

  #list(slot: number, tick: number): void {
    const reach = this.#processedTick + wheelTicks - 1;
    // A deadline beyond the wheel's range is listed earlier, and rescheduled then. A new leader starts all leases at
    // once, so these visits are spread over many ticks.
    const listed = tick > reach ? reach - (slot % (wheelTicks / 2)) : Math.max(tick, this.#processedTick + 1);
    this.#listedAt.set(slot, listed);
    this.#wheel[listed % wheelTicks]?.push(slot);
  }

  #slotOf(leaseId: number): number | undefined {
    return this.#shardOf(leaseId).get(leaseId);
  }

  #shardOf(leaseId: number): Map<number, number> {
    return this.#shards[Math.floor(leaseId / shardIds) % shardCount] as Map<number, number>;
  }

  #allocate(leaseId: number): number {
    const slot = this.#free.pop() ?? this.#used++;
    this.#shardOf(leaseId).set(leaseId, slot);
    this.#leaseIds.set(slot, leaseId);
    return slot;
  }

  #forget(leaseId: number): void {
    const slot = this.#slotOf(leaseId);
    if (slot === undefined) return;
    this.#shardOf(leaseId).delete(leaseId);
    this.#states.set(slot, 0);
    this.#listedAt.set(slot, 0);
    this.#free.push(slot);
  }
}
