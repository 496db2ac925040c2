import { assert } from '../../../base/assert.ts';
import type { ApplyTurn } from './apply-turn.ts';
import type { LeaseEnd } from '../leases/lease-table.ts';
import type { CommandBody, CommandResult, RemovalCause } from '../types.ts';

type Body<Kind extends CommandBody['kind']> = Extract<CommandBody, { kind: Kind }>;

const causes = {
  expired: 'lease-expired',
  revoked: 'lease-revoked',
  closed: 'deregistered',
} as const satisfies Record<LeaseEnd, RemovalCause>;

export const leaseCommands = {
  'grant-lease': applyGrant,
  'revoke-lease': applyRevoke,
  'expire-lease': applyExpire,
  'reap-lease': applyReap,
  'raise-lease-ids': applyRaiseIds,
} as const;

/** Grants an empty lease, which lasts until it is revoked or expires. */
function applyGrant(turn: ApplyTurn, { ttlMs }: Body<'grant-lease'>): CommandResult {
  const leaseId = turn.grantLease(ttlMs, false);
  return { kind: 'lease-granted', revision: turn.revision, leaseId, ttlMs };
}

/** Lease ids only increase, so a lower id is ignored. */
function applyRaiseIds(turn: ApplyTurn, { leaseId }: Body<'raise-lease-ids'>): CommandResult {
  return { kind: 'lease-ids-raised', revision: turn.revision, leaseId: turn.raiseLeaseIds(leaseId) };
}

/** Revokes a lease. A lease that has already ended is reported as not existing. */
function applyRevoke(turn: ApplyTurn, { leaseId }: Body<'revoke-lease'>, reason: string): CommandResult {
  if (!turn.leases.isLive(leaseId)) {
    const remaining = turn.leases.info(leaseId)?.instances ?? 0;
    return { kind: 'lease-ended', revision: turn.revision, existed: false, instances: 0, remaining };
  }
  return endLease(turn, leaseId, 'revoked', reason);
}

/** Expires a lease, provided that this term's leader saw it time out and it has not been restarted since. */
function applyExpire(turn: ApplyTurn, body: Body<'expire-lease'>, reason: string): CommandResult {
  const { leaseId } = body;
  const info = turn.leases.info(leaseId);
  if (info === undefined || info.ended) return turn.reject('UNKNOWN_LEASE', 'lease_id', 'lease-absent');
  if (body.term !== turn.term) return turn.reject('UNKNOWN_LEASE', 'term', 'expiry-of-other-term', turn.term);
  if (body.epoch !== info.epoch) return turn.reject('UNKNOWN_LEASE', 'epoch', 'expiry-of-other-epoch', info.epoch);
  return endLease(turn, leaseId, 'expired', reason);
}

/** Removes further instances of an ended lease, as many as one revision may. */
function applyReap(turn: ApplyTurn, { leaseId }: Body<'reap-lease'>): CommandResult {
  const info = turn.leases.info(leaseId);
  // Its last instances may have been deregistered or taken over since the leader proposed this.
  if (info === undefined) {
    return { kind: 'lease-ended', revision: turn.revision, existed: false, instances: 0, remaining: 0 };
  }
  if (!info.ended) return turn.reject('UNKNOWN_LEASE', 'lease_id', 'lease-not-ended');
  const remaining = removeInstances(turn, leaseId, info.instances);
  return {
    kind: 'lease-ended',
    revision: turn.revision,
    existed: true,
    instances: info.instances - remaining,
    remaining,
  };
}

/**
 * Marks the lease as ended first, so that nothing can attach to it while its instances are being removed. Also ends its
 * session, if any.
 */
export function endLease(turn: ApplyTurn, leaseId: number, end: LeaseEnd, reason: string): CommandResult {
  const instances = turn.leases.info(leaseId)?.instances ?? 0;
  if (turn.sessions.has(leaseId)) {
    turn.sessions.end(leaseId);
    turn.sessionChanged({ kind: 'ended', sessionId: leaseId, end });
  }
  turn.leases.end(leaseId, end, reason);
  const remaining = instances === 0 ? 0 : removeInstances(turn, leaseId, instances);
  if (instances === 0) turn.leaseEnded(leaseId, 0);
  return { kind: 'lease-ended', revision: turn.revision, existed: true, instances, remaining };
}

/** Removes the first instances of an ended lease in byte order of their keys; returns how many are left. */
function removeInstances(turn: ApplyTurn, leaseId: number, instances: number): number {
  const { end, reason } = turn.leases.endOf(leaseId);
  const members = turn.fitting(turn.leases.members(leaseId, turn.limits.eventsPerRevisionMax));
  const remaining = instances - members.length;
  turn.openRevision();
  let gone = false;
  for (const name of members) gone = turn.removeInstance(name, causes[end], reason);
  assert(gone === (remaining === 0), 'lease outlives its instances');
  turn.leaseEnded(leaseId, remaining);
  return remaining;
}
