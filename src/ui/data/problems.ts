// The members' list of problems, for display. The page adds only that the list is missing or outdated.
import { formatAge } from '../../base/text/duration.ts';
import type { RecentFigures } from '../../client/traffic/map-types.ts';
import { releasedKeyOf } from '../../domain/settings/special-keys.ts';
import type { Tone } from './calls.ts';
import { linkOf, linkTo, linkToCluster, linkToKey, linkWith } from './links.ts';
import { type Names, targetOf, wordOf } from './model.ts';
import { counted } from './text.ts';

type Texts<Field extends string> = Readonly<Record<Field, string>>;

/** `rollcall.v1.Problem`. */
export interface Problem
  extends Texts<'endedMs' | 'evidence' | 'id' | 'key' | 'kind' | 'next' | 'severity' | 'sinceMs' | 'title'> {
  readonly subject: Texts<'host' | 'instance' | 'member' | 'name' | 'namespace' | 'service' | 'version' | 'zone'>;
  /** At most 100, and none if there is only one. */
  readonly parts: readonly Problem['subject'][];
  readonly recurrences: number;
  /** At most ten. */
  readonly services: readonly string[];
  readonly affected: readonly { readonly service: string; readonly silenced: boolean }[];
  readonly silence?: Texts<'identity' | 'key' | 'reason' | 'untilMs'> | null;
  readonly changes: readonly Texts<'text' | 'timeMs'>[];
}

export type Vitals = Texts<
  | 'backupEveryMs'
  | 'diskFreeBytes'
  | 'lagEntries'
  | 'lastBackupMs'
  | 'memberId'
  | 'memoryBudgetBytes'
  | 'memoryUsedBytes'
  | 'uptimeMs'
  | 'version'
>;
export type TrendPoint = Texts<'callsPerMinute' | 'errorsPerMinute' | 'instances' | 'timeMs'> & {
  readonly problems: number;
};

export interface ProblemsJson {
  readonly problems: readonly Problem[];
  readonly gaps: readonly string[];
  readonly services: readonly (Names & { readonly severity: string; readonly kinds: readonly string[] })[];
  readonly lostHosts: readonly (Texts<'host' | 'sinceMs' | 'zone'> & { readonly instances: number })[];
  readonly members: readonly Vitals[];
  readonly trend: readonly TrendPoint[];
}

export interface Report extends Omit<ProblemsJson, 'problems'> {
  /** The worst first. */
  readonly open: readonly Problem[];
  readonly ended: readonly Problem[];
  /** Nothing may be called healthy without this. */
  readonly isComplete: boolean;
  /** The first request is in flight. */
  readonly isLoading: boolean;
  readonly trouble: Error | undefined;
}

const noList: ProblemsJson = { problems: [], gaps: [], services: [], lostHosts: [], members: [], trend: [] };
/** Longer than the longest pause between two polls. */
const outdatedMs = 20_000;

/** @param ageMs Since the response. The member itself reports a list that was already old then. */
export function reportOf(list: ProblemsJson | undefined, trouble: Error | undefined, ageMs: number): Report {
  const { problems, ...rest } = list ?? noList;
  const gaps = [
    ...(trouble ? [`the list of problems cannot be read: ${trouble.message}`] : []),
    ...(list && ageMs > outdatedMs ? [`this page last got the list ${formatAge(ageMs)} ago`] : []),
    ...rest.gaps,
  ];
  return {
    ...rest,
    open: problems.filter(isOpen),
    ended: problems.filter((each) => !isOpen(each)),
    gaps,
    isComplete: list !== undefined && gaps.length === 0,
    isLoading: !list && !trouble,
    trouble,
  };
}

export function isOpen({ endedMs }: Problem): boolean {
  return Number(endedMs) === 0;
}

type Rated = Pick<Problem, 'severity'>;

export function severityOf({ severity }: Rated): string {
  return wordOf(severity, 'PROBLEM_SEVERITY_');
}

