// Joins what is registered with what callers report, and groups the problems by cause.
import { checkFailures, failureText } from '../../domain/instances/check-failures.ts';
import type { HealthCounts } from '../../domain/instances/health-counts.ts';
import { errorTone, type Figures, figuresOf, latencyTone, thresholds, type Tone, type VersionJson } from './calls.ts';
import { linkOf, linkTo, linkWith } from './links.ts';
import {
  type ChangeJson,
  type HostsJson,
  instanceOf,
  nameOf,
  type Names,
  namesOf,
  type ServiceCount,
  targetOf,
} from './model.ts';
import { counted, groupBy, latencyText, listText, percentText, rateText } from './text.ts';

export interface Problem {
  readonly tone: Tone;
  readonly cause: 'Checks' | 'Cluster' | 'Drain' | 'Errors' | 'Host' | 'Instances' | 'Latency' | 'Version' | 'Zone';
  readonly title: string;
  readonly detail: string;
  readonly link: string;
}

export interface ServiceHealth extends ServiceCount {
  readonly figures: Figures | undefined;
  /** The worst first. */
  readonly problems: readonly Problem[];
  readonly tone: Tone;
}

type Finding = Omit<Problem, 'link'>;
type Failure = ServiceCount['failures'][number];

export const severity: Readonly<Record<Tone, number>> = { bad: 3, fair: 2, planned: 1, good: 0, neutral: 0 };
const noInstances = { registered: 0, callable: 0, failing: 0, drained: 0, degraded: false, versions: [], failures: [] };
/** How long expired leases count as a problem of their host. */
const expiryMsMax = 900_000;

export function worstFirst(a: { readonly tone: Tone }, b: { readonly tone: Tone }): number {
  return severity[b.tone] - severity[a.tone];
}

/** The status tone of a host or zone. */
export function toneOf({ callable, drained, failing }: HealthCounts): Tone {
  if (failing > 0) return failing > callable ? 'bad' : 'fair';
  return drained > 0 ? 'planned' : 'good';
}

/** All services, the worst first, including those that are called but were never registered. */
export function healthOf(counts: readonly ServiceCount[], versions: readonly VersionJson[]): ServiceHealth[] {
  const calls = groupBy(versions, targetOf);
  const known = new Set(counts.map(targetOf));
  const unknown = [...calls.keys()].filter((target) => !known.has(target));
  return [...counts, ...unknown.map((target) => ({ ...namesOf(target), ...noInstances }))]
    .map((count): ServiceHealth => {
      const own = calls.get(targetOf(count)) ?? [];
      const figures = figuresOf(own);
      const finding = instanceFinding(count, figures);
      // If no instance is callable, failing calls are not reported as a separate problem.
      const ofCalls = finding && count.callable === 0 ? [] : callProblems(count, own);
      const ofInstances = finding ? [{ link: linkTo(count.namespace, count.service), ...finding }] : [];
      const problems = [...ofCalls, ...ofInstances].sort(worstFirst);
      return { figures, problems, tone: problems[0]?.tone ?? (count.drained > 0 ? 'planned' : 'good'), ...count };
    })
    .sort(worstFirst);
}

function instanceFinding(count: ServiceCount, figures: Figures | undefined): Finding | undefined {
  const { callable, drained, failing, failures, registered, versions } = count;
  const name = nameOf(count);
  if (failing === 0) {
    if (callable > 0) return undefined;
    // A fallback or a missing instance may still serve the calls.
    const tone = figures && errorTone(figures) === 'bad' ? 'bad' : 'fair';
    const detail = figures
      ? `Callers send ${rateText(figures.perSecond)}, and ${percentText(figures.errorRatio)} fail.`
      : 'No calls to it are reported.';
    if (registered === 0) return { tone, cause: 'Instances', title: `${name} has no instances`, detail };
    if (drained === registered) return { tone, cause: 'Drain', title: `All of ${name} is drained`, detail };
    return { tone, cause: 'Instances', title: `No instance of ${name} is ready`, detail };
  }
  const detail = `${failing} of ${counted(registered, 'instance')} failing: ${reasonsText(failures)}.`;
  if (callable === 0) return { tone: 'bad', cause: 'Checks', title: `${name} has no healthy instance`, detail };
  const broken = versions.find((each) => each.version !== '' && each.callable === 0 && each.failing === failing);
  const title = broken ? `Version ${broken.version} of ${name} fails its checks` : `${name} has failing instances`;
  return { tone: 'fair', cause: 'Checks', title, detail };
}

function reasonsText(failures: readonly Failure[]): string {
  const texts = failures.map(({ failure }) =>
    failure === 0 ? 'reported as down' : failureText(checkFailures[failure - 1]),
  );
  return [...new Set(texts)].slice(0, 2).join('; ');
}

