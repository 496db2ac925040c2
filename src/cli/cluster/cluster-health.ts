import { problemKinds } from '../../domain/problems/kinds.ts';
import { resourceProblems } from '../../domain/problems/member-rules.ts';
import { thresholds } from '../../domain/problems/thresholds.ts';
import type { MemberReport } from '../../client/types.ts';
import type { SurveyedMember, ClusterView, FoundCluster } from './cluster-status.ts';
import { isReadReplica, mostUpToDate, kindOf, lagOf, peerOf, reportsOf } from './cluster-status.ts';
import { startHint } from '../exit-codes.ts';
import type { JsonFields } from '../output/json-documents.ts';
import { evenVotersText } from './membership-table.ts';
import { counted } from '../../base/text/quantities.ts';
import { clusterIdsOf, leaderlessHint } from './status-command.ts';

type Fields = JsonFields<'rollcall.status.v1'>;
export type Verdict = Fields['verdict'];
/** One problem, and what to do about it. */
type Problem = Fields['problems'][number];
/** The document without its fields about the leader. */
export type ClusterHealth = Omit<Fields, 'leader' | 'notes' | 'term'>;

const lagMax = thresholds.lagEntries;
const lagAdvice = problemKinds.behind.next;
/** Several heartbeats: a member that was silent for this long may hang. */
const heardMsMax = 1_000;

const splitPage = '"If both clusters run" in docs/operating/disaster.md';

/** Derives cluster health from the status responses. Pure. @param servers The addresses that were queried first. */
export function healthOf(view: ClusterView, servers: readonly string[], nowMs: number): ClusterHealth {
  const { surveyed, leader } = view;
  const reports = reportsOf(surveyed);
  const best = leader ?? mostUpToDate(reports);
  const problems =
    best === undefined
      ? nobodyResponds(surveyed, servers)
      : [...problemsOfAll(view), ...surveyed.flatMap((each) => problemsOf(each, nowMs))];
  return {
    verdict: verdictOf(leader !== undefined, problems),
    members: surveyed.filter(({ memberId }) => memberId !== undefined).length,
    answering: reports.length,
    readReplicas: surveyed.filter(isReadReplica).flatMap(({ memberId }) => memberId ?? []),
    services: best?.services ?? null,
    instances: best?.instances ?? null,
    problems,
  };
}

/** Whether a restored cluster is still incomplete. */
export function awaitsMembers(reports: readonly MemberReport[]): boolean {
  return reports.some(({ awaitedMembers }) => awaitedMembers.length > 0);
}

function verdictOf(serves: boolean, problems: readonly Problem[]): Verdict {
  if (!serves) return 'down';
  return problems.length === 0 ? 'well' : 'impaired';
}

/** The summary line of the human-readable output. */
export function verdictText({ verdict, members, answering, problems }: ClusterHealth, leaderId: string): string {
  if (answering === 0) return 'The cluster is down: no member answers';
  const all = members === 1 ? 'its only member answers' : `all ${members} members answer`;
  const who = answering === members ? all : `${answering} of ${members} members answer`;
  if (verdict === 'down') return `The cluster is down: no member leads with a majority, ${who}`;
  if (verdict === 'well') return `The cluster is healthy: ${leaderId} leads, ${who}`;
  return `The cluster serves, with ${counted(problems.length, 'problem')}: ${leaderId} leads, ${who}`;
}

function problem(kind: Problem['kind'], memberId: string | null, message: string, next: string): Problem {
  return { kind, memberId, message, next };
}

/** Reports why each given address failed, such as a wrong port. */
function nobodyResponds(surveyed: readonly SurveyedMember[], servers: readonly string[]): Problem[] {
  if (surveyed.length === 0)
    return [problem('no-answer', null, `no member answers at ${servers.join(', ')}`, startHint)];
  return surveyed.flatMap(silence).map((each) => ({ ...each, kind: 'no-answer' }));
}

function problemsOfAll(view: ClusterView): Problem[] {
  const { surveyed, clusters, leader } = view;
  const found: Problem[] = [];
  if (leader === undefined) {
    found.push(problem('no-leader', null, 'no member leads with a majority', leaderlessHint(surveyed)));
  }
  const splits = reportsOf(surveyed).flatMap(splitCluster);
  found.push(...splits);
  if (clusters.length > 1 && splits.length === 0) {
    const message = `the addresses belong to ${clusters.length} clusters: ${clusterIdsOf(view).join(', ')}`;
    found.push(
      problem(
        'several-clusters',
        null,
        message,
        `name the members of one of them with --server; if they should be one cluster, see ${splitPage}`,
      ),
    );
  }
  return [
    ...found,
    ...clusters.flatMap((cluster) => [...notJoined(cluster), ...evenVoters(cluster), ...differentVersions(cluster)]),
  ];
}

function splitCluster({ memberId, splitMembers }: MemberReport): Problem[] {
  if (splitMembers.length === 0) return [];
  const message = `member ${memberId} finds a second cluster on ${splitMembers.join(', ')}: clients get different data`;
  const next = `stop the members of one cluster, and let them join the other with empty data directories: see ${splitPage}`;
  return [problem('several-clusters', memberId, message, next)];
}

function notJoined({ reports }: FoundCluster): Problem[] {
  return reports.flatMap(({ awaitedMembers, memberId, members, splitMembers }) => {
    const address = members.find((member) => member.memberId === memberId)?.clientAddress ?? 'ADDRESS';
    const next =
      `start it with an empty data directory: \`rollcall serve --config FILE --join ${address}\`; ` +
      'if it will not return, see "Start the other members" in docs/operating/disaster.md';
    return awaitedMembers
      .filter((id) => !splitMembers.includes(id))
      .map((id) => problem('not-joined', id, `member ${id} has not joined since ${memberId} was restored`, next));
  });
}

