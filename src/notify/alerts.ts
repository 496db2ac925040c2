// Turns the list of problems into alerts. An alert is one trouble of one service, so it survives any regrouping.
import type { Problem, ProblemsListed } from '../client/types.ts';
import { topicOf } from '../domain/problems/symptom-kinds.ts';

export type Severity = 'critical' | 'warning';

/** What a message says about a problem. */
export interface Summary
  extends Pick<Problem, 'evidence' | 'id' | 'kind' | 'next' | 'recurrences' | 'sinceMs' | 'title'> {
  readonly changes: readonly string[];
}

export interface Alert {
  /** As `namespace/service`; '': it concerns the cluster. */
  readonly service: string;
  readonly topic: string;
  readonly severity: Severity;
  readonly problem: Summary;
}

export interface Filter {
  /** Patterns of `namespace/service`, which may end with `*`. None: everything, also the problems of the cluster. */
  readonly targets: readonly string[];
  readonly severity: Severity;
}

interface Sighting extends Alert {
  /** `lowered`: it is below the filter's severity. */
  readonly state: 'open' | 'lowered' | 'silenced';
}

/** One look at the list. Its maps are by `subjectOf`. */
export interface Observation {
  readonly present: ReadonlyMap<string, Sighting>;
  /** When the members have last seen each subject end, by their clock. */
  readonly endedMs: ReadonlyMap<string, number>;
  /** By the same clock. 0: there is no list. */
  readonly computedMs: number;
  /** Since when every list has been complete, by the same clock. Infinity: this one is not. */
  readonly completeSinceMs: number;
}

type Trouble = 'unreadable' | 'incomplete';
type Texts = Pick<Summary, 'evidence' | 'next' | 'title'>;

/** A new leader or a restart needs less. */
const toleratedMs = 30_000;
const ranks = { open: 0, silenced: 2, lowered: 4, critical: 0, warning: 1 } as const;

export function subjectOf({ service, topic }: Pick<Alert, 'service' | 'topic'>): string {
  return `${service} ${topic}`;
}

/** Adds the two problems that the members cannot report: that none responds, and that their list has gaps. */
export class Observer {
  readonly #filter: Filter;
  /** When the list could last be read, and was last whole. */
  readonly #goodMs: Record<Trouble, number>;
  /** Since when that holds, by the members' clock. */
  readonly #goodSinceMs: Record<Trouble, number> = { unreadable: Infinity, incomplete: Infinity };

  constructor(filter: Filter, nowMs: number) {
    this.#filter = filter;
    this.#goodMs = { unreadable: nowMs, incomplete: nowMs };
  }

  observe(result: ProblemsListed | Error, nowMs: number): Observation {
    const { computedMs = 0, ends = [], gaps = [], problems = [] } = result instanceof Error ? {} : result;
    const [present, endedMs] = [new Map<string, Sighting>(), new Map<string, number>()];
    const end = (subject: string, ms: number): unknown => endedMs.set(subject, Math.max(ms, endedMs.get(subject) ?? 0));
    for (const each of ends) end(subjectOf({ service: each.service, topic: topicOf(each.kind) }), each.endedMs);
    for (const problem of problems.filter(({ agedOut }) => !agedOut)) {
      for (const each of sightingsOf(problem, this.#filter)) {
        const subject = subjectOf(each);
        const known = present.get(subject);
        if (problem.endedMs === 0 && (known === undefined || rankOf(each) < rankOf(known))) present.set(subject, each);
        // `ends` has none of the cluster, and members before 0.3.0 send none.
        if (problem.endedMs > 0 && (each.service === '' || ends.length === 0)) end(subject, problem.endedMs);
      }
    }
    const note = (kind: Trouble, trouble: Texts | false): void => {
      const name = { service: '', topic: kind };
      this.#goodSinceMs[kind] = trouble ? Infinity : Math.min(this.#goodSinceMs[kind], computedMs || Infinity);
      if (trouble === false) {
        this.#goodMs[kind] = nowMs;
        endedMs.set(subjectOf(name), this.#goodSinceMs[kind]);
      }
      if (trouble === false || nowMs - this.#goodMs[kind] < toleratedMs) return;
      const problem = { id: kind, kind, sinceMs: this.#goodMs[kind], recurrences: 0, changes: [], ...trouble };
      const severity = kind === 'unreadable' ? 'critical' : 'warning';
      present.set(subjectOf(name), { state: 'open', severity, problem, ...name });
    };
    note('unreadable', result instanceof Error && unreadable(result));
    // A silent member is a gap too, but has its own problem, which can be silenced.
    const silent = problems.filter((each) => each.kind === 'silent' && each.endedMs === 0);
    const isComplete = computedMs > 0 && gaps.length <= silent.length;
    // One message is enough for a list that cannot be read.
    if (result instanceof Error) this.#goodMs.incomplete = nowMs;
    note('incomplete', !isComplete && incomplete(gaps));
    return { present, endedMs, computedMs, completeSinceMs: this.#goodSinceMs.incomplete };
  }
}

function rankOf({ severity, state }: Sighting): number {
  return ranks[state] + ranks[severity];
}

function* sightingsOf(of: Problem, filter: Filter): Generator<Sighting> {
  const { affected = [], changes = [], evidence, id, kind, next, parts, services, silence, sinceMs, title } = of;
  const { recurrences } = of;
  const problem = { id, kind, title, evidence, next, sinceMs, recurrences, changes: changes.map(({ text }) => text) };
  // Members before 0.3.0 name only some of the services.
  const named = new Set([
    ...services,
    ...parts.flatMap((each) => (each.service ? `${each.namespace}/${each.service}` : [])),
  ]);
  const whole = [...(named.size > 0 ? named : [''])].map((service) => ({
    service,
    severity: of.severity,
    silenced: Boolean(silence),
  }));
  for (const { service, severity, silenced } of affected.length > 0 ? affected : whole) {
    if (severity === 'notice' || !matches(filter, service)) continue;
    const state = silenced ? 'silenced' : ranks[severity] > ranks[filter.severity] ? 'lowered' : 'open';
    yield { service, topic: service === '' ? id : topicOf(kind), severity, problem, state };
  }
}

export function matches({ targets }: Pick<Filter, 'targets'>, service: string): boolean {
  const fits = (each: string): boolean =>
    each.endsWith('*') ? service.startsWith(each.slice(0, -1)) : service === each;
  return targets.length === 0 || targets.some(fits);
}

export function isUnreachable(error: Error): boolean {
  return 'reason' in error && error.reason === 'UNREACHABLE';
}

function unreadable(error: Error): Texts {
  return {
    title: isUnreachable(error) ? 'no member responds' : 'the list of problems cannot be read',
    evidence: error.message,
    next: 'run `rollcall status` where the notifier runs; until then, it reports no other problem',
  };
}

function incomplete(gaps: readonly string[]): Texts {
  return {
    title: 'problems may be missing',
    evidence: gaps.slice(0, 3).join('; '),
    next: 'see `rollcall status`',
  };
}
