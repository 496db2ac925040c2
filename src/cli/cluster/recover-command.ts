import type { Command } from 'commander';
import { configuredIdOf } from '../../domain/member-ids.ts';
import type { OwnState } from '../../server/backups/former-state.ts';
import type { MemberConfig } from '../../server/config/config.ts';
import type { StoppedMember } from '../../server/storage/stopped-member.ts';
import { RollcallClient } from '../../client/client.ts';
import type { MemberReport } from '../../client/types.ts';
import { formatDateTime } from '../access/credential-text.ts';
import { type CliContext, type CliIo, contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { memberConfigFrom } from '../serve/member-config.ts';
import { withMemberDirectory } from '../snapshot/member-directory.ts';
import { showRestored, sizeOf } from '../snapshot/restored-cluster.ts';
import { collecting } from '../values.ts';
import { reportsOf, surveyCluster } from './cluster-status.ts';
import { confirmOrThrow } from './force.ts';
import { surveyTimeoutMs } from './status-command.ts';

const examples = `
Examples:
  rollcall cluster recover --config a.yaml --dry-run
  rollcall cluster recover --config a.yaml --gone b,c`;

interface Flags {
  readonly config: string;
  readonly gone?: readonly (readonly string[])[];
  readonly dryRun?: true;
  readonly yes?: true;
}

export function addRecoverCommand(cluster: Command, io: CliIo): void {
  cluster
    .command('recover')
    .summary('rebuild the cluster from the best surviving member')
    .description(
      'For a cluster that lost the disks of more than half of its voters. Creates a new cluster from the data of one ' +
        'stopped member, on its machine. Fails if a majority responds, or if another member has newer data. The ' +
        'old data is kept in a subfolder.',
    )
    .requiredOption('--config <file>', 'the configuration of the stopped member')
    .option(
      '--gone <ids>',
      'voters whose data is permanently lost, separated by commas; may be repeated',
      collecting((ids) => ids.split(',')),
    )
    .option('--dry-run', 'only show what the member has, and what may be missing')
    .option('--yes', 'do not ask for confirmation on a terminal')
    .addHelpText('after', examples)
    .action(async (flags: Flags, command: Command) => {
      await recover(contextOf(command, io), flags, command.getOptionValueSourceWithGlobals('server') === 'cli');
    });
}

async function recover(
  context: CliContext,
  { config: file, dryRun, gone = [], yes }: Flags,
  hasServerFlag: boolean,
): Promise<void> {
  const { io, output } = context;
  const config = await memberConfigFrom(file, io);
  const { memberId } = config;
  const { withOwnState } = await import('../../server/backups/former-state.ts');
  const made = await withMemberDirectory(config, dryRun === true, async ({ begin, check, storage }) => {
    await checkUsable(config, storage);
    return withOwnState(storage, config.storage.skipEntries, async (own) => {
      const { base, lastWriteMs, registry } = own;
      const last = lastWriteMs === 0 ? '' : `, and its last write was at ${formatDateTime(lastWriteMs)}`;
      output.message(`${memberId} has ${sizeOf(registry)}: all up to entry ${base.index} of term ${base.term}${last}.`);
      output.message('Any writes that the cluster acknowledged after that are lost.');
      check(own);
      const reports = await reportsOfOthers(context, config);
      if (!hasServerFlag) await checkAllSurveyed(context, config, own, reports);
      checkAlone(own, reports, gone.flat());
      if (dryRun === true) return undefined;
      await confirmOrThrow(io, yes);
      return begin(own, false);
    });
  });
  if (made !== undefined) await showRestored(context, made, config);
}

const alternativeHint = 'recover another member, or restore a backup: `rollcall snapshot restore --help`';

async function checkUsable(
  { dataDirectory, memberId }: MemberConfig,
  storage: StoppedMember['storage'],
): Promise<void> {
  if (storage.identity.current?.phase !== 'formed') {
    throw new CliError(exitCodes.conflict, `${dataDirectory} contains no member data`, alternativeHint);
  }
  const fenced = await storage.fence.read();
  if (fenced === undefined) return;
  throw new CliError(
    exitCodes.conflict,
    `the state of ${memberId} differs from that of the majority: ${fenced}`,
    alternativeHint,
  );
}

/** Fetches the status of the other members, whichever cluster they now belong to. */
async function reportsOfOthers(context: CliContext, config: MemberConfig): Promise<readonly MemberReport[]> {
  const { initialMembers, join, memberId, tls } = config;
  const known = [
    ...initialMembers.filter(({ id }) => id !== memberId).map(({ clientAddress }) => clientAddress),
    ...join,
  ];
  const servers = context.serversGiven ? context.servers : known;
  if (servers.length === 0) return [];
  const client = new RollcallClient({
    namespace: 'default',
    servers,
    ...(tls === undefined ? {} : { tls: { ca: tls.memberCa, certificate: tls.certificate, key: tls.key } }),
  });
  try {
    return reportsOf((await surveyCluster(client, servers, true, surveyTimeoutMs(context))).surveyed);
  } finally {
    client.close();
  }
}

/**
 * The file lacks the client addresses of members that joined later, and the log has only their peer addresses.
 *
 * @throws CliError if a voter seems to run but was not queried: it must not count as lost.
 */
async function checkAllSurveyed(
  context: CliContext,
  { tls }: MemberConfig,
  own: OwnState,
  reports: readonly MemberReport[],
): Promise<void> {
  const { listeningMembers } = await import('../../server/listeners/listening-members.ts');
  const surveyed = new Set(reports.map(({ memberId }) => configuredIdOf(memberId)));
  const silent = own.voters.filter(
    ({ directoryId, id }) => directoryId !== own.directoryId && !surveyed.has(configuredIdOf(id)),
  );
  const [running] = await listeningMembers(silent, tls !== undefined, surveyTimeoutMs(context));
  if (running === undefined) return;
  const problem = `${running.id} seems to run: its peer address ${running.peerAddress} responds`;
  throw new CliError(exitCodes.conflict, problem, 'name the client addresses of all other voters with --server');
}

/** @throws CliError if the cluster may still have a majority, or another member has a newer log. */
export function checkAlone(
  {
    areMajority,
    base,
    clusterId,
    directoryId,
    voters,
  }: Omit<OwnState, 'lastWriteMs' | 'membership' | 'records' | 'registry'>,
  reports: readonly MemberReport[],
  gone: readonly string[],
): void {
  const responses = new Map(
    reports.filter((each) => each.clusterId === clusterId).map((each) => [each.memberId, each]),
  );
  const isNamed = (id: string): boolean => gone.includes(id) || gone.includes(configuredIdOf(id));
  const stranger = gone.find((id) => !voters.some((voter) => voter.id === id || configuredIdOf(voter.id) === id));
  if (stranger !== undefined) {
    const hint = `its voters are ${voters.map(({ id }) => id).join(', ')}`;
    throw new CliError(exitCodes.usage, `--gone: ${stranger} is not a voter of the cluster`, hint, { field: 'gone' });
  }
  const others = voters.filter((voter) => voter.directoryId !== directoryId);
  const responding = others.filter(({ id }) => responses.has(id));
  const ids = (members: readonly { readonly id: string }[]): string => members.map(({ id }) => id).join(' and ');
  if (areMajority((id) => responding.some((other) => other.id === id) || !others.some((other) => other.id === id))) {
    const hint = 'start this member: together they elect a leader';
    const problem =
      responding.length === 0 ? 'this member is a majority' : `a majority is there: this member and ${ids(responding)}`;
    throw new CliError(exitCodes.conflict, problem, hint);
  }
  const wronglyNamed = responding.find(({ id }) => isNamed(id));
  if (wronglyNamed !== undefined) {
    const problem = `--gone: ${wronglyNamed.id} is running and still has its data`;
    throw new CliError(exitCodes.conflict, problem, 'remove it from --gone');
  }
  const unnamed = others.filter(({ id }) => !responses.has(id) && !isNamed(id));
  if (unnamed.length > 0) {
    const lost = unnamed.map(({ id }) => id).join(',');
    const hint = `start ${ids(unnamed)}; or if the data is lost for good, say so: --gone ${lost}`;
    throw new CliError(exitCodes.conflict, `no answer from ${ids(unnamed)}`, hint);
  }
  const better = [...responses.values()].find(({ lastIndex, lastTerm }) => {
    // Versions that do not report the term are compared by the index alone.
    const term = lastTerm === 0 ? base.term : lastTerm;
    return term > base.term || (term === base.term && lastIndex > base.index);
  });
  if (better === undefined) return;
  const hint = `stop ${better.memberId}, and run this command there`;
  throw new CliError(exitCodes.conflict, `${better.memberId} has newer data than this member`, hint);
}