const symptoms = [
  {
    cause: 'Errors',
    toneOf: (figures: Figures & { errors: number }): Tone =>
      figures.errors < thresholds.errorsMin ? 'neutral' : errorTone(figures),
    valueOf: ({ errorRatio }: Figures) => errorRatio,
    format: percentText,
    verb: (value: string) => `fails ${value} of its calls`,
  },
  {
    cause: 'Latency',
    toneOf: latencyTone,
    valueOf: ({ meanMs }: Figures) => meanMs,
    format: latencyText,
    verb: (value: string) => `takes ${value} per call`,
  },
] as const;

/** A version is the cause if it is this many times worse than the others. */
const outlierFactor = 3;

/** Errors and latency of one service, attributed to a version where possible. */
export function callProblems(names: Names, versions: readonly VersionJson[]): Problem[] {
  const all = figuresOf(versions);
  if (all === undefined) return [];
  const [name, link] = [nameOf(names), linkTo(names.namespace, names.service)];
  return symptoms.flatMap(({ cause, format, toneOf, valueOf, verb }): Problem[] => {
    const outliers = versions.flatMap((each): Problem[] => {
      const own = figuresOf([each]);
      if (!own || each.version === '' || toneOf(own) === 'neutral') return [];
      const others = figuresOf(versions.filter((other) => other !== each));
      if (!others || valueOf(own) < outlierFactor * valueOf(others)) return [];
      const title = `Version ${each.version} of ${name} ${verb(format(valueOf(own)))}`;
      const detail = `It gets ${percentText(own.perSecond / all.perSecond)} of the traffic. ${cause} of the other versions: ${format(valueOf(others))}.`;
      return [{ tone: toneOf(own), cause: 'Version', title, detail, link }];
    });
    if (outliers.length > 0 || toneOf(all) === 'neutral') return outliers;
    const detail = `Its callers report this for the last minute, at ${rateText(all.perSecond)}.`;
    return [{ tone: toneOf(all), cause, title: `${name} ${verb(format(valueOf(all)))}`, detail, link }];
  });
}

/** One problem for each failing zone and host, and the problems of services that these do not explain. */
export function groupedProblems(services: readonly ServiceHealth[], { hosts, zones }: HostsJson): Problem[] {
  const failures = services.flatMap((each) => each.failures.map((failure) => ({ name: nameOf(each), ...failure })));
  const [badHosts, badZones] = [new Set<string>(), new Set<string>()];
  const group = (cause: 'Host' | 'Zone', name: string, counts: HealthCounts, link: string): Problem[] => {
    const own = failures.filter((each) => (cause === 'Host' ? each.host : each.zone) === name);
    const affected = [...new Set(own.map((each) => each.name))];
    // If only one service fails, it is the more likely cause.
    if (affected.length < 2) return [];
    (cause === 'Host' ? badHosts : badZones).add(name);
    const title = `${cause} ${name}: ${counts.failing} of ${counted(counts.registered, 'instance')} fail`;
    return [{ tone: 'bad', cause, title, detail: `Affects ${listText(affected)}: ${reasonsText(own)}.`, link }];
  };
  const failingHosts = hosts.filter((host) => toneOf(host) === 'bad');
  const ofZones = zones
    .filter((each) => each.zone !== '' && toneOf(each) === 'bad')
    .filter(({ zone }) => failingHosts.filter((host) => host.zone === zone).length > 1)
    .flatMap((each) => group('Zone', each.zone, each, linkWith('hosts', { zone: each.zone })));
  const ofHosts = failingHosts
    .filter(({ zone }) => !badZones.has(zone))
    .flatMap((each) => group('Host', each.host, each, linkOf('host', each.host)));
  const ofServices = services.flatMap((each) => {
    const isExplained =
      each.callable > 0 && each.failures.every(({ host, zone }) => badHosts.has(host) || badZones.has(zone));
    return each.problems.filter(({ cause }) => cause !== 'Checks' || !isExplained);
  });
  return [...ofZones, ...ofHosts, ...ofServices];
}

/** The leased instances of a dead host disappear, so only the history shows it. @param changes The latest first. */
export function expiredHosts(changes: readonly ChangeJson[], nowMs: number): Problem[] {
  const recent = changes.filter(({ timeMs }) => nowMs - Number(timeMs) < expiryMsMax);
  const byHost = groupBy(recent, (each) => instanceOf(each.instance ?? each.removedInstance ?? {}).host);
  return [...byHost].flatMap(([host, own]): Problem[] => {
    const returned = own.findIndex(({ kind }) => kind === 'CHANGE_KIND_REGISTERED');
    const expired = (returned < 0 ? own : own.slice(0, returned)).filter(
      ({ cause }) => cause === 'REMOVAL_CAUSE_LEASE_EXPIRED',
    );
    const affected = [...new Set(expired.map(({ key }) => nameOf(key)))];
    if (host === '' || affected.length < 2) return [];
    const title = `Host ${host}: ${counted(expired.length, 'instance')} expired`;
    const detail = `Affects ${listText(affected)}: their leases were not renewed.`;
    return [{ tone: 'bad', cause: 'Host', title, detail, link: linkOf('host', host) }];
  });
}
