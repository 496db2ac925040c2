import { unreachable } from '../../../base/assert.ts';
import { pendingFailure } from '../../../domain/instances/check-failures.ts';
import type { ApplyTurn } from './apply-turn.ts';
import type {
  BatchItem,
  BatchOutcome,
  CommandBody,
  CommandResult,
  InstanceName,
  Lifetime,
  CommandRejection,
} from '../types.ts';
import { hasSameEndpoints, isCheckedAlike, isProbed } from '../codecs/checked-alike.ts';
import type { Health } from '../codecs/condition-codec.ts';
import { type InstanceMeta, metaOf, specOf, storedConditionOf } from '../codecs/view-codec.ts';
import type { Arrival } from './warm-up.ts';

type Register = Extract<CommandBody, { kind: 'register' | 'register-chosen' }>;
type BatchRegister = Extract<CommandBody, { kind: 'batch-register' }>;

/** Preconditions of a registration. */
type Conditions = Pick<BatchItem, 'ifAbsent' | 'ifIncarnation'>;

export const registerCommands = {
  register: applyRegister,
  'register-chosen': applyRegister,
  'batch-register': applyBatchRegister,
} as const;

/**
 * Registers an instance, replacing any existing one. Rejected only if `ifAbsent` or `ifIncarnation` fails, or the lease
 * is not live.
 */
function applyRegister(turn: ApplyTurn, body: Register): CommandResult {
  const { name, lifetime } = body;
  const current = turn.metaOf(name);
  const rejection = preconditionRejection(turn, body, current) ?? leaseRejection(turn, lifetime);
  if (rejection !== undefined) return rejection;

  const revision = turn.openRevision();
  const leaseId = takeLease(turn, lifetime);
  startInstance(turn, name, body.spec, current, leaseId);
  const ttlMs = ttlOf(turn, lifetime, leaseId);
  const result = { revision, incarnation: revision, leaseId, ttlMs, replaced: current !== undefined };
  if (body.kind === 'register') return { kind: 'registered', ...result };
  return { kind: 'registered-chosen', ...result, spec: body.spec };
}

/**
 * Registers all items atomically, in one revision and on one lease. One rejected item rejects the batch. Opens no
 * revision if every item is unchanged.
 */
function applyBatchRegister(turn: ApplyTurn, { lifetime, items }: BatchRegister): CommandResult {
  const kept = new Set<BatchItem>();
  for (const [i, item] of items.entries()) {
    const view = turn.catalog.view(item.name);
    const current = view === undefined ? undefined : metaOf(view);
    const rejection = preconditionRejection(turn, item, current, `items[${i}].`, i);
    if (rejection !== undefined) return rejection;
    if (view !== undefined && current !== undefined && isKept(item, lifetime, view, current)) kept.add(item);
  }
  const denial = leaseRejection(turn, lifetime);
  if (denial !== undefined) return denial;

  if (kept.size < items.length) turn.openRevision();
  const leaseId = takeLease(turn, lifetime);
  const outcomes = items.map((item): BatchOutcome => {
    const current = turn.metaOf(item.name);
    if (current !== undefined && kept.has(item)) return { status: 'kept', incarnation: current.incarnation };
    startInstance(turn, item.name, item.spec, current, leaseId);
    return { status: current === undefined ? 'registered' : 'replaced', incarnation: turn.revision };
  });
  const ttlMs = ttlOf(turn, lifetime, leaseId);
  return { kind: 'batch-registered', revision: turn.revision, leaseId, ttlMs, items: outcomes };
}

