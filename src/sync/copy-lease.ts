import { apiLimits } from '../domain/limits/api-limits.ts';
import type { Kind } from './kinds.ts';

/** The lease that all copies of one registry share in Rollcall. */
export interface CopyLease {
  readonly ttlMs: number;
  readonly renewMs: number;
  /** If the source is unreachable for longer, the lease is left to expire. */
  readonly silentMsMax: number;
}

/** Instances outlive their registry and its sync, so this leaves a day to repair them. */
const ofRegistry: CopyLease = { ttlMs: apiLimits.ttlMsMax, renewMs: 600_000, silentMsMax: 72 * 3_600_000 };

/** Containers end with their host. The lease still outlasts the lock of a crashed sync, so a successor can renew it. */
const ofHost: CopyLease = { ttlMs: 30_000, renewMs: 3_000, silentMsMax: 15_000 };

export function copyLeaseOf(kind: Kind): CopyLease {
  return kind === 'docker' ? ofHost : ofRegistry;
}
