// Turns the findings that one reader may see into problems. Nothing else goes in, so a group reveals nothing else.
import { groupBy } from '../../base/group-by.ts';
import { counted, listText } from '../../base/text/quantities.ts';
import { nodeService } from '../../domain/instances/placed-id.ts';
import { severities } from '../../domain/problems/kind-description.ts';
import type { ProblemKind } from '../../domain/problems/kinds.ts';
import { topicOf } from '../../domain/problems/symptom-kinds.ts';
import { namesOf, shortName } from '../../domain/service-target.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import type { ListProblemsResponse, Problem, ProblemSeverity } from '../../gen/responses.ts';
import { unmatchedTitle } from './call-texts.ts';
import { dependenciesOf, isSlow, troublesOf } from './dependencies.ts';
import {
  type Finding,
  hasAgedOut,
  hasCause,
  isOutage,
  isPast,
  isSymptom,
  keyOf,
  problemLimits,
  symptomKeyOf,
} from './finding.ts';
import { checkHost, nextStep, outsideCommand, plainStep, repairNode, rollBack } from './next-steps.ts';
import { joinedChanges } from './recent-changes.ts';

type Group = readonly [Finding, ...Finding[]];
type Span = Pick<Problem, 'endedMs' | 'recurrences' | 'severity' | 'sinceMs'>;
type Cause = 'agent' | 'host' | 'node' | 'service' | 'version' | 'zone';

/** For one instance, and for several. */
const verbs: Readonly<Record<string, readonly [string, string]>> = {
  'instances-down': ['is down', 'are down'],
  'instances-flap': ['flaps', 'flap'],
  'instances-stuck': ['is stuck', 'are stuck'],
  'settings-rejected': ['keeps its former settings', 'keep their former settings'],
  'instances-fail-calls': ['fails calls', 'fail calls'],
  'instances-reject-calls': ['rejects calls', 'reject calls'],
  'instances-still-called': ['has left, but still gets calls', 'have left, but still get calls'],
  'instances-idle': ['completes no calls', 'complete no calls'],
  'instances-slow': ['is slow', 'are slow'],
  'instances-busy': ['gets far more calls than its peers', 'get far more calls than their peers'],
};
/** Each member has its own problem of these kinds, whose title names it. */
const ofOneMember: ReadonlySet<string> = new Set([
  'audit-fails',
  'backup-failed',
  'backup-overdue',
  'behind',
  'certificate-expires',
  'certificate-unusable',
  'clock-skew',
  'disk-corrupt',
  'disk-nearly-full',
  'fenced',
  'issuer-unusable',
  'member-restarts',
  'member-stalls',
  'membership-unfinished',
  'memory-limited',
  'memory-nearly-full',
  'no-leader',
  'not-joined',
  'not-ready',
  'peer-unreachable',
  'silent',
  'writes-limited',
] satisfies ProblemKind[]);
const namedMax = 10;
/** Fewer outages keep their own problems, which say more. */
const emptiedServicesMin = 4;
const togetherMs = 60_000;
const partsMax = 100;
/** Two services may well have the same symptom by chance, or through a shared dependency. */
const respondingServicesMin = 3;

/** The open ones first, then by severity, then the newest first. */
export function problemsOf(findings: readonly Finding[], nowMs: number = 0): Problem[] {
  const open = grouped(findings.filter(({ endedMs }) => endedMs === 0));
  const ids = new Set(open.flatMap(({ id, key }) => [id, key]));
  const ended = grouped(findings.filter((each) => each.endedMs > 0 && !isPast(each, nowMs))).filter(
    ({ id, key }) => !ids.has(id) && !ids.has(key),
  );
  const agedOut = agedOutOf(findings);
  const breadth = ({ services }: Problem): number => Number(services.length > 1);
  return [
    ...open.sort((a, b) => rank(a.severity) - rank(b.severity) || breadth(b) - breadth(a) || b.sinceMs - a.sinceMs),
    ...[...ended, ...pastProblems(findings.filter((each) => isPast(each, nowMs)))]
      .sort((a, b) => b.endedMs - a.endedMs)
      .map((each) => ({
        ...each,
        agedOut: each.affected.some(({ service }) => agedOut.has(`${service} ${each.endedMs}`)),
      })),
  ];
}

/** As `TARGET END`. What ends in a service together with an aged loss has not recovered either. */
function agedOutOf(findings: readonly Finding[]): ReadonlySet<string> {
  return new Set(findings.filter(hasAgedOut).map(({ endedMs, target }) => `${target} ${endedMs}`));
}