/** Creates an incarnation at the open revision on the given lease (0: none). The previous owner loses the id. */
export function startInstance(
  turn: ApplyTurn,
  name: InstanceName,
  spec: Uint8Array,
  current: InstanceMeta | undefined,
  leaseId: number,
  health?: Health,
  arrival?: Arrival,
): void {
  const { revision } = turn;
  const meta = {
    incarnation: revision,
    createRevision: current?.createRevision ?? revision,
    modifyRevision: revision,
    createTimeMs: current?.createTimeMs ?? turn.wallMs,
    modifyTimeMs: turn.wallMs,
    leaseId,
    specRevision: 0,
  };
  const slot = turn.putInstance(
    name,
    spec,
    meta,
    health ?? firstHealth(turn, name, spec, current !== undefined, arrival),
    arrival,
  );
  const formerLeaseId = current?.leaseId ?? 0;
  if (formerLeaseId === leaseId) return;
  if (leaseId !== 0) turn.leases.attach(leaseId, slot);
  if (formerLeaseId === 0) return;
  turn.instanceLost(formerLeaseId, name, revision);
  // An implicit lease, or an ended one that awaits reaping, is deleted with its last instance.
  if (turn.leases.detach(formerLeaseId, slot)) turn.leaseEnded(formerLeaseId, 0);
}

/**
 * A registration keeps the failure of the same check of the same endpoints. It waits for its first check, unless the
 * process has had calls: it is restored, or it works at the same addresses.
 */
function firstHealth(
  turn: ApplyTurn,
  name: InstanceName,
  spec: Uint8Array,
  replaces: boolean,
  arrival: Arrival | undefined,
): Health | undefined {
  const view = replaces ? turn.catalog.view(name) : undefined;
  const condition = view && storedConditionOf(view);
  if (view && condition?.failure && turn.allows('kept-failures') && isCheckedAlike(specOf(view), spec))
    return condition;
  if (arrival === 'restored' || !turn.allows('pending-checks') || !isProbed(spec)) return undefined;
  if (view && !condition?.failure && hasSameEndpoints(specOf(view), spec)) return undefined;
  return { failure: pendingFailure, failingSinceMs: turn.wallMs };
}

/** Whether `keepEqual` applies: the instance is persistent and its spec is identical. */
function isKept(item: BatchItem, lifetime: Lifetime, view: Uint8Array, current: InstanceMeta): boolean {
  if (!item.keepEqual || lifetime.kind !== 'persistent' || current.leaseId !== 0) return false;
  return Buffer.compare(specOf(view), item.spec) === 0;
}

/** @param path The item's field path in the request, with a trailing dot. */
function preconditionRejection(
  turn: ApplyTurn,
  { ifAbsent, ifIncarnation }: Conditions,
  current: InstanceMeta | undefined,
  path = '',
  item = 0,
): CommandRejection | undefined {
  if (current === undefined) {
    if (ifIncarnation === 0) return undefined;
    return turn.reject('UNKNOWN_INSTANCE', `${path}if_incarnation`, 'instance-absent', 0, item);
  }
  const { incarnation } = current;
  if (ifAbsent) return turn.reject('ALREADY_REGISTERED', `${path}if_absent`, 'instance-there', incarnation, item);
  if (ifIncarnation === 0 || ifIncarnation === incarnation) return undefined;
  return turn.reject('SUPERSEDED', `${path}if_incarnation`, 'instance-there', incarnation, item);
}

/** A session's lease accepts registrations only through that session. */
function leaseRejection(turn: ApplyTurn, lifetime: Lifetime): CommandRejection | undefined {
  if (lifetime.kind !== 'lease') return undefined;
  const { leaseId } = lifetime;
  if (turn.sessions.has(leaseId)) return turn.reject('UNKNOWN_LEASE', 'lease_id', 'lease-of-session');
  return turn.leases.isLive(leaseId) ? undefined : turn.reject('UNKNOWN_LEASE', 'lease_id', 'lease-absent');
}

/** Grants or restarts the lease for the new incarnations. Returns its id, or 0 if they are persistent. */
function takeLease(turn: ApplyTurn, lifetime: Lifetime): number {
  switch (lifetime.kind) {
    case 'ttl':
      return turn.grantLease(lifetime.ttlMs, true);
    case 'lease':
      turn.restartLease(lifetime.leaseId);
      return lifetime.leaseId;
    case 'persistent':
      return 0;
    default:
      return unreachable(lifetime);
  }
}

function ttlOf(turn: ApplyTurn, lifetime: Lifetime, leaseId: number): number {
  return lifetime.kind === 'persistent' ? 0 : (turn.leases.info(leaseId)?.ttlMs ?? 0);
}
