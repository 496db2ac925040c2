import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { quoteIfNeeded } from '../../format/shell-quote.ts';
import type { MemberConfig } from '../../server/config/config.ts';
import { noteDataLocation } from '../../server/config/data-location.ts';
import { startWorkerEarly } from '../../server/threads/worker-start.ts';
import type { CliIo } from '../context.ts';
import { contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { JoinRequester } from './join-requester.ts';
import { memberConfigFrom } from './member-config.ts';
import { packageVersion } from '../package-version.ts';
import { collecting, parseServers } from '../values.ts';

const examples = `
Examples:
  rollcall serve --config cluster-configs/single.yaml
  rollcall serve --config cluster-configs/three-members/a.yaml
  rollcall serve --config cluster-configs/joining/d.yaml
  rollcall serve --config d.yaml --join 127.0.0.1:7410,127.0.0.1:7420
  rollcall serve --config d.yaml --join 127.0.0.1:7410 --read-replica`;

const noLeader =
  '. Start the silent members. If more than half of the voters have lost their disks, no leader comes back: see ' +
  '`rollcall cluster recover --help`';

interface ServeFlags {
  readonly config: string;
  readonly join?: readonly (readonly string[])[];
  readonly autoJoin?: boolean;
  readonly learner?: boolean;
  readonly readReplica?: boolean;
}

export function addServeCommand(program: Command, io: CliIo, done: (exitCode: number) => void): void {
  program
    .command('serve')
    .summary('run a member')
    .description(
      'Runs a member of a cluster until SIGINT or SIGTERM. cluster-configs/ has example files with comments. With ' +
        '--join, or join in the file, an empty member joins a running cluster; later starts need neither.',
    )
    .requiredOption('--config <file>', 'YAML file with the settings of the member')
    .option(
      '--join <addresses>',
      'client addresses of members of the running cluster: host:port, separated by commas; may be repeated',
      collecting(parseServers),
    )
    .option('--auto-join', 'join the other initialMembers if they already have a cluster without this member')
    .option('--learner', 'join as a learner: receive the log, but do not vote until promoted')
    .option('--read-replica', 'join as a read replica: serve clients without a vote; the same as --learner')
    .addHelpText('after', examples)
    .action(async (flags: ServeFlags, command: Command) => {
      done(await serve(flags, io, command));
    });
}

async function serve(flags: ServeFlags, io: CliIo, command: Command): Promise<number> {
  const { joinServingThread, runInServingThread } = await import('../../server/threads/serving-thread.ts');
  const given = joinServingThread();
  const config = given ?? (await memberConfigFrom(flags.config, io));
  const servers = [...new Set(flags.join?.flat() ?? config.join)];
  const learner = flags.readReplica ?? flags.learner ?? config.learner;
  if (learner && servers.length === 0) {
    const hint = 'name members of the running cluster with --join, or with `join` in the file';
    const [role, field] = flags.readReplica ? ['read replica', 'read-replica'] : ['learner', 'learner'];
    throw new CliError(exitCodes.usage, `a ${role} needs a cluster to join`, hint, { field });
  }
  if (given === undefined) settleDataDirectory(config, servers.length > 0);
  const exitCode = given === undefined ? await runInServingThread(config).catch(explainFullHeap) : undefined;
  if (exitCode !== undefined) return exitCode;
  if (config.consensusThread) startWorkerEarly();
  const { runMember } = await import('../../server/run-member.ts');
  const version = packageVersion();
  const others = config.initialMembers.filter(({ id }) => id !== config.memberId).map((member) => member.clientAddress);
  const contacts = servers.length === 0 ? others : servers;
  if (contacts.length === 0) return runMember(config, { version });
  const { output } = contextOf(command, io);
  const onTrouble = (text: string, reason: string): void =>
    output.message(`not joined yet: ${text}${reason === 'NO_LEADER' ? noLeader : ''}`);
  const { tls } = config;
  const client = tls && { tls: { ca: tls.memberCa, certificate: tls.certificate, key: tls.key } };
  const requester = new JoinRequester({ servers: contacts, learner, onTrouble, client });
  try {
    const joins = servers.length > 0 || (flags.autoJoin === true && (await requester.isLeftOut(config.memberId)));
    const join = { learner, request: (peerAddress: string) => requester.request(peerAddress) };
    return await runMember(config, {
      version,
      ...(joins ? { join } : {}),
      ...(config.rejoin ? { rejoin: join } : {}),
      autoJoin: { ...join, clusters: flags.autoJoin ? 'any' : 'restored' },
    });
  } finally {
    requester.close();
  }
}

/** A start from another working directory must find the data or fail, and never form a new cluster. */
function settleDataDirectory(config: MemberConfig, joins: boolean): void {
  const { dataDirectory, expectedDataDirectory, mayHaveDataElsewhere, memberId } = config;
  if (expectedDataDirectory !== undefined) return noteDataLocation(expectedDataDirectory, dataDirectory);
  if (joins || !mayHaveDataElsewhere || existsSync(dataDirectory)) return;
  throw new CliError(
    exitCodes.usage,
    `${dataDirectory} does not exist, but member ${memberId} may have its data below an earlier working directory`,
    'start it once from there, or write the absolute path as dataDirectory; ' +
      `if it has no data, run \`mkdir -p -m 700 ${quoteIfNeeded(dataDirectory)}\``,
    { field: 'dataDirectory' },
  );
}

function explainFullHeap(error: unknown): never {
  if (!(error instanceof Error && 'code' in error && error.code === 'ERR_WORKER_OUT_OF_MEMORY')) throw error;
  const hint = "raise limits.memoryBytes and the container's limit, and remove any --max-old-space-size";
  throw new CliError(exitCodes.other, 'the member has run out of memory', hint);
}
