import type { CallOptions, Header, ReadOptions } from '../types.ts';

export interface LockOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** How long the lock stays held if this process dies; 1 s to 24 h. Default 15 s. */
  readonly ttlMs?: number | undefined;
  /** How long to wait for the lock before failing with LOCKED. 0: do not wait. Default: no limit. */
  readonly waitMs?: number | undefined;
  /** Shown to others, such as the name of the host; at most 256 bytes. */
  readonly reason?: string | undefined;
  /** Ends the wait, which rejects with CANCELLED. A granted lock stays held until `unlock`. */
  readonly signal?: AbortSignal | undefined;
}

/** A lock that this process holds. */
export interface Lock {
  readonly name: string;
  /**
   * The fencing token, which increases with each holder. The protected resource should reject a token smaller than the
   * greatest it has seen.
   */
  readonly fence: number;
  /**
   * Aborted when the lock is about to be lost, with a third of its TTL left: stop immediately. After a process stall it
   * may be too late, so read this property again before each important step.
   */
  readonly lost: AbortSignal;
  /** How long the lock is certain to be held, ms; 0: it may be somebody else's. */
  readonly remainingMs: number;
  /** Releases the lock to the next waiter. */
  unlock(): Promise<void>;
}

/** A lock's holder or waiter. */
export interface LockOwner {
  readonly leaseId: number;
  readonly identity: string;
  /** Address from which the call came. */
  readonly origin: string;
  readonly reason: string;
  /** When it got the lock, or its place in the queue: Unix ms. */
  readonly timeMs: number;
}

export interface ListedLock {
  readonly name: string;
  readonly fence: number;
  readonly holder: LockOwner;
  /** The first 10 waiters, in queue order. */
  readonly waiters: readonly LockOwner[];
  /** The total number of waiters. */
  readonly waiting: number;
}

export interface ListLocksOptions extends ReadOptions {
  /** Only locks that begin with this. */
  readonly prefix?: string | undefined;
}

export interface LocksListed {
  /** The header of the last page. */
  readonly header: Header;
  readonly locks: readonly ListedLock[];
}