/** A notice may be intended, so it does not count as a problem. */
export function needsAction(rated: Rated): boolean {
  return severityOf(rated) !== 'notice';
}

export function toneOf(rated: Rated): Tone {
  if (severityOf(rated) === 'critical') return 'bad';
  return needsAction(rated) ? 'fair' : 'notice';
}

/** Such as `2 problems, 1 notice`. */
export function summaryOf({ isComplete, open }: Report, healthy: string = 'Everything is healthy'): string {
  const problems = open.filter(needsAction).length;
  const notices = open.length > problems ? `, ${counted(open.length - problems, 'notice')}` : '';
  if (problems > 0) return `${isComplete ? '' : 'At least '}${counted(problems, 'problem')}${notices}`;
  if (!isComplete) return `Health is unknown${notices}`;
  return notices ? `No problems${notices}` : healthy;
}

/** The view that shows the cause. */
export function causeLink({ kind, services, subject }: Problem): string {
  const { host, name, namespace, service, zone } = subject;
  if (service !== '') return linkTo(namespace, service);
  if (host !== '') return linkOf('host', host);
  if (zone !== '') return linkWith('hosts', { zone });
  if (services.length > 0) return linkWith('services', { status: 'problems' });
  if (kind === 'remote') return linkToCluster(name);
  if (kind === 'release-forgotten') {
    const [, own = '', key = ''] = /^([^/]*)\/(.*)$/s.exec(name) ?? [];
    return linkToKey(own, releasedKeyOf(key) ?? key);
  }
  if (kind.startsWith('sync-')) return '#/sync';
  return ['credential-expires', 'calls-denied'].includes(kind) ? '#/access' : '#/members';
}

/** The words and the commands of a next step, in turns. A backtick within shell quotes is part of a name. */
function partsOf(next: string): string[] {
  return next.split(/`((?:'[^']*'|\\.|[^`'\\])*)`/);
}

function adviceOf(next: string): string {
  return partsOf(next)
    .filter((_, i) => i % 2 === 0)
    .join();
}

/** Words and commands in turns, without what the steps above have said already. */
export function nextStepOf(next: string, above: readonly string[]): string[] {
  if (next === '' || above.includes(next)) return [];
  const advice = adviceOf(next);
  if (!above.some((each) => adviceOf(each) === advice)) return partsOf(next);
  const commands = partsOf(next).filter((_, i) => i % 2 === 1);
  return commands.flatMap((command, i) => [i === 0 ? 'as above, with ' : ' and ', command]);
}

/** The instances, hosts, zones or members that it names. */
export function namedBy({ parts, subject }: Problem, field: keyof Problem['subject']): string[] {
  return [...new Set([subject, ...parts].map((each) => each[field]))].filter(Boolean);
}

/** Only a reader of all services gets the trend, and the problems of the members' configuration. */
export function knowsMembers({ isComplete, trend }: Report): boolean {
  return isComplete && trend.length > 0;
}

export function concernsMembers(problem: Problem): boolean {
  return causeLink(problem) === '#/members';
}

/**
 * Its own, and those of the calls to its version. Those of the whole service need evidence in its own figures, since
 * the calls may not have found any instance.
 */
export function problemsOfInstance(
  problems: readonly Problem[],
  instance: Names & Texts<'id' | 'version'>,
  figures: Pick<RecentFigures, 'calls' | 'errors'> | undefined,
): Problem[] {
  const concerns = (kind: string, { instance: id, version }: Problem['subject']): boolean => {
    if (!kind.startsWith('calls-')) return id === instance.id;
    if (version !== '' || kind === 'calls-rejected') return version === instance.version;
    return (figures?.[kind === 'calls-fail' ? 'errors' : 'calls'] ?? 0) > 0;
  };
  return problems.filter(({ kind, parts, subject }) =>
    [subject, ...parts].some((each) => targetOf(each) === targetOf(instance) && concerns(kind, each)),
  );
}
