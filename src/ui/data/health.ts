// Joins the counts of services, hosts and zones with the list of problems.
import { groupBy } from '../../base/group-by.ts';
import type { HealthCounts } from '../../domain/instances/health-counts.ts';
import { namesOf } from '../../domain/service-target.ts';
import { type Figures, figuresOf, type Tone, type VersionJson } from './calls.ts';
import { type HostJson, type HostsJson, type ServiceCount, targetOf } from './model.ts';
import { namedBy, needsAction, type Problem, type Report, toneOf } from './problems.ts';

export const severity: Readonly<Record<Tone, number>> = { bad: 4, fair: 3, notice: 2, planned: 1, good: 0, neutral: 0 };
const noInstances = { registered: 0, callable: 0, failing: 0, drained: 0 };

export function worstFirst(a: { readonly tone: Tone }, b: { readonly tone: Tone }): number {
  return severity[b.tone] - severity[a.tone];
}

/** Without a problem. A failure enters the list only after some seconds, and is not green meanwhile. */
function quietTone({ callable, drained, failing }: HealthCounts, { isComplete }: Report): Tone {
  if (!isComplete || failing > 0) return 'neutral';
  if (drained > 0) return 'planned';
  return callable > 0 ? 'good' : 'neutral';
}

export interface ServiceHealth extends ServiceCount {
  readonly figures: Figures | undefined;
  /** Of its open problems and notices. */
  readonly kinds: readonly string[];
  readonly hasProblem: boolean;
  readonly isHealthy: boolean;
  readonly tone: Tone;
}

/** All services, the worst first, including those that only callers or problems name. */
export function serviceHealth(
  counts: readonly ServiceCount[],
  versions: readonly VersionJson[],
  report: Report,
): ServiceHealth[] {
  const calls = groupBy(versions, targetOf);
  const affected = new Map(report.services.map((each) => [targetOf(each), each]));
  const known = new Map(counts.map((each) => [targetOf(each), each]));
  return [...new Set([...known.keys(), ...affected.keys(), ...calls.keys()])]
    .map((target): ServiceHealth => {
      const count = known.get(target) ?? {
        degraded: false,
        versions: [],
        failures: [],
        ...namesOf(target),
        ...noInstances,
      };
      const listed = affected.get(target);
      const hasProblem = listed !== undefined && needsAction(listed);
      return {
        figures: figuresOf(calls.get(target) ?? []),
        kinds: listed?.kinds ?? [],
        hasProblem,
        isHealthy: report.isComplete && !hasProblem && count.failing === 0 && count.callable > 0,
        tone: listed ? toneOf(listed) : quietTone(count, report),
        ...count,
      };
    })
    .sort(worstFirst);
}

export interface PlaceHealth extends HealthCounts {
  /** Instances that have expired or crashed, and that were not replaced. */
  readonly lost: number;
  /** Those that are confined to this place. */
  readonly problems: readonly Problem[];
  readonly tone: Tone;
}

export type HostHealth = HostJson & PlaceHealth;
export type ZoneHealth = HostsJson['zones'][number] & PlaceHealth;

export function hostHealth(hosts: readonly HostJson[], report: Report): HostHealth[] {
  const lost = report.lostHosts.map(({ host, zone }) => ({ host, zone, services: 0, ...noInstances }));
  return placeHealth('host', [...lost, ...hosts], report);
}

export function zoneHealth(zones: HostsJson['zones'], report: Report): ZoneHealth[] {
  const lost = report.lostHosts.map(({ zone }) => ({ zone, hosts: 0, ...noInstances }));
  return placeHealth(
    'zone',
    [...lost, ...zones].filter(({ zone }) => zone !== ''),
    report,
  );
}

/** Of places with the same name, the last one counts. */
function placeHealth<Field extends 'host' | 'zone', Place extends HealthCounts & Record<Field, string>>(
  field: Field,
  places: readonly Place[],
  report: Report,
): (Place & PlaceHealth)[] {
  const losses = groupBy(report.lostHosts, (each) => each[field]);
  const listed = groupBy(
    report.open.flatMap((problem) => namedBy(problem, field).map((name) => ({ name, problem }))),
    ({ name }) => name,
  );
  return Array.from(new Map(places.map((each) => [each[field], each])), ([name, place]) => {
    const lost = (losses.get(name) ?? []).reduce((sum, { instances }) => sum + instances, 0);
    const problems = (listed.get(name) ?? []).map(({ problem }) => problem);
    const tones = problems.map(toneOf);
    // A large problem does not name all its places.
    if (lost + place.failing > 0) tones.push(place.callable === 0 ? 'bad' : 'fair');
    const [tone = quietTone(place, report)] = tones.sort((a, b) => severity[b] - severity[a]);
    return { lost, problems, tone, ...place };
  });
}