/** Grouping hides some ends, and a notifier needs them all. */
export function endsOf(findings: readonly Finding[]): ListProblemsResponse['ends'] {
  const agedOut = agedOutOf(findings);
  const troubleOf = ({ kind, target }: Finding): string => `${target} ${topicOf(kind)}`;
  const open = new Set(
    findings.filter(({ endedMs, severity }) => endedMs === 0 && severity !== 'notice').map(troubleOf),
  );
  const ends = findings
    .filter(({ endedMs, target }) => endedMs > 0 && target !== '' && !agedOut.has(`${target} ${endedMs}`))
    .filter((each) => !open.has(troubleOf(each)))
    .sort((a, b) => a.endedMs - b.endedMs)
    .map(({ endedMs, kind, target }) => [`${target} ${kind}`, { service: target, kind, endedMs }] as const);
  return [...new Map(ends).values()];
}

/** Only findings that have ended at about the same time can be one problem. */
function pastProblems(findings: readonly Finding[]): Problem[] {
  let beganMs = 0;
  const episodes = groupBy(
    findings.toSorted((a, b) => a.endedMs - b.endedMs),
    ({ endedMs }) => String(endedMs - beganMs < problemLimits.returnMs ? beganMs : (beganMs = endedMs)),
  );
  return [...episodes].flatMap(([atMs, own]) =>
    grouped(own).map((each) => ({ ...each, id: `${each.id} ${atMs}`, key: `${each.key} ${atMs}` })),
  );
}

/** What the lists of services and hosts show. */
export function summaryOf(findings: readonly Finding[]): Pick<ListProblemsResponse, 'lostHosts' | 'services'> {
  const open = findings.filter((each) => each.endedMs === 0 && each.target !== '');
  const lost = groupBy(
    open.filter((each) => each.lost && each.instance !== '' && !isOfNode(each)),
    ({ host, zone }) => `${host} ${zone}`,
  );
  return {
    services: Array.from(
      groupBy(open, ({ target }) => target),
      ([target, own]) => ({
        severity: worstOf(own),
        // As in the list, an outage stands for its instances.
        kinds: distinct(own, 'kind').filter((kind) => kind !== 'instances-down' || !own.some(isOutage)),
        ...namesOf(target),
      }),
    ),
    lostHosts: Array.from(lost.values(), (own) => ({
      host: own[0].host,
      zone: own[0].zone,
      instances: own.length,
      sinceMs: startOf(own),
    })),
  };
}

function grouped(findings: readonly Finding[]): Problem[] {
  const down = new Set(findings.filter(isOutage).map(({ target }) => target));
  const notFound = new Set(findings.flatMap(({ kind, name }) => (kind === 'lookups-fail' ? name : [])));
  const failing = groupBy(
    findings.filter(({ kind }) => kind === 'instances-down'),
    ({ target }) => target,
  );
  const troubles = troublesOf(findings);
  const emptied = [
    ...groupBy(
      findings.filter((each) => isOutage(each) && each.lost && each.host !== ''),
      ({ host }) => host,
    ).values(),
  ].filter((own) => own.length >= emptiedServicesMin);
  const ofHosts = new Set(emptied.flat().map(({ target }) => target));
  const unexplained = findings.filter((each) => {
    const { kind, lost, target } = each;
    if (lost && ofHosts.has(target)) return false;
    if (kind === 'service-down') return !haveOneFailingNode(failing.get(target));
    if (kind === 'lookups-fail') return !down.has(target);
    if (kind === 'service-drained') return !down.has(target) && !notFound.has(target);
    return !isSymptom(each);
  });
  const losses = groupBy(
    findings.filter(({ instance, lost }) => lost && instance !== ''),
    ({ target }) => target,
  );
  const others = [...groupBy(unexplained, ({ kind }) => kind)].flatMap(([kind, own]) => {
    if (own[0].instance === '') {
      // Several members may report the same.
      return Array.from(groupBy(own, ({ name, target, title }) => `${target} ${name} ${title}`).values(), (group) => {
        const problem = plainProblem(group, dependenciesOf(group[0], troubles));
        // It takes the place of their own problem.
        return group[0].lost ? { ...problem, parts: partsOf(losses.get(group[0].target) ?? []) } : problem;
      });
    }
    return oneForEachKey(byCause(own))
      .filter(([cause, [{ target }]]) => kind !== 'instances-down' || cause !== 'service' || !down.has(target))
      .map(([cause, group]) => {
        const [first, ...rest] = group.filter((each) => !isOfNode(each));
        if (first === undefined) return nodesProblem(cause, group);
        const problem = instancesProblem(cause, [first, ...rest]);
        // Only the record knows which check fails.
        const { evidence } = cause === 'node' ? (group.find(isOfNode) ?? first) : problem;
        // It takes the place of their own problems.
        const outages = distinct(group, 'target').filter(
          (each) => down.has(each) && haveOneFailingNode(failing.get(each)),
        );
        const left = outages.length > 0 ? `; no healthy instance is left of ${listText(outages.map(shortName))}` : '';
        return { ...problem, evidence: evidence + (kind === 'instances-down' ? left : '') };
      });
  });
  // Instances come first only if they cause the symptom. Otherwise, the silence of their host would hide it.
  const symptoms = (areOfInstances: boolean): Problem[] =>
    findings
      .filter((each) => isSymptom(each) && hasCause(each, 'instance', 'zone') === areOfInstances)
      .map((each) => symptomProblem(each, dependenciesOf(each, troubles)));
  return [
    ...emptied.map(emptiedHostProblem),
    ...Array.from(groupBy([...symptoms(false), ...others, ...symptoms(true)], ({ key }) => key).values(), merged),
  ];
}