/** Reports nothing while a change is in progress, which needs majorities of both the old and the new voters. */
function evenVoters({ reports, witness }: FoundCluster): Problem[] {
  // Removing a voter would be the wrong advice halfway through a restore.
  if (awaitsMembers(reports)) return [];
  const ofKind = (wanted: string) => witness.members.filter(({ kind }) => kind === wanted);
  const voters = ofKind('voter').length;
  if (voters === 0 || voters % 2 === 1 || ofKind('outgoing').length > 0) return [];
  // A read replica may be too far away to vote.
  const learner = ofKind('learner').find(({ readReplica }) => !readReplica);
  const next =
    learner === undefined
      ? 'add one (`rollcall serve --join`), or remove one: `rollcall cluster remove ID`'
      : `make ${learner.memberId} a voter: \`rollcall cluster promote ${learner.memberId}\``;
  return [problem('even-voters', null, evenVotersText(voters), next)];
}

function differentVersions({ reports }: FoundCluster): Problem[] {
  const versions = [...new Set(reports.map(({ version }) => version))].filter((version) => version !== '').sort();
  if (versions.length < 2) return [];
  const each = versions.map((version) => {
    const ids = reports.filter((report) => report.version === version).map(({ memberId }) => memberId);
    return `${version} (${ids.sort().join(', ')})`;
  });
  const next = 'finish the upgrade, one member at a time; see how far it is: `rollcall cluster status --wide`';
  return [problem('versions-differ', null, `the members run different versions: ${each.join(', ')}`, next)];
}

/** Advice for a member that is waiting to join. */
const nextOfForming =
  'start the members that it waits for, and the silent ones; if more than half of the voters have lost their disks, ' +
  'recover the cluster: see docs/operating/disaster.md';

function problemsOf(surveyed: SurveyedMember, nowMs: number): Problem[] {
  const { report, memberId = null, cluster } = surveyed;
  if (report === undefined) return silence(surveyed);
  const who = `member ${memberId}`;
  const found: Problem[] = [];
  const add = (kind: Problem['kind'], message: string, next: string): void => {
    found.push(problem(kind, memberId, `${who} ${message}`, next));
  };
  if (report.role === 'forming') {
    add('not-ready', `waits for ${report.waitingFor}`, nextOfForming);
  } else if (report.role === 'starting') {
    add('not-ready', 'is starting: it reads its data directory', 'ask again in a moment');
  } else if (cluster?.leader !== undefined && peerOf(surveyed)?.reachable === false) {
    add(
      'unheard',
      'answers here, but the leader does not hear it',
      'make sure that the members can reach the peer ports of each other',
    );
  }
  const isMember = report.role !== 'forming' && report.role !== 'starting';
  if (isMember && !report.fenced && report.waitingFor !== '') {
    const next = 'wait; it needs a leader, so start the silent members';
    add('not-ready', `waits for ${report.waitingFor}`, next);
  }
  if (report.fenced) {
    const next = `wait while it takes the state of the leader; if it stays fenced: ${replaceWith(surveyed)}`;
    add('fenced', 'is fenced: its state differs from that of the majority, so it serves nothing', next);
  }
  const lag = lagOf(surveyed) ?? 0;
  // A learner may still be catching up.
  if (lag > lagMax && kindOf(surveyed) !== 'learner') {
    add('behind', `is behind: its state lacks ${lag} committed entries`, lagAdvice);
  }
  for (const [kind, text, detail] of resourceProblems(report, nowMs))
    add(kind, detail === undefined ? text : `${text}: ${detail}`, problemKinds[kind].next);
  return found;
}

function silence(surveyed: SurveyedMember): Problem[] {
  const { memberId, address, cluster, error = '' } = surveyed;
  const why = error.startsWith(`${address}: `) ? error.slice(address.length + 2) : error;
  const renewal = why.includes('certificate has expired') ? problemKinds['certificate-expires'].next : undefined;
  if (memberId === undefined) {
    const next = renewal ?? 'correct --server or ROLLCALL_SERVER, or start the member there';
    return [problem('silent', null, `no member answers at ${address}: ${why}`, next)];
  }
  const peer = peerOf(surveyed);
  if (cluster?.leader !== undefined && peer?.reachable === true && peer.lastContactMs < heardMsMax) {
    // Without an address it could not be queried, which is not a cluster problem.
    if (address === '') return [];
    const message = `member ${memberId} does not answer here, but the leader hears it: ${why}`;
    const hint = renewal ?? `check whether ${address} reaches it from here`;
    return [problem('silent', memberId, message, hint)];
  }
  const next =
    cluster?.leader === undefined
      ? 'start it again'
      : `start it again; if it is lost for good: ${replaceWith(surveyed)}`;
  return [problem('silent', memberId, `member ${memberId} does not answer: ${why}`, renewal ?? next)];
}

/** Only a note, not a problem: a learner that is about to replace a voter also looks like a lagging replica. */
export function replicaNotes({ surveyed: members }: ClusterView): Fields['notes'] {
  return members
    .filter((each) => each.report !== undefined && isReadReplica(each) && (lagOf(each) ?? 0) > lagMax)
    .map((each) => ({
      kind: 'replica-behind',
      message: `read replica ${each.memberId} is behind: its state lacks ${lagOf(each)} committed entries`,
      next: lagAdvice,
    }));
}

function replaceWith(member: SurveyedMember): string {
  const { memberId } = member;
  // Only a voter can be replaced.
  if (kindOf(member) === 'learner') return `\`rollcall cluster remove ${memberId}\``;
  return `\`rollcall cluster replace ${memberId} NEW-ID\``;
}
