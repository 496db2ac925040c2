import type { Command } from 'commander';
import { isListenError, listenErrorText } from '../../base/net/listen-error.ts';
import { directions, directionText } from '../../domain/sync-status.ts';
import { type CliIo, contextOf, withClient } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { counted } from '../../base/text/quantities.ts';
import { SyncError } from '../../sync/connector.ts';
import { type DockerFlags, dockerOptions, dockerRegistry, reachedDockerRegistry } from './docker-options.ts';
import { keysOf, loadConfig, obstaclesOf, registryIn, takeOverText, workOnce } from './sync-work.ts';
import { addStatusCommand } from './sync-status-command.ts';

const examples = `
Examples:
  rollcall sync --config cluster-configs/sync.yaml
  rollcall sync --docker
  rollcall sync --docker --host-address 10.0.0.7
  rollcall sync status
  rollcall sync remove consul --config cluster-configs/sync.yaml`;

const removeExamples = `
Examples:
  rollcall sync remove consul --config sync.yaml --dry-run
  rollcall sync remove consul --config sync.yaml
  rollcall sync remove docker-10-0-0-7 --docker`;

const configText = 'YAML file that names the registries and services';

interface SyncFlags extends DockerFlags {
  readonly docker?: true;
  readonly config?: string;
  readonly takeOver?: true;
  readonly dryRun?: true;
}

export function addSyncCommand(program: Command, io: CliIo): void {
  const sync = program
    .command('sync')
    .summary('synchronize with another registry, or with Docker')
    .description(
      'Copies instances between Rollcall and Consul, Kubernetes, Eureka, Nacos, ZooKeeper or etcd, until SIGINT or ' +
        'SIGTERM. The copies stay when it ends. cluster-configs/sync.yaml is an example with comments. ' +
        'With --docker, registers the containers that have the label rollcall.service, from the engine at DOCKER_HOST. ' +
        'These instances expire 30 s after the sync ends.',
    )
    .option('--config <file>', configText)
    .option('--take-over', takeOverText)
    .option('--docker', "register this host's containers; needs no file")
    .option(
      '--host-address <address>',
      'with --docker: register published ports at this address, for callers on other hosts',
    )
    .option('--network <name>', "with --docker: the callers' network; default: one that the sync's container shares")
    .option('--name <name>', 'with --docker: a name that no other host has; default: docker-HOST')
    .addHelpText('after', examples)
    .action(async (flags: SyncFlags) => {
      checkCombination(flags);
      const context = contextOf(sync, io);
      const signal = io.interrupted('server');
      const config = flags.docker
        ? { metrics: '' as const, registries: [await reachedDockerRegistry(context, flags, signal)] }
        : await loadConfig(configFile(flags), io);
      const { runSync } = await import('../../sync/run-sync.ts');
      const takesOver = flags.takeOver === true;
      const run = withClient(
        context,
        (client) => runSync({ config, client, servers: context.servers, takesOver }, signal),
        {
          isLongRunning: true,
        },
      );
      await run.catch((error: unknown) => {
        if (error instanceof SyncError) {
          const hint = 'start the sync again; give its container a restart policy, which mounts the new socket';
          throw new CliError(exitCodes.other, error.message, hint, { reason: 'REGISTRY_FAILED' });
        }
        if (!isListenError(error)) throw error;
        const next = `free the port, or change \`metrics\` in ${flags.config}`;
        throw new CliError(exitCodes.other, listenErrorText(error), next, { reason: 'PORT_IN_USE' });
      });
    });
  addStatusCommand(sync, io);
  addRemoveCommand(sync, io);
}

function addRemoveCommand(sync: Command, io: CliIo): void {
  const remove = sync
    .command('remove <name>')
    .summary('remove all copies that a sync has made')
    .description(
      'Removes all copies from and to one registry of the file, on both sides, and the Services that the sync has ' +
        'created in Kubernetes. Stop the sync first.',
    )
    .option('--config <file>', configText)
    .option('--take-over', takeOverText)
    .option('--docker', 'the sync ran with --docker; needs no file and no engine')
    .option('--dry-run', 'show what would be removed, and change nothing')
    .addHelpText('after', removeExamples)
    .action(async (name: string) => {
      const flags = remove.optsWithGlobals<SyncFlags>();
      const context = contextOf(remove, io);
      checkCombination(flags, true);
      const config = flags.docker
        ? await dockerRegistry({ ...context, io: { ...io, environment: {} } }, { name })
        : await registryIn(configFile(flags), name, io);
      const { removeCopies } = await import('../../sync/once.ts');
      const removed = await workOnce(context, config, flags, async (options) => {
        const found = await removeCopies(options);
        for (const each of await obstaclesOf(options, found.import)) context.output.message(`warning: ${each}`);
        return found;
      });
      const dryRun = flags.dryRun === true;
      if (context.output.format === 'json') {
        const copies = { imported: keysOf(removed.import), exported: keysOf(removed.export) };
        return context.output.json('rollcall.sync-remove.v1', { name, dryRun, ...copies });
      }
      const verb = dryRun ? 'would remove' : 'removed';
      return context.output.lines(
        directions.map(
          (each) => `${verb} ${counted(removed[each].length, 'copy', 'copies')} ${directionText(name, each)}`,
        ),
      );
    });
}

function checkCombination(flags: SyncFlags, isRemoval: boolean = false): void {
  const reject = (field: string, mistake: string, hint: string): never => {
    throw new CliError(exitCodes.usage, `--${field} ${mistake}`, hint, { field });
  };
  if (flags.docker && flags.config !== undefined)
    reject('docker', 'cannot be combined with --config', 'write a registry with `kind: docker` in the file');
  if (flags.docker && flags.takeOver) reject('take-over', 'has no effect with --docker', 'leave it out');
  for (const [key, option] of Object.entries(dockerOptions)) {
    if (!(key in flags)) continue;
    if (isRemoval) reject(option, 'has no effect on a removal', 'leave it out');
    if (!flags.docker) reject(option, 'needs --docker', 'add --docker, or leave it out');
    if (flags[key as keyof DockerFlags] === '') reject(option, 'is empty', 'give it a value, or leave it out');
  }
}

function configFile({ config }: SyncFlags): string {
  if (config !== undefined) return config;
  const hint = 'add --config with a file such as cluster-configs/sync.yaml, or add --docker';
  throw new CliError(exitCodes.usage, 'the sync configuration file is missing', hint, { field: 'config' });
}