/** Joins the problems of one symptom. The title and subject are those of an outage, or else of the first problem. */
function merged(all: readonly [Problem, ...Problem[]]): Problem {
  const [first, ...rest] = all.toSorted((a, b) => Number(isOutage(b)) - Number(isOutage(a))) as [Problem, ...Problem[]];
  const last = rest.at(-1);
  if (last === undefined) return first;
  const { endedMs, recurrences, severity, sinceMs } = spanOf(all);
  // An outage has the counts of the calls itself.
  const evidence = isOutage(first) || last.instances > 0 ? first.evidence : last.evidence;
  const affected = first.affected.map((each) => ({ ...each, severity }));
  const changes = joinedChanges(all.flatMap((each) => each.changes));
  return { ...first, affected, changes, evidence, endedMs, recurrences, severity, sinceMs };
}

/** The instances that explain one symptom of one service are one problem, even if they have several causes. */
function oneForEachKey(groups: readonly (readonly [Cause, Group])[]): (readonly [Cause, Group])[] {
  return Array.from(groupBy(groups, ([, group]) => problemKeyOf(group)).values(), ([first, ...rest]) =>
    rest.length === 0 ? first : ['service', [...first[1], ...rest.flatMap(([, group]) => group)]],
  );
}

function problemKeyOf(group: Group): string {
  const ofSymptom = group.every(({ target }) => target === group[0].target) ? symptomKeyOf(group[0]) : undefined;
  const oldest = group.reduce((a, b) => ((b.sinceMs - a.sinceMs || (keyOf(b) < keyOf(a) ? -1 : 1)) < 0 ? b : a));
  return ofSymptom ?? keyOf(oldest);
}

function symptomProblem(of: Finding, dependencies: readonly Finding[]): Problem {
  const { caller, cause, changes, filter, severity, target } = of;
  const problem = plainProblem([of], dependencies);
  const who = shortName(caller);
  const [behind] = dependencies;
  const isUnexplained = cause === '' && changes.length === 0 && behind === undefined && severity !== 'notice';
  const evidence = [problem.evidence, isUnexplained && 'no instance, version, zone or caller stands out'];
  const next = hasCause(of, 'caller', 'filter')
    ? nextStep(of, "check that caller's requests, credentials, filters and timeouts; see `rollcall map SERVICE`")
    : behind && !of.suspectsVersion && nextStep(dependencies.at(-1) ?? behind, 'see `rollcall problems SERVICE`');
  return {
    ...problem,
    title: !who ? of.title : filter ? unmatchedTitle(who, target, filter) : `${of.title}: ${who}`,
    evidence: evidence.filter(Boolean).join('; '),
    next: next || problem.next,
  };
}

/** Stands for the outages of services that had their instances on one host. */
function emptiedHostProblem(outages: Group): Problem {
  const [{ host }] = outages;
  return {
    ...common(outages),
    kind: 'service-down',
    id: `service-down host ${host}`,
    title: `host ${host}: ${outages.length} services have lost all instances`,
    evidence: listText(distinct(outages, 'target').map(shortName)),
    next: checkHost(host),
  };
}

/** The record of a Consul node, which is no service for a reader. */
function isOfNode({ target }: Finding): boolean {
  return namesOf(target).service === nodeService;
}

