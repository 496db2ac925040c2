import { setTimeout as sleep } from 'node:timers/promises';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { printable } from '../../base/text/printable.ts';
import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { RemoteReport } from '../../client/traffic/remote-types.ts';
import type { PolicySet } from '../../client/types.ts';
import { type CliContext, type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { fileReadError } from '../input-file.ts';
import { tableLines } from '../output/output.ts';
import { fallbackLines, remoteProblems } from '../../format/remote-text.ts';
import { writtenBy } from '../output/written-by.ts';
import { serviceText } from '../policies/policy-list.ts';
import { parseServers, single } from '../values.ts';

const addExamples = `
Examples:
  rollcall remote add eu --servers eu-a:7400,eu-b:7400 --remote-ca eu-ca.crt
  rollcall remote add us --servers us-a:7400 --gateway gw.us.example.com:7404`;

interface AddFlags {
  readonly servers: readonly string[];
  readonly remoteCa?: string;
  readonly gateway?: string;
  readonly reason?: string;
}

const reasonOption = ['--reason <text>', 'reason for the change, for the audit log'] as const;

export function addRemoteCommand(program: Command, io: CliIo): void {
  const remote = program
    .command('remote')
    .summary('manage remote clusters')
    .description('Manages remote clusters. Local callers can discover and call their services.')
    .addHelpText('after', `${addExamples}\n  rollcall remote list`);
  remote
    .command('add <name>')
    .summary('add or update a remote cluster')
    .description(
      'Adds or updates a remote cluster. If it enforces permissions, each local member needs a token for it in the ' +
        'file remote-tokens/NAME.token beside its configuration.',
    )
    .requiredOption('--servers <addresses>', 'its members: host:port, separated by commas', parseServers)
    .option('--remote-ca <file>', 'use TLS: the CA certificate of its members, ca.crt', single)
    .option('--gateway <address>', 'its gateway, if its instances cannot be reached from here', single)
    .option(...reasonOption)
    .addHelpText('after', addExamples)
    .action(async (name: string, { gateway, reason, remoteCa, servers }: AddFlags, command: Command) => {
      const context = contextOf(command, io);
      const ca = remoteCa === undefined ? undefined : await textOf(remoteCa, io);
      await withRetryNotices(context, async (client) => {
        const set = await client.setRemote(name, { servers, ca, gateway }, { reason });
        const contact = await firstContact(client, name);
        if (contact?.clusterId === set.header.clusterId) await rejectOwnCluster(client, name, set);
        await print(context, name, 'named', set);
        if (contact !== undefined && context.output.format === 'table') context.output.message(contactText(contact));
      });
    });
  remote
    .command('remove <name>')
    .summary('remove a remote cluster')
    .description('Removes a remote cluster. Fallbacks that list it skip it.')
    .option(...reasonOption)
    .addHelpText('after', '\nExamples:\n  rollcall remote remove eu')
    .action(async (name: string, { reason }: Pick<AddFlags, 'reason'>, command: Command) => {
      const context = contextOf(command, io);
      await print(
        context,
        name,
        'removed',
        await withRetryNotices(context, (client) => client.setRemote(name, null, { reason })),
      );
    });
  remote
    .command('list')
    .summary('list remote clusters and active fallbacks')
    .description('Shows the status of each remote cluster as the responding member sees it, and the active fallbacks.')
    .addHelpText('after', '\nExamples:\n  rollcall remote list')
    .action(async (_flags: object, command: Command) => {
      const context = contextOf(command, io);
      await withRetryNotices(context, (client) => list(client, context));
    });
}

async function textOf(file: string, { workingDirectory }: CliIo): Promise<string> {
  try {
    return await readFile(resolve(workingDirectory, file), 'utf8');
  } catch (error) {
    throw fileReadError(file, error);
  }
}

async function print(
  { output }: CliContext,
  name: string,
  done: 'named' | 'removed',
  { existed, header }: PolicySet,
): Promise<void> {
  if (output.format === 'json') await output.json('rollcall.remote-set.v1', { name, existed, ...writtenBy(header) });
  else if (existed || done === 'named')
    await output.lines([`${done} the cluster ${name}: revision ${header.revision}`]);
  else output.message(`there was no cluster ${name}; nothing changed`);
}

/** Polls for the result of the first connection: a member contacts a new remote at once, with a 2 s timeout. */
export async function firstContact(client: RollcallClient, name: string): Promise<RemoteReport | undefined> {
  for (let left = 25; left > 0; left--) {
    await sleep(100);
    const report = (await client.listRemotes()).remotes.find((each) => each.name === name);
    if (report !== undefined && (report.problem !== '' || report.identity !== '')) return report;
  }
  return undefined;
}

function contactText({ identity, name, problem }: RemoteReport): string {
  return problem === ''
    ? `${name} answers, and knows this cluster as ${identity}`
    : `${name} does not work yet: ${problem}`;
}

/** Only after the write, because the members connect: this command must not send its credentials to another cluster. */
async function rejectOwnCluster(client: RollcallClient, name: string, { existed }: PolicySet): Promise<never> {
  // Keep a remote that already existed, so that callers keep its last known instances.
  if (!existed) await client.setRemote(name, null, { reason: 'its servers are members of this cluster' });
  const outcome = existed ? `${name} gets no updates until you correct them` : `${name} was not added`;
  const hint = 'repeat the command with the addresses of the other cluster';
  throw new CliError(exitCodes.usage, `--servers: these are members of this cluster; ${outcome}`, hint);
}

async function list(client: RollcallClient, { output }: CliContext): Promise<void> {
  const { header, ...listed } = await client.listRemotes();
  if (output.format === 'json') return output.json('rollcall.remotes.v1', { ...listed, ...header });
  if (listed.remotes.length === 0)
    return output.message('there are no remote clusters; see `rollcall remote add --help`');
  const nowMs = new SystemClock().wallMs();
  const rows = listed.remotes.map((each) => {
    const state = remoteProblems(each, nowMs).join('; ') || `answers; knows this cluster as ${each.identity}`;
    return [each.name, each.servers.join(), each.gateway, `${each.services.length}`, state];
  });
  const active = listed.active.flatMap((report) => {
    const [why, ...places] = fallbackLines(report);
    return ['', `${serviceText(report)}: ${why}`, ...places.map((line) => `  ${line}`)];
  });
  await output.lines([
    ...tableLines(['NAME', 'SERVERS', 'GATEWAY', 'FOLLOWED', 'STATE'], rows),
    ...active.map(printable),
  ]);
}
