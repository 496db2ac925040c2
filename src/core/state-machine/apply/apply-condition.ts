import { must } from '../../../base/assert.ts';
import { isSameResult } from '../../../domain/instances/check-failures.ts';
import type { ApplyTurn } from './apply-turn.ts';
import { type Health, working } from '../codecs/condition-codec.ts';
import { drainFor } from '../tables/drain-table.ts';
import { routeMarkIn, sharesOf, warmUpMsOf } from '../tables/policy-table.ts';
import type { ServiceName } from '../interfaces.ts';
import { warmUpMarkFor } from './warm-up.ts';
import type { CommandBody, CommandResult, InstanceName } from '../types.ts';
import {
  metaOf,
  specOf,
  specRevisionOf,
  storedConditionOf,
  storedRouteOf,
  warmUpMarkOf,
} from '../codecs/view-codec.ts';

type Judge = Extract<CommandBody, { kind: 'judge-instances' }>;
type Mark = Extract<CommandBody, { kind: 'mark-drained' }>;

export const conditionCommands = {
  'judge-instances': applyJudge,
  'mark-drained': applyMark,
} as const;

function applyJudge(turn: ApplyTurn, { term, verdicts }: Judge): CommandResult {
  let changed = 0;
  for (const { name, incarnation, specRevision, failure } of term === turn.term ? verdicts : []) {
    const view = turn.catalog.view(name);
    if (view === undefined) continue;
    const meta = metaOf(view);
    if (meta.incarnation !== incarnation || specRevisionOf(meta) !== specRevision) continue;
    // A change in the failure reason alone is not worth notifying every watcher.
    if (isSameResult(storedConditionOf(view)?.failure ?? 0, failure)) continue;
    replaceCondition(turn, name, view, failure === 0 ? working : { failure, failingSinceMs: turn.wallMs });
    changed += 1;
  }
  return { kind: 'judged', revision: turn.revision, changed };
}

function applyMark(turn: ApplyTurn, { namespace, service, afterId }: Mark): CommandResult {
  const { eventsPerRevisionMax, markedPerCommandMax } = turn.limits;
  const { instances } = turn.catalog;
  const found = turn.catalog.service(namespace, service);
  const isMarkedCorrectly = markTest(turn, { namespace, service });
  const wrong: InstanceName[] = [];
  let seen = 0;
  let lastId = '';
  // Collect first: a change would invalidate the iterator.
  for (const slot of found === undefined ? [] : instances.slots(found, afterId)) {
    const name = { namespace, service, id: instances.idAt(slot) };
    const view = instances.viewAt(slot);
    if (!isMarkedCorrectly(name, view)) wrong.push(name);
    seen += 1;
    if (seen < markedPerCommandMax && wrong.length < eventsPerRevisionMax) continue;
    lastId = name.id;
    break;
  }
  const marked = turn.fitting(wrong);
  if (marked.length < wrong.length) lastId = must(marked.at(-1), 'marked instance').id;
  for (const name of marked) {
    const view = must(turn.catalog.view(name), 'instance to mark');
    replaceCondition(turn, name, view, storedConditionOf(view));
  }
  return { kind: 'drain-marked', revision: turn.revision, changed: marked.length, lastId };
}

/** Decodes the policies once, since a command tests thousands of instances. */
function markTest(turn: ApplyTurn, service: ServiceName): (name: InstanceName, view: Uint8Array) => boolean {
  const [shares, warmUpMs] = [sharesOf(turn.policies, service), warmUpMsOf(turn.policies, service)];
  return (name, view) => {
    const [spec, condition, marked] = [specOf(view), storedConditionOf(view), warmUpMarkOf(view)];
    const instance = { spec, before: view, hasCondition: condition !== undefined };
    const meant = warmUpMarkFor(instance, warmUpMs, turn.replicatedMs);
    return (
      isSameMark(condition?.drain, drainFor(turn.drains, name, spec)) &&
      isSameMark(storedRouteOf(view), routeMarkIn(shares, spec)) &&
      marked?.percent === meant?.percent &&
      marked?.startMs === meant?.startMs
    );
  };
}

export function isSameMark(marked: Uint8Array | undefined, meant: Uint8Array | undefined): boolean {
  if (marked === undefined || meant === undefined) return marked === meant;
  return Buffer.compare(marked, meant) === 0;
}

/** Rewrites the condition. The marks of drain, route and warm-up are derived from their tables. */
function replaceCondition(turn: ApplyTurn, name: InstanceName, view: Uint8Array, health?: Health): void {
  const current = metaOf(view);
  const modifyRevision = turn.obtainRevision();
  const specRevision = specRevisionOf(current);
  const meta = { ...current, modifyRevision, modifyTimeMs: turn.wallMs, specRevision };
  turn.putInstance(name, specOf(view), meta, health);
}
