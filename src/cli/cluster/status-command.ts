import type { Command } from 'commander';
import { clientLimits } from '../../client/limits.ts';
import type { MemberReport } from '../../client/types.ts';
import type { SurveyedMember, ClusterView } from './cluster-status.ts';
import { isReadReplica, kindOf, lagOf, peerOf, surveyCluster } from './cluster-status.ts';
import type { CliContext, CliIo } from '../context.ts';
import { contextOf, withClient } from '../context.ts';
import { CliError, exitCodes, startHint } from '../exit-codes.ts';
import type { Column } from '../output/output.ts';
import { wideText } from '../output/output.ts';
import { formatBytes } from '../../base/text/quantities.ts';
import { formatDuration } from '../values.ts';

const examples = `
Examples:
  rollcall cluster status
  rollcall cluster status --wide
  rollcall cluster status --server 10.0.0.1:7400 --output json`;

/** Enough of the 32 digits to tell two hashes apart. */
const hashDigitsShown = 12;

const columns: readonly Column<SurveyedMember>[] = [
  { title: 'ID', cell: ({ memberId }) => memberId ?? '?' },
  { title: 'ROLE', cell: roleText },
  { title: 'TERM', cell: said(({ term }) => String(term)), wide: true },
  { title: 'COMMIT', cell: said(({ commitIndex }) => String(commitIndex)), wide: true },
  { title: 'APPLIED', cell: said(({ appliedIndex }) => String(appliedIndex)), wide: true },
  { title: 'LAG', cell: (surveyed) => String(lagOf(surveyed) ?? '') },
  { title: 'REVISION', cell: said(({ revision }) => String(revision)), wide: true },
  { title: 'STATE HASH', cell: said(({ stateHash }) => stateHash.slice(0, hashDigitsShown)), wide: true },
  { title: 'HEARD', cell: lastContactText },
  { title: 'DISK FREE', cell: said(({ diskFreeBytes }) => formatBytes(diskFreeBytes)) },
  { title: 'VERSION', cell: said(({ version }) => version) },
  { title: 'LEVEL', cell: said(levelText), wide: true },
  { title: 'ADDRESS', cell: ({ address }) => address },
];

/** Builds a cell that is empty for an unresponsive member. */
function said(text: (report: MemberReport) => string): (surveyed: SurveyedMember) => string {
  return ({ report }) => (report === undefined ? '' : text(report));
}

export function addStatusCommand(cluster: Command, io: CliIo): void {
  cluster
    .command('status')
    .summary('show the status of each member')
    .description(
      'Queries the given servers and all members that they report. LAG: committed entries that the member has not ' +
        'applied. HEARD: time since the leader last heard from it. LEVEL, with --wide: feature level of the cluster, ' +
        '`1 of 2` if this member already supports level 2. Exits with 5 if no leader with a majority responds.',
    )
    .option('--wide', wideText)
    .addHelpText('after', examples)
    .action(async ({ wide }: { readonly wide?: true }, command: Command) => {
      const context = contextOf(command, io);
      const { servers, serversGiven } = context;
      const timeoutMs = surveyTimeoutMs(context);
      const view = await withClient(context, (client) => surveyCluster(client, servers, serversGiven, timeoutMs));
      await show(context, view, wide === true);
      requireLeader(context, view);
    });
}

/** A working member responds at once, even without a leader. */
export function surveyTimeoutMs({ timeoutMs }: CliContext): number {
  return Math.min(timeoutMs, clientLimits.attemptTimeoutMs);
}

async function show({ output }: CliContext, view: ClusterView, isWide: boolean): Promise<void> {
  const { surveyed, leader } = view;
  if (output.format === 'json') {
    const members = surveyed.map((each) => {
      const { address, memberId, report, error = null } = each;
      const own = memberId === undefined ? {} : { memberId };
      return { address, error, ...own, kind: kindOf(each), lag: lagOf(each) ?? null, ...report };
    });
    await output.json('rollcall.cluster-status.v1', {
      leader: leader?.memberId ?? null,
      term: leader?.term ?? null,
      clusterIds: clusterIdsOf(view),
      members,
    });
    return;
  }
  if (surveyed.length === 0) return;
  await output.columns(columns, surveyed, isWide);
  for (const { address, memberId, error } of surveyed) {
    if (error === undefined) continue;
    const who = address === '' ? `member ${memberId}` : address;
    output.message(error.startsWith(who) ? error : `${who}: ${error}`);
  }
  for (const { report } of surveyed) {
    if (report?.role === 'forming') output.message(`member ${report.memberId} waits for ${report.waitingFor}`);
  }
}

function levelText({ featureLevel, featureLevelMax }: MemberReport): string {
  if (featureLevel === 0) return '';
  return featureLevelMax > featureLevel ? `${featureLevel} of ${featureLevelMax}` : String(featureLevel);
}

/** `leader`, `follower`, `learner (read replica)`, `follower (leaving)`, `leader (fenced)`, `silent`. */
export function roleText(surveyed: SurveyedMember): string {
  const { report } = surveyed;
  if (report === undefined) return 'silent';
  const kind = kindOf(surveyed);
  const role = kind === 'learner' && report.role === 'follower' ? 'learner' : report.role;
  const notes = [
    ...(report.fenced ? ['fenced'] : []),
    ...(kind === 'outgoing' ? ['leaving'] : []),
    ...(isReadReplica(surveyed) ? ['read replica'] : []),
  ];
  return notes.length === 0 ? role : `${role} (${notes.join(', ')})`;
}

/** Time since the leader last heard from it; `never` if not since the leader started. */
export function lastContactText(surveyed: SurveyedMember): string {
  const leader = surveyed.cluster?.leader;
  const peer = peerOf(surveyed);
  if (leader === undefined || peer === undefined || peer.memberId === leader.memberId) return '';
  return peer.lastContactMs >= leader.uptimeMs ? 'never' : formatDuration(peer.lastContactMs);
}

export function clusterIdsOf({ clusters }: ClusterView): string[] {
  return clusters.map(({ clusterId }) => clusterId).filter((id) => id !== '');
}

/** @throws CliError 5 if no leader with a majority responds. */
export function requireLeader({ output, servers }: CliContext, view: ClusterView): void {
  const { surveyed, leader } = view;
  const clusterIds = clusterIdsOf(view);
  if (clusterIds.length > 1)
    output.message(`the members belong to ${clusterIds.length} clusters: ${clusterIds.join(', ')}`);
  if (leader !== undefined) return;
  if (surveyed.every(({ report }) => report === undefined)) {
    const message = `no member answers at ${servers.join(', ')}`;
    throw new CliError(exitCodes.unavailable, message, startHint, { reason: 'UNREACHABLE' });
  }
  const message = 'no leader with a majority answers';
  throw new CliError(exitCodes.unavailable, message, leaderlessHint(surveyed), { reason: 'NO_LEADER' });
}

export function leaderlessHint(surveyed: readonly SurveyedMember[]): string {
  const roles = surveyed.map(({ report }) => report?.role);
  if (roles.includes('forming')) return 'start the members that it waits for';
  if (roles.includes(undefined)) return 'start the silent members; a majority of them must hear each other';
  if (roles.includes('starting')) return 'ask again when the starting members have read their data';
  return 'ask again in a moment; if that does not help, see in their logs whether the members reach each other';
}