function nodeCauseOf({ cause, name }: Finding): Cause | undefined {
  return name !== '' && (cause === 'agent' || cause === 'node') ? cause : undefined;
}

function haveOneFailingNode(group: Group | undefined): boolean {
  return group?.every((each) => nodeCauseOf(each) !== undefined && each.name === group[0].name) === true;
}

/** No service that the reader may see is affected. */
function nodesProblem(cause: Cause, nodes: Group): Problem {
  const withoutRecord = (node: Finding): Finding => ({ ...node, target: '', instance: '' });
  const [first, ...rest] = nodes;
  const problem = { ...instancesProblem(cause, [withoutRecord(first), ...rest.map(withoutRecord)]), instances: 0 };
  if (cause === 'agent') return { ...problem, title: `the agent of node ${first.name} is silent`, evidence: '' };
  const names = nodes.map(({ instance }) => instance.replace(/@.*/, ''));
  const symptom = first.kind === 'instances-flap' ? 'flaps' : 'does not pass';
  return {
    ...problem,
    title: `a check of ${names.length > 1 ? 'each of the nodes' : 'node'} ${listText(names)} ${symptom}`,
    evidence: first.evidence,
    next: repairNode(names[0] ?? ''),
  };
}

/** Each finding goes to the first cause that explains it. */
function byCause(findings: readonly Finding[]): (readonly [Cause, Group])[] {
  const left = new Set(findings);
  const take = (
    cause: Cause,
    keyOf: (each: Finding) => string,
    explained: (group: Group) => readonly Finding[],
  ): (readonly [Cause, Group])[] =>
    [...groupBy(left, keyOf).values()].flatMap((group) => {
      const [first, ...rest] = explained(group);
      if (first === undefined) return [];
      for (const each of [first, ...rest]) left.delete(each);
      return [[cause, [first, ...rest]]];
    });
  const spans = (group: readonly Finding[], field: 'host' | 'target'): boolean => distinct(group, field).length > 1;
  const isOfVersion = (group: Group): boolean => !spans(group, 'target') && group.every((each) => each.suspectsVersion);
  const isOfZone = (group: Group): boolean =>
    spans(group, 'host') && group.filter((each) => each.suspectsZone).length > 1 && !isOfVersion(group);
  const ofHost = (group: Group): Finding[] =>
    [...groupBy(group, signOfLife)].flatMap(([symptom, own]) => {
      const suspects = own.filter((each) => each.suspectsHost);
      const isEnough = symptom === '' || distinct(suspects, 'target').length >= respondingServicesMin;
      return isEnough && beganTogether(suspects) ? own : [];
    });
  return [
    ...take(
      'zone',
      ({ zone }) => zone,
      (group) => (isOfZone(group) ? group : []),
    ),
    ...(['agent', 'node'] as const).flatMap((cause) =>
      take(
        cause,
        (each) => (nodeCauseOf(each) === cause ? each.name : ''),
        (group) => (nodeCauseOf(group[0]) === cause ? group : []),
      ),
    ),
    ...take('host', ({ host }) => host, ofHost),
    ...take(
      'version',
      ({ target, version }) => `${target} ${version}`,
      (group) => (isOfVersion(group) ? group : []),
    ),
    ...take(
      'service',
      ({ target }) => target,
      (group) => group,
    ),
  ];
}

/** Whether two services were affected at about the same time. */
function beganTogether(group: readonly Finding[]): boolean {
  const sorted = group.toSorted((a, b) => a.sinceMs - b.sinceMs);
  return sorted.some(({ sinceMs, target }, i) => {
    const next = sorted[i + 1];
    return next !== undefined && next.target !== target && next.sinceMs - sinceMs <= togetherMs;
  });
}

/** A bad response, a closed port or an exit shows that the machine runs. So only the same symptom suggests the machine. */
function signOfLife(of: Finding): string {
  return hasCause(of, 'status', 'refused', 'crash') ? of.cause : '';
}

function plainProblem(group: Group, dependencies: readonly Finding[]): Problem {
  const [{ evidence, kind, member, name, target, title, version }] = group;
  const members = distinct(group, 'member');
  const namesMember = ofOneMember.has(kind);
  const where = members.length === 0 || namesMember ? '' : `reported by ${members.join(', ')}`;
  const chain = dependencies.map((each) => shortName(each.target)).join(' -> ');
  const behind = dependencies[0] && `${isSlow(dependencies[0]) ? 'slow' : 'failing'} dependency: ${chain}`;
  return {
    ...common(group),
    id: [kind, namesMember ? member : '', target, version, name].filter(Boolean).join(' '),
    title,
    evidence: [evidence, group[0].lost && group[0].host && `all ran on host ${group[0].host}`, behind, where]
      .filter(Boolean)
      .join('; '),
    next: plainStep(group[0]),
  };
}

