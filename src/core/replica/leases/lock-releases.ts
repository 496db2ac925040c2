import { encodeKeyCommand } from '../../state-machine/tables/config-commands.ts';
import { configTableName } from '../../state-machine/tables/config-table.ts';
import { keySessionIn, keySessionsIn } from '../../state-machine/tables/key-sessions.ts';
import {
  encodeLockCommand,
  initialLockCursor,
  leaseScope,
  leasesWithLocks,
  type LockCursor,
  lockTableName,
} from '../../state-machine/tables/lock-table.ts';
import type { TableReader } from '../../state-machine/tables/table.ts';
import type { ApplyOutcome } from '../../state-machine/types.ts';
import type { LeaderTask, LeaderTaskContext } from '../leader-task.ts';

/** Locks and waiters that a new leader checks in one tick: about 2 ms. */
const lookedAtMax = 1_000;
/** Limit on release commands in flight. Further leases wait. */
const inFlightMax = 64;

/** Describes the resources that leases hold in one table. */
export interface LeaseHoldings {
  readonly table: string;
  readonly reason: string;
  /** Lists the leases that hold something after a cursor. The next cursor is undefined at the end. */
  readonly leasesIn: typeof leasesWithLocks;
  readonly isHolding: (table: TableReader, leaseId: number) => boolean;
  /** Encodes a command that releases some or all of an ended lease's resources. */
  readonly releaseOf: (leaseId: number, term: number) => Uint8Array;
}

/** Each lock passes to the next in its queue, and the lease leaves the queues in which it waits. */
export const heldLocks: LeaseHoldings = {
  table: lockTableName,
  reason: 'the lease of the lock has ended',
  leasesIn: leasesWithLocks,
  isHolding: (table, leaseId) => table.count(leaseScope(leaseId)) > 0,
  releaseOf: (leaseId, term) => encodeLockCommand({ kind: 'release', leaseId, term }),
};

/** A session's keys are released or deleted, depending on its behavior setting. */
export const heldKeys: LeaseHoldings = {
  table: configTableName,
  reason: 'the session has ended',
  leasesIn: (table, { id, scope }, countMax) => {
    const leaseIds: number[] = [];
    for (const { leaseId } of keySessionsIn(table, Number(id))) {
      leaseIds.push(leaseId);
      if (leaseIds.length === countMax) return { leaseIds, next: { scope, id: String(leaseId) } };
    }
    return { leaseIds, next: undefined };
  },
  isHolding: (table, leaseId) => keySessionIn(table, leaseId) !== undefined,
  releaseOf: (leaseId, term) => encodeKeyCommand({ kind: 'end-session', leaseId, term }),
};

/** Releases what ended leases hold. */
export class LockReleases implements LeaderTask {
  readonly #parts: LeaderTaskContext;
  readonly #held: LeaseHoldings;
  /** Undefined if this member does not lead. */
  #term: number | undefined;
  /** Where to continue the search for leases that ended before this member led; undefined once it is complete. */
  #place: LockCursor | undefined;
  readonly #ended = new Set<number>();
  readonly #inFlight = new Set<number>();

  constructor(parts: LeaderTaskContext, held: LeaseHoldings) {
    this.#parts = parts;
    this.#held = held;
  }

  lead(term: number): void {
    this.#term = term;
    this.#place = initialLockCursor;
    this.#ended.clear();
    this.#inFlight.clear();
  }

  follow(): void {
    this.#term = undefined;
  }

  applied({ leases }: Pick<ApplyOutcome, 'leases'>): void {
    if (this.#term === undefined) return;
    for (const { kind, leaseId } of leases) if (kind === 'ended') this.#ended.add(leaseId);
    this.#release(this.#term);
  }

  tick(): void {
    if (this.#term === undefined) return;
    if (this.#place !== undefined) this.#look(this.#place);
    this.#release(this.#term);
  }

  #look(place: LockCursor): void {
    const state = this.#parts.state();
    const { leaseIds, next } = this.#held.leasesIn(state.table(this.#held.table), place, lookedAtMax);
    this.#place = next;
    for (const leaseId of leaseIds) if (state.lease(leaseId)?.ended !== false) this.#ended.add(leaseId);
  }

  #release(term: number): void {
    const { isHolding, reason, releaseOf, table } = this.#held;
    for (const leaseId of this.#ended) {
      if (this.#inFlight.size >= inFlightMax) return;
      if (this.#inFlight.has(leaseId)) continue;
      if (!isHolding(this.#parts.state().table(table), leaseId)) {
        this.#ended.delete(leaseId);
        continue;
      }
      this.#inFlight.add(leaseId);
      this.#parts
        .propose({ kind: 'change-table', table, command: releaseOf(leaseId, term) }, reason)
        .catch(this.#parts.onError)
        .finally(() => {
          if (this.#term === term) this.#inFlight.delete(leaseId);
        });
    }
  }
}
