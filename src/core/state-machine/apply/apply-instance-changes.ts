import { startInstance } from './apply-register.ts';
import type { ApplyTurn } from './apply-turn.ts';
import { isSpecOf, removeRegistered } from './apply-update.ts';
import type { CommandBody, CommandResult, InstanceName } from '../types.ts';
import { metaOf, specOf } from '../codecs/view-codec.ts';

/** Applies all changes in one revision, or none if any instance differs from the one that the proposer read. */
export function applyInstanceChanges(
  turn: ApplyTurn,
  { items }: Extract<CommandBody, { kind: 'change-instances' }>,
  reason: string,
): CommandResult {
  for (const [i, { ifRevision, name }] of items.entries()) {
    const current = turn.metaOf(name);
    if (current === undefined ? ifRevision === 0 : isSpecOf(ifRevision, current)) continue;
    const problem = current === undefined ? 'instance-absent' : 'instance-changed';
    return turn.refuse('CHANGED_MEANWHILE', `items[${i}]`, problem, current?.modifyRevision ?? 0, i);
  }
  const before = turn.revision;
  for (const item of items) {
    if (item.kind === 'put') putPersistent(turn, item.name, item.spec);
    const removed = item.kind === 'remove' ? turn.metaOf(item.name) : undefined;
    if (removed !== undefined) removeRegistered(turn, item.name, removed, reason);
  }
  return { kind: 'updated', revision: turn.revision, changed: turn.revision > before };
}

/** A persistent instance keeps its incarnation and the result of its checks. A leased one is taken over. */
function putPersistent(turn: ApplyTurn, name: InstanceName, spec: Uint8Array): void {
  const view = turn.catalog.view(name);
  const current = view && metaOf(view);
  if (view === undefined || current?.leaseId !== 0) {
    turn.obtainRevision();
    startInstance(turn, name, spec, current, 0);
  } else if (Buffer.compare(specOf(view), spec) !== 0) {
    turn.obtainRevision();
    turn.replaceSpec(name, spec, view);
  }
}