function instancesProblem(cause: Cause, group: Group): Problem {
  const [first] = group;
  const { host, instance, kind, name, target, version, zone } = first;
  const symptom = verbs[kind]?.[Number(group.length > 1)] ?? kind;
  const who = group.length === 1 ? `instance ${instance}` : counted(group.length, 'instance');
  const services = listText(distinct(group, 'target').map(shortName));
  const place = {
    agent: `node ${name}`,
    node: `node ${name}`,
    zone: `zone ${zone}`,
    host: `host ${host}`,
    version: `version ${version}`,
    service: '',
  }[cause];
  const reasons = Array.from(
    groupBy(group, ({ evidence }) => evidence),
    ([reason, own]) => (group.length === 1 ? reason : `${listText(distinct(own, 'instance'))}: ${reason}`),
  );
  const steps = {
    agent: `restart the agent on node ${outsideCommand(name)}; if it runs, check that it reaches the members`,
    node: repairNode(name),
    zone: `check the machines and the network of zone ${outsideCommand(zone)}: \`rollcall hosts --zone ${quoteIfNeeded(zone)}\`; if it is at fault, take its calls away: \`rollcall drain --zone ${quoteIfNeeded(zone)}\``,
    host: checkHost(host),
    version: rollBack(first),
    service: nextStep(first),
  };
  return {
    ...common(group),
    id: [kind, cause === 'service' || cause === 'version' ? target : '', place].filter(Boolean).join(' '),
    title: `${place && `${place}: `}${who} of ${services} ${symptom}`,
    evidence: reasons.slice(0, 2).join('; '),
    next: steps[kind === 'instances-busy' ? 'service' : cause],
    instances: group.length,
  };
}

function common(group: Group): Omit<Problem, 'evidence' | 'id' | 'next' | 'title'> {
  const [first] = group;
  const shared = (field: TextField): string =>
    group.every((each) => each[field] === first[field]) ? first[field] : '';
  const byService = groupBy(
    group.filter(({ target }) => target !== ''),
    ({ target }) => target,
  );
  const changes = group.flatMap(({ changes: own, target }) =>
    own.map(({ text, timeMs }) => ({ timeMs, text: byService.size > 1 ? `${shortName(target)}: ${text}` : text })),
  );
  return {
    affected: Array.from(byService, ([service, own]) => ({ service, severity: worstOf(own), silenced: false })),
    changes: joinedChanges(changes),
    silence: undefined,
    agedOut: false,
    kind: first.kind,
    key: problemKeyOf(group),
    subject: {
      member: shared('member'),
      version: shared('target') && shared('version'),
      instance: shared('target') && shared('instance'),
      host: shared('host'),
      zone: shared('zone'),
      name: shared('name'),
      ...namesOf(shared('target')),
    },
    services: distinct(group, 'target').slice(0, namedMax),
    instances: 0,
    parts: group.length > 1 ? partsOf(group) : [],
    ...spanOf(group),
  };
}

function spanOf(all: readonly Span[]): Span {
  return {
    severity: worstOf(all),
    sinceMs: startOf(all),
    endedMs: Math.max(...all.map(({ endedMs }) => endedMs)),
    recurrences: Math.max(...all.map(({ recurrences }) => recurrences)),
  };
}

function partsOf(group: readonly Finding[]): Problem['parts'] {
  return group.slice(0, partsMax).map(({ host, instance, member, name, target, version, zone }) => ({
    host,
    instance,
    member,
    name,
    version,
    zone,
    ...namesOf(target),
  }));
}

type TextField = 'host' | 'instance' | 'kind' | 'member' | 'name' | 'target' | 'version' | 'zone';

function distinct(group: readonly Finding[], field: TextField): string[] {
  return [...new Set(group.map((each) => each[field]))].filter(Boolean).sort();
}

function startOf(group: readonly Span[]): number {
  return Math.min(...group.map(({ sinceMs }) => sinceMs));
}

function rank(severity: ProblemSeverity): number {
  return severities.findIndex((each) => each === severity);
}

function worstOf(group: readonly Span[]): ProblemSeverity {
  return severities.find((severity) => group.some((each) => each.severity === severity)) ?? 'warning';
}
