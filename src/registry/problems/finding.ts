import type { ServiceName } from '../../core/state-machine/interfaces.ts';
import { problemKinds, type ProblemKind } from '../../domain/problems/kinds.ts';
import type * as wire from '../../gen/peer-queries.ts';

export interface Finding extends wire.Finding {
  /** Its symptom has stopped, so it can stay open but not begin. Only the member that has found it knows that. */
  readonly hasStopped?: boolean;
}

export const problemLimits = {
  everyMs: 5_000,
  /** An ended problem stays listed this long, so that one that comes and goes is a single problem. */
  endedMs: 15 * 60_000,
  findingsMax: 5_000,
  findingBytesMax: 1024 * 1024,
  /** Those that one member reports about itself. */
  ownFindingsMax: 200,
  /** Findings that a scan collects before the most important ones are chosen. */
  collectedMax: 20_000,
  listedMax: 500,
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
  usualUs: 0,
  sinceMs: 0,
  endedMs: 0,
  recurrences: 0,
  lastStartMs: 0,
  dependency: '',
  fullEvidence: '',
};

export function finding(kind: ProblemKind, fields: Partial<Finding>): Finding {
  const short = (text: string = ''): string =>
    text.slice(0, problemLimits.textLengthMax).replace(/[\ud800-\udbff]$/, '');
  const { severity } = problemKinds[kind];
  const texts = {
    title: short(fields.title),
    evidence: short(fields.evidence),
    fullEvidence: short(fields.fullEvidence),
  };
  return { kind, severity, ...empty, ...fields, ...texts };
}

/** Equal for all sightings of one condition. */
export function keyOf({ instance, kind, member, name, target, version }: Finding): string {
  return `${kind} ${member} ${target} ${instance} ${instance === '' ? version + name : ''}`;
}

export function isOutage({ kind }: Pick<Finding, 'kind'>): boolean {
  return kind === 'service-down' || kind === 'mass-expiry';
}

/** @param target `namespace/service`, or ''. */
export function namesOf(target: string): ServiceName {
  const [namespace = '', service = ''] = target.split('/');
  return { namespace, service };
}

/** The name of a service or key in a sentence. */
export function shortName(target: string): string {
  return target.replace(/^default\//, '');
}

/** The lower one of an even number; undefined of none. */
export function medianOf(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)];
}

/** Part of the evidence if the errors are those of certain callers. */
export const failingCallersText = 'come from callers whose calls all fail, while others succeed';

/** The evidence of a service that has neither instances nor recent losses. */
export const unregisteredText = 'none is registered';
