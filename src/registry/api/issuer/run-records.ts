// A program that is cut off keeps its rule and roots, and members cannot tell it from a dead one. So each run has a
// record until it reports its stop, or an administrator forgets it.
import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import {
  callerRuleOf,
  policyOf,
  policyTableName,
  revisionToConfirm,
  trustName,
} from '../../../core/state-machine/tables/policy-table.ts';
import {
  encodeRunCommand,
  type RunCommand,
  runCount,
  runOf,
  runsOf,
  runsPerCommandMax,
  runTableName,
  type StoredRun,
} from '../../../core/state-machine/tables/run-table.ts';
import type { TableReader } from '../../../core/state-machine/tables/table.ts';
import type { CommandBody } from '../../../core/state-machine/types.ts';
import { levelAllows } from '../../../domain/feature-levels.ts';
import { identityLimits } from '../../../domain/limits/identity-limits.ts';
import { programNameOf } from '../../../domain/security/relays.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { tableChange } from '../table-change.ts';
import type { Caller } from '../types.ts';
import type { IdentityParts, SyncRequest } from './identity-types.ts';
import { relayedInstances } from './relayed-instances.ts';

/** What a report changes in the records; undefined: nothing. It must be stored before the program gets its response. */
export function recordChange(
  { access, clock, replica: { state }, view }: IdentityParts,
  report: SyncRequest,
  caller: Caller,
  confirmedRevision: number,
): CommandBody | undefined {
  const { namespace, program, run, service } = report;
  const name = { namespace, service };
  if (!levelAllows(state.featureLevel, 'run-records')) return undefined;
  const table = state.table(runTableName);
  const key = run === undefined ? program : `${program} ${run.relayAddress} ${run.id}`;
  const own = runOf(table, name, key);
  // Until it has a response, a relay has the rule of the run before.
  const earlier =
    run?.isListening && confirmedRevision > 0
      ? [runOf(table, name, program) ?? [], runsOf(table, name, `${program} ${run.relayAddress} `)].flat()
      : [];
  const removed = earlier.map((each) => each.key).filter((each) => each !== key);
  const isCaller = run?.relayAddress === '';
  const untilMs = isCaller ? report.expiresMs : 0;
  const lifetimeMs = (): number | undefined =>
    policyOf(state.table(policyTableName), 'trust', trustName)?.policy.lifetimeMs;
  const needsRecord = (): boolean =>
    isCaller
      ? lifetimeMs() !== undefined &&
        // A program with the certificate of another issuer names no roots.
        (report.expiresMs === 0 || report.roots.length > 0) &&
        table.size.bytes < identityLimits.runsBytesMax &&
        access.may(caller, 'identify', serviceTarget(name))
      : callerRuleOf(state.table(policyTableName), name) !== undefined &&
        // Programs of 0.2.0 name no run. Their callers or their registration show which are relays.
        (run !== undefined || report.callers.length > 0 || relayedInstances(view, name).identities.has(program));
  const stored: StoredRun[] = [];
  if (run?.hasStopped) {
    if (own !== undefined) removed.unshift(key);
  } else if (own !== undefined) {
    const isNews = neededRevisions(state, name).some((needed) => own.revision < needed && needed <= confirmedRevision);
    if (isNews || untilMs > own.untilMs)
      stored.push({
        ...own,
        revision: Math.max(own.revision, confirmedRevision),
        untilMs: Math.max(own.untilMs, untilMs),
      });
  } else if (needsRecord()) {
    // A program that does not listen yet will have this response, or the files of a recorded run.
    const isStarting = confirmedRevision === 0 && run?.isListening === false;
    const revision = isStarting ? state.position.revision : confirmedRevision;
    // A caller may get its first certificate, and lose contact before its next report.
    const issuedUntilMs = isCaller ? Math.ceil(clock.wallMs()) + (lifetimeMs() ?? 0) : 0;
    stored.push({ key, program, revision, untilMs: Math.max(untilMs, issuedUntilMs) });
    removed.push(...displaced(table, name, clock.wallMs()));
  }
  if (stored.length + removed.length === 0) return undefined;
  return runChange({ ...name, stored, removed: removed.slice(0, runsPerCommandMax) });
}

/** The keys that make room for a new record: some expired callers, or at the limit the least important run. */
function displaced(table: TableReader, name: ServiceName, nowMs: number): string[] {
  const isFull = runCount(table, name) >= identityLimits.runsPerServiceMax;
  const runs = runsOf(table, name, '', isFull ? Infinity : runsPerCommandMax);
  const expired = runs.filter(({ untilMs }) => untilMs > 0 && untilMs <= nowMs);
  if (expired.length > 0 || !isFull) return expired.map(({ key }) => key);
  const oldest = runs.toSorted((a, b) => Math.sign(b.untilMs) - Math.sign(a.untilMs) || a.revision - b.revision);
  return oldest.slice(0, 1).map(({ key }) => key);
}

export function runChange(command: RunCommand): CommandBody {
  return tableChange(runTableName, encodeRunCommand(command), 'run');
}

/** The relays that have not confirmed the last withdrawal from the rule, or the programs that lack the roots. */
export function stalePrograms(
  { clock, replica: { state }, view }: IdentityParts,
  name: ServiceName,
  of: 'rule' | 'roots',
): string[] {
  const [rule, roots] = neededRevisions(state, name);
  const needed = of === 'rule' ? rule : roots;
  if (needed === 0 || !levelAllows(state.featureLevel, 'run-records')) return [];
  const runs = runsOf(state.table(runTableName), name).filter(
    ({ untilMs }) => untilMs === 0 || (of === 'roots' && untilMs > clock.wallMs()),
  );
  const recorded = new Set(runs.map(({ program }) => program));
  // A relay that has been cut off since before this feature level has only its registration.
  const unrecorded = Array.from(relayedInstances(view, name).identities.keys(), (id) => ({
    program: programNameOf(id),
  })).filter(({ program }) => !recorded.has(program));
  return programsOf([...runs.filter(({ revision }) => revision < needed), ...unrecorded]);
}

/** @param programs Empty: all that lack a change. */
export function runsToForget(state: Registry, name: ServiceName, programs: readonly string[]): StoredRun[] {
  const [rule, roots] = neededRevisions(state, name);
  return runsOf(state.table(runTableName), name).filter(({ program, revision, untilMs }) =>
    programs.length > 0 ? programs.includes(program) : revision < roots || (untilMs === 0 && revision < rule),
  );
}

/** Sorted, and each once. */
export function programsOf(runs: readonly Pick<StoredRun, 'program'>[]): string[] {
  return [...new Set(runs.map(({ program }) => program))].sort();
}

function neededRevisions(state: Registry, name: ServiceName): [rule: number, roots: number] {
  const policies = state.table(policyTableName);
  const mode = callerRuleOf(policies, name)?.mode;
  // Without a rule, a relay admits nobody. Before `enforce`, it admits everybody.
  const rule = mode === undefined ? Infinity : mode === 'enforce' ? revisionToConfirm(policies, 'callers', name) : 0;
  return [rule, revisionToConfirm(policies, 'trust', trustName)];
}
