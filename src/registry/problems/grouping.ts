// Turns the findings that one reader may see into problems. Nothing else goes in, so a group reveals nothing else.
import { groupBy } from '../../base/group-by.ts';
import { counted, listText } from '../../base/text/quantities.ts';
import { failureText } from '../../domain/instances/check-failures.ts';
import { isCrash } from '../../domain/instances/exit-reason.ts';
import { nodeService } from '../../domain/instances/placed-id.ts';
import { nodeCheckText, silentAgentText } from '../../domain/instances/registration-source.ts';
import { descriptionOf, severities } from '../../domain/problems/kinds.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import type { ListProblemsResponse, Problem, ProblemSeverity } from '../../gen/responses.ts';
import { dependenciesOf, isFailure } from './dependencies.ts';
import { failingCallersText, type Finding, isOutage, namesOf, shortName, unregisteredText } from './finding.ts';

type Group = readonly [Finding, ...Finding[]];
type Cause = 'agent' | 'host' | 'node' | 'service' | 'version' | 'zone';

/** For one instance, and for several. */
const symptoms: Readonly<Record<string, readonly [string, string]>> = {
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
const namedMax = 10;
/** Fewer outages keep their own problems, which say more. */
const emptiedServicesMin = 4;
const togetherMs = 60_000;
const partsMax = 100;
/** Two services may well have the same symptom by chance, or through a shared dependency. */
const respondingServicesMin = 3;

/** The open ones first, then by severity, then the newest first. */
export function problemsOf(findings: readonly Finding[]): Problem[] {
  const open = grouped(findings.filter(({ endedMs }) => endedMs === 0));
  const ids = new Set(open.map(({ id }) => id));
  const ended = grouped(findings.filter(({ endedMs }) => endedMs > 0)).filter(({ id }) => !ids.has(id));
  const breadth = ({ services }: Problem): number => Number(services.length > 1);
  return [
    ...open.sort((a, b) => rank(a.severity) - rank(b.severity) || breadth(b) - breadth(a) || b.sinceMs - a.sinceMs),
    ...ended.sort((a, b) => b.endedMs - a.endedMs),
  ];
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
  const rolledBack = new Set(
    findings.flatMap(({ kind, target, version }) => (kind === 'rollout-rolled-back' ? `${target} ${version}` : [])),
  );
  const notFound = new Set(findings.flatMap(({ kind, name }) => (kind === 'lookups-fail' ? name : [])));
  const failing = groupBy(
    findings.filter(({ kind }) => kind === 'instances-down'),
    ({ target }) => target,
  );
  const failures = new Map(findings.filter(isFailure).map((each) => [each.target, each]));
  const emptied = [
    ...groupBy(
      findings.filter((each) => isOutage(each) && each.lost && each.host !== ''),
      ({ host }) => host,
    ).values(),
  ].filter((own) => own.length >= emptiedServicesMin);
  const ofHosts = new Set(emptied.flat().map(({ target }) => target));
  const unexplained = findings.filter(({ kind, lost, target, version }) => {
    if (lost && ofHosts.has(target)) return false;
    if (kind === 'service-down') return !haveOneFailingNode(failing.get(target));
    if (kind === 'lookups-fail') return !down.has(target);
    if (kind === 'service-drained') return !down.has(target) && !notFound.has(target);
    return !(kind.startsWith('calls-') && rolledBack.has(`${target} ${version}`));
  });
  const losses = groupBy(
    findings.filter(({ instance, lost }) => lost && instance !== ''),
    ({ target }) => target,
  );
  const others = [...groupBy(unexplained, ({ kind }) => kind)].flatMap(([kind, own]) => {
    if (own[0].instance === '') {
      // Several members may report the same.
      return Array.from(groupBy(own, ({ name, target, title }) => `${target} ${name} ${title}`).values(), (group) => {
        const problem = plainProblem(group, dependenciesOf(group[0], failures));
        // It takes the place of their own problem.
        return group[0].lost ? { ...problem, parts: partsOf(losses.get(group[0].target) ?? []) } : problem;
      });
    }
    return byCause(own)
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
  return [...emptied.map(emptiedHostProblem), ...others];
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

function checkHost(host: string): string {
  return `check that machine: \`rollcall hosts ${quoteIfNeeded(host)}\`; if it is at fault, take its calls away: \`rollcall drain --host ${quoteIfNeeded(host)}\``;
}

/** The record of a Consul node, which is no service for a reader. */
function isOfNode({ target }: Finding): boolean {
  return namesOf(target).service === nodeService;
}

function nodeCauseOf({ evidence, name }: Finding): Cause | undefined {
  if (name === '') return undefined;
  return evidence === silentAgentText ? 'agent' : evidence.startsWith(nodeCheckText) ? 'node' : undefined;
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

function repairNode(name: string): string {
  return `repair the node or its check; \`GET /v1/health/node/${name}\` of Consul's API shows the checks`;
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
    [...groupBy(group, symptomOf)].flatMap(([symptom, own]) => {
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
function symptomOf({ evidence }: Finding): string {
  const responds = (['status', 'refused'] as const).some((failure) => evidence.endsWith(failureText(failure)));
  return responds || isCrash(evidence) ? evidence : '';
}

function plainProblem(group: Group, dependencies: readonly string[]): Problem {
  const [{ evidence, kind, member, name, target, title, version }] = group;
  const members = distinct(group, 'member');
  const namesMember = title.startsWith(`member ${member} `);
  const where = members.length === 0 || namesMember ? '' : `reported by ${members.join(', ')}`;
  const behind = dependencies.length === 0 ? '' : `failing dependency: ${dependencies.map(shortName).join(' -> ')}`;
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
  const symptom = symptoms[kind]?.[Number(group.length > 1)] ?? kind;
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
    ([reason, own]) =>
      group.length === 1 ? reason : `${listText(own.map((each) => each.instance).sort())}: ${reason}`,
  );
  const steps = {
    agent: `restart the agent on node ${name}; if it runs, check that it reaches the members`,
    node: repairNode(name),
    zone: `check the machines and the network of zone ${zone}; see \`rollcall hosts\``,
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
  return {
    kind: first.kind,
    severity: worstOf(group),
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
    sinceMs: startOf(group),
    endedMs: Math.max(...group.map(({ endedMs }) => endedMs)),
    recurrences: Math.max(...group.map(({ recurrences }) => recurrences)),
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

function plainStep(of: Finding): string {
  if (of.suspectsVersion) return rollBack(of);
  if (of.evidence.includes(failingCallersText))
    return nextStep(of, 'see which callers fail: `rollcall map SERVICE`; check their requests and timeouts');
  if (of.lost)
    return nextStep(of, `${descriptionOf(of.kind).next}; if it is retired: \`rollcall drain SERVICE --all\``);
  if (of.kind !== 'service-down' || !of.evidence.startsWith(unregisteredText)) return nextStep(of);
  return nextStep(of, 'see who calls it: `rollcall map SERVICE`; if the name is right, `rollcall history SERVICE`');
}

function rollBack(of: Finding): string {
  return nextStep(of, 'repair that version, or take its calls away: `rollcall drain SERVICE --version VERSION`');
}

function nextStep(
  { instance, kind, member, target, version }: Finding,
  text: string = descriptionOf(kind).next,
): string {
  const { namespace, service } = namesOf(target);
  const values: Readonly<Record<string, string>> = {
    ...(target !== '' && { SERVICE: namespace === 'default' ? service : `${service} --namespace ${namespace}` }),
    ID: quoteIfNeeded(instance),
    VERSION: quoteIfNeeded(version),
    MEMBER: quoteIfNeeded(member),
  };
  return text.replace(/\b[A-Z]+\b/g, (word) => values[word] ?? word);
}

type TextField = 'host' | 'instance' | 'kind' | 'member' | 'name' | 'target' | 'version' | 'zone';

function distinct(group: readonly Finding[], field: TextField): string[] {
  return [...new Set(group.map((each) => each[field]))].filter(Boolean).sort();
}

function startOf(group: Group): number {
  return Math.min(...group.map(({ sinceMs }) => sinceMs));
}

function rank(severity: ProblemSeverity): number {
  return severities.findIndex((each) => each === severity);
}

function worstOf(group: Group): ProblemSeverity {
  return severities.find((severity) => group.some((each) => each.severity === severity)) ?? 'warning';
}
