import type { Command } from 'commander';
import { isListenError, listenErrorText } from '../../base/net/listen-error.ts';
import { directions, directionText } from '../../domain/sync-status.ts';
import { type CliIo, contextOf, withClient } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { counted } from '../../base/text/quantities.ts';
import { keysOf, loadConfig, obstaclesOf, registryIn, takeOverText, workOnce } from './sync-work.ts';
import { addStatusCommand } from './sync-status-command.ts';

const examples = `
Examples:
  rollcall sync --config cluster-configs/sync.yaml
  rollcall sync status
  rollcall sync remove consul --config cluster-configs/sync.yaml`;

const removeExamples = `
Examples:
  rollcall sync remove consul --config sync.yaml --dry-run
  rollcall sync remove consul --config sync.yaml`;

const configText = 'YAML file that names the registries and services';

interface SyncFlags {
  readonly config?: string;
  readonly takeOver?: true;
  readonly dryRun?: true;
}

export function addSyncCommand(program: Command, io: CliIo): void {
  const sync = program
    .command('sync')
    .summary('synchronize services with another registry')
    .description(
      'Copies instances between Rollcall and Consul, Kubernetes, Eureka, Nacos, ZooKeeper or etcd, until SIGINT or ' +
        'SIGTERM. The copies stay when it ends. cluster-configs/sync.yaml is an example with comments.',
    )
    .option('--config <file>', configText)
    .option('--take-over', takeOverText)
    .addHelpText('after', examples)
    .action(async (flags: SyncFlags) => {
      const config = await loadConfig(configFile(flags), io);
      const { runSync } = await import('../../sync/run-sync.ts');
      const takesOver = flags.takeOver === true;
      const run = withClient(
        contextOf(sync, io),
        (client) => runSync({ config, client, takesOver }, io.interrupted('server')),
        {
          isLongRunning: true,
        },
      );
      await run.catch((error: unknown) => {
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
    .option('--dry-run', 'show what would be removed, and change nothing')
    .addHelpText('after', removeExamples)
    .action(async (name: string) => {
      const flags = remove.optsWithGlobals<SyncFlags>();
      const context = contextOf(remove, io);
      const config = await registryIn(configFile(flags), name, io);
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

function configFile({ config }: SyncFlags): string {
  if (config !== undefined) return config;
  const hint = 'add --config with a file such as cluster-configs/sync.yaml';
  throw new CliError(exitCodes.usage, 'the sync configuration file is missing', hint, { field: 'config' });
}
