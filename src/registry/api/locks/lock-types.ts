import type { HeldLock, LockName, LockOwner } from '../../../core/state-machine/tables/lock-table.ts';
import type { Freshness } from '../fresh-state.ts';
import type { Header, WithHeader } from '../types.ts';
import type * as wire from '../../../gen/responses.ts';

export interface LockRequest extends LockName {
  readonly leaseId: number;
  /** Undefined: as long as the call lasts. */
  readonly waitMs: number | undefined;
  readonly reason: string;
}

export interface UnlockRequest extends LockName {
  readonly leaseId: number;
}

export interface ListLocksRequest extends Freshness {
  readonly namespace: string;
  readonly prefix: string;
  readonly pageSize: number;
  readonly afterName: string;
}

export type LockResponse = WithHeader<wire.LockResponse>;

export type UnlockResponse = WithHeader<wire.UnlockResponse>;

export interface ListedLock extends HeldLock {
  /** The head of the queue. */
  readonly waiters: readonly LockOwner[];
  readonly waiting: number;
}

export interface LocksResponse {
  readonly header: Header;
  readonly locks: readonly ListedLock[];
  readonly more: boolean;
}
