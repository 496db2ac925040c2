import { problemKinds, type ProblemKind } from '../../domain/problems/kinds.ts';
import { symptomsByKind } from '../../domain/problems/symptom-kinds.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import type * as wire from '../../gen/peer-queries.ts';

/** What explains a finding. The first six explain a symptom of calls; `loss` is only a guess. */
type Cause = 'loss' | 'instance' | 'version' | 'zone' | 'caller' | 'filter' | InstanceCause | OutageCause;
type InstanceCause = 'agent' | 'node' | 'crash' | 'refused' | 'status';
/** Only calls show these outages, since no instance fails or was lost. */
type OutageCause = 'unregistered' | 'not-callable';

export interface Finding extends wire.Finding {
  /** Its symptom has stopped, so it can stay open but not begin. Only the member that has found it knows that. */
  readonly hasStopped?: boolean;
  /** How long it must last unless it returns, if that is longer than for its kind. */
  readonly firstSeconds?: number;
  /** The part of the calls that shows it, which tells its worst time. */
  readonly badShare?: number;
  /** Its calls must not become the usual ones. */
  readonly isUnusual?: boolean;
}

export const problemLimits = {
  everyMs: 5_000,
  /** A finding that returns within this time is the same, so that one that comes and goes is a single problem. */
  returnMs: 15 * 60_000,
  /** An ended finding stays listed this long, if it is among `pastMax` of those that can no longer return. */
  endedMs: 24 * 3_600_000,
  pastMax: 1_000,
  changesMax: 4,
  findingsMax: 5_000,
  findingBytesMax: 1024 * 1024,
  /** Those that one member reports about itself. */
  ownFindingsMax: 200,
  /** Findings that a scan collects before the most important ones are chosen. */
  collectedMax: 20_000,
  listedMax: 500,
  /** Services whose usual calls the leader sends with one list: under 128 KiB. */
  usualsMax: 100,
  textLengthMax: 400,
  trendStepMs: 10_000,
  trendStepsMax: 90,
} as const;

const empty = {
  member: '',
  target: '',
  instance: '',
  version: '',
  host: '',
  zone: '',
  name: '',
  title: '',
  evidence: '',
  reporter: '',
  suspectsHost: false,
  suspectsZone: false,
  suspectsVersion: false,
  lost: false,
  cause: '',
  caller: '',
  filter: '',
  changes: [],
  sinceMs: 0,
  endedMs: 0,
  recurrences: 0,
  lastStartMs: 0,
  lostMs: 0,
  dependency: '',
  fullEvidence: '',
};

export function finding(kind: ProblemKind, fields: Partial<Finding>): Finding {
  const { severity } = problemKinds[kind];
  const texts = {
    title: shortened(fields.title),
    evidence: shortened(fields.evidence),
    fullEvidence: shortened(fields.fullEvidence),
  };
  return { kind, severity, ...empty, ...fields, ...texts };
}

export function shortened(text: string = ''): string {
  return text.slice(0, problemLimits.textLengthMax).replace(/[\ud800-\udbff]$/, '');
}

/** Equal for all sightings of one condition. That of a symptom does not depend on its cause. */
export function keyOf(of: Finding): string {
  const { instance, kind, member, name, target, version } = of;
  return `${kind} ${member} ${target} ${instance} ${instance === '' && !isSymptom(of) ? version + name : ''}`;
}

/** Equal for all findings that show or explain one symptom of one service. */
export function symptomKeyOf({ kind, target }: Finding): string | undefined {
  return symptomsByKind.has(kind) ? `${symptomsByKind.get(kind)} ${target}` : undefined;
}

/** It has ended so long ago that another sighting begins a new finding. */
export function isPast({ endedMs }: Finding, nowMs: number): boolean {
  return endedMs > 0 && nowMs - endedMs >= problemLimits.returnMs;
}

/** A loss that nothing has made up for ends by its age. */
export function hasAgedOut({ endedMs, instance, lost, lostMs, sinceMs }: Finding): boolean {
  return lost && endedMs - (lostMs || sinceMs) >= (instance === '' ? thresholds.lostServiceMs : thresholds.recentMs);
}

export function isSymptom(of: Finding): boolean {
  return of.instance === '' && symptomsByKind.has(of.kind) && !isOutage(of);
}

export function hasCause({ cause }: Finding, ...causes: readonly Cause[]): boolean {
  return causes.includes(cause as Cause);
}

/** Whether it would seem to end if the callers' reports were lost. */
export function restsOnCalls(of: Finding): boolean {
  if (isOutage(of)) return hasCause(of, 'unregistered', 'not-callable');
  return symptomsByKind.has(of.kind) || /^instances-(?:busy|idle|still-called)$/.test(of.kind);
}

export function isOutage({ kind }: Pick<Finding, 'kind'>): boolean {
  return kind === 'service-down' || kind === 'mass-expiry';
}

/** The lower one of an even number; undefined of none. */
export function medianOf(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)];
}
