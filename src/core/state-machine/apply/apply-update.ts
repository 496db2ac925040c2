import type { ApplyTurn } from './apply-turn.ts';
import type { CommandBody, CommandResult, InstanceName } from '../types.ts';
import { type InstanceMeta, metaOf, specOf, specRevisionOf, statusOf, withStatus } from '../codecs/view-codec.ts';

type Update = Extract<CommandBody, { kind: 'update' | 'update-at' }>;
type SetStatus = Extract<CommandBody, { kind: 'set-status' }>;
type Deregister = Extract<CommandBody, { kind: 'deregister' }>;

export const updateCommands = {
  update: applyUpdate,
  'update-at': applyUpdate,
  'set-status': applySetStatus,
  deregister: applyDeregister,
} as const;

/** Replaces the spec of one incarnation; its lease, incarnation and creation stay. */
function applyUpdate(turn: ApplyTurn, body: Update): CommandResult {
  const { name, spec, incarnation } = body;
  const view = turn.catalog.view(name);
  if (view === undefined) return turn.reject('UNKNOWN_INSTANCE', 'instance.id', 'instance-absent');
  const current = metaOf(view);
  if (current.incarnation !== incarnation) return superseded(turn, current.incarnation);
  if (isEnding(turn, current)) return turn.reject('UNKNOWN_INSTANCE', 'instance.id', 'instance-ending');
  // A check or drain may have changed the condition since, which is no reason to reject the update.
  if (body.kind === 'update-at' && !isSpecOf(body.modifyRevision, current)) {
    return turn.reject('CHANGED_MEANWHILE', 'if_modify_revision', 'instance-changed', current.modifyRevision);
  }
  if (Buffer.compare(specOf(view), spec) === 0) return { kind: 'updated', revision: turn.revision, changed: false };
  return replaceSpec(turn, name, spec, view);
}

/** Whether the instance already had its current spec at this revision. */
export function isSpecOf(revision: number, meta: InstanceMeta): boolean {
  return revision >= specRevisionOf(meta) && revision <= meta.modifyRevision;
}

/** Changes only the status that the instance reports. */
function applySetStatus(turn: ApplyTurn, { name, incarnation, status }: SetStatus): CommandResult {
  const view = turn.catalog.view(name);
  if (view === undefined) return turn.reject('UNKNOWN_INSTANCE', 'key.id', 'instance-absent');
  const current = metaOf(view);
  if (incarnation !== 0 && incarnation !== current.incarnation) return superseded(turn, current.incarnation);
  if (isEnding(turn, current)) return turn.reject('UNKNOWN_INSTANCE', 'key.id', 'instance-ending');
  const spec = specOf(view);
  if (statusOf(spec) === status) return { kind: 'updated', revision: turn.revision, changed: false };
  return replaceSpec(turn, name, withStatus(spec, status), view);
}

function replaceSpec(turn: ApplyTurn, name: InstanceName, spec: Uint8Array, view: Uint8Array): CommandResult {
  const revision = turn.openRevision();
  turn.replaceSpec(name, spec, view);
  return { kind: 'updated', revision, changed: true };
}

/** An instance counts as removed once its lease has ended, although reaping may take several revisions. */
function isEnding(turn: ApplyTurn, { leaseId }: InstanceMeta): boolean {
  return leaseId !== 0 && !turn.leases.isLive(leaseId);
}

/** Removes an instance, or only this incarnation of it. */
function applyDeregister(turn: ApplyTurn, body: Deregister, reason: string): CommandResult {
  const { name, incarnation } = body;
  const view = turn.catalog.view(name);
  if (view === undefined) {
    turn.missing.deregistered(name, incarnation);
    return { kind: 'deregistered', revision: turn.revision, existed: false };
  }
  const current = metaOf(view);
  if (incarnation !== 0 && incarnation !== current.incarnation) return superseded(turn, current.incarnation);
  removeRegistered(turn, name, current, reason);
  return { kind: 'deregistered', revision: turn.revision, existed: true };
}

export function removeRegistered(turn: ApplyTurn, name: InstanceName, current: InstanceMeta, reason: string): void {
  turn.obtainRevision();
  if (current.leaseId !== 0) turn.instanceLost(current.leaseId, name, 0);
  if (turn.removeInstance(name, 'deregistered', reason)) turn.leaseEnded(current.leaseId, 0);
}

function superseded(turn: ApplyTurn, incarnation: number): CommandResult {
  return turn.reject('SUPERSEDED', 'incarnation', 'instance-there', incarnation);
}
