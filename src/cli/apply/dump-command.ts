import type { Command } from 'commander';
import { printableLine } from '../config/config-text.ts';
import { type CliIo, contextOf, withRetryNotices } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

const examples = `
Examples:
  rollcall dump > cluster.yaml
  rollcall dump --namespace shop > shop.yaml`;

export function addDumpCommand(program: Command, io: CliIo): void {
  const command = program
    .command('dump')
    .summary('export the present state as a file for apply')
    .description(
      'Prints the persistent instances, policies, settings and roles that you may read, in the format of `rollcall ' +
        'apply`. With --namespace, prints only that namespace, without roles; the namespace of a context does not ' +
        'limit it. Leaves out secrets, and the instances of leases, agents and syncs.',
    )
    .option('--reveal', 'include secret settings, and instances whose checks have headers')
    .addHelpText('after', examples)
    .action(async ({ reveal }: { readonly reveal?: true }) => {
      const context = contextOf(command, io);
      const { namespace, namespaceGiven, output } = context;
      const { dumpDocuments, dumpYaml, readDump } = await import('./dump.ts');
      const only = namespaceGiven ? namespace : undefined;
      const dump = await withRetryNotices(context, (client) => readDump(client, only, reveal === true));
      if (output.format === 'json')
        return output.json('rollcall.dump.v1', { documents: dumpDocuments(dump), notes: dump.notes });
      const text = dumpYaml(dump);
      await output.data(output.isTerminal ? text.split('\n').map(printableLine).join('\n') : text);
      for (const note of dump.notes) output.message(`note: ${note}`);
      if (dump.parts.length === 0) output.message(`note: ${only ?? 'the cluster'} has nothing for a file`);
    });
}

/** Somebody who runs `export` without a registry probably wants a file. */
export function suggestDump(program: Command): void {
  const exporting = program.commands.find((each) => each.name() === 'export');
  exporting?.hook('preAction', (_, action) => {
    if (action !== exporting || Object.keys(action.opts()).length > 0) return;
    const hint =
      'to write the state as a file, run `rollcall dump`; to copy instances to another registry, write it as in ' +
      '`rollcall export --to consul=http://127.0.0.1:8500`';
    throw new CliError(exitCodes.usage, '--to is missing', hint, { field: 'to' });
  });
}
