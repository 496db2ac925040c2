import { startInstance } from './apply-register.ts';
import type { ApplyTurn } from './apply-turn.ts';
import { isSpecOf, removeRegistered } from './apply-update.ts';
import type { CommandBody, CommandResult, InstanceName } from '../types.ts';
import { working } from '../codecs/condition-codec.ts';
import { metaOf, specOf, storedConditionOf } from '../codecs/view-codec.ts';

/** Applies all changes in one revision, or none if any instance differs from the one that the proposer read. */
export function applyInstanceChanges(
  turn: ApplyTurn,
  { items }: Extract<CommandBody, { kind: 'change-instances' }>,
  reason: string,
): CommandResult {
  for (const [i, item] of items.entries()) {
    const { ifRevision, name } = item;
    const isInTerm = item.kind !== 'put-checked' || item.term === 0 || item.term === turn.term;
    const current = turn.metaOf(name);
    if (isInTerm && (current === undefined ? ifRevision === 0 : isSpecOf(ifRevision, current))) continue;
    const problem = current === undefined ? 'instance-absent' : 'instance-changed';
    return turn.reject('CHANGED_MEANWHILE', `items[${i}]`, problem, current?.modifyRevision ?? 0, i);
  }
  const before = turn.revision;
  for (const item of items) {
    if (item.kind === 'put') putPersistent(turn, item.name, item.spec);
    if (item.kind === 'put-checked') putPersistent(turn, item.name, item.spec, item.failure);
    const removed = item.kind === 'remove' ? turn.metaOf(item.name) : undefined;
    if (removed !== undefined) removeRegistered(turn, item.name, removed, reason);
  }
  return { kind: 'updated', revision: turn.revision, changed: turn.revision > before };
}

/** A persistent instance keeps its incarnation, and by default its failure. A leased one is taken over. */
function putPersistent(turn: ApplyTurn, name: InstanceName, spec: Uint8Array, failure?: number): void {
  const view = turn.catalog.view(name);
  const current = view && metaOf(view);
  const before = (view && storedConditionOf(view)) ?? working;
  const failingSinceMs = before.failure > 0 ? before.failingSinceMs : turn.wallMs;
  const health = failure === undefined ? undefined : failure === 0 ? working : { failure, failingSinceMs };
  if (view === undefined || current?.leaseId !== 0) {
    turn.obtainRevision();
    startInstance(turn, name, spec, current, 0, health);
  } else if (Buffer.compare(specOf(view), spec) !== 0 || (health ?? before).failure !== before.failure) {
    turn.obtainRevision();
    turn.replaceSpec(name, spec, view, health);
  }
}
