import type { Command } from 'commander';
import { type CliContext, type CliIo, contextOf } from '../context.ts';
import { printable } from '../../base/text/printable.ts';
import type { SnapshotContent } from './snapshot-content.ts';
import { chunksOf } from './snapshot-file.ts';
import { contentRows, printContent } from './snapshot-text.ts';

const fileText = 'a backup, - for standard input';

/** Commands that read a backup and contact no member. */
export function addReadCommands(snapshot: Command, io: CliIo): void {
  snapshot
    .command('inspect')
    .summary('show what a backup contains')
    .description('Shows where a backup comes from, and how many records of each kind it has. Contacts no member.')
    .argument('<file>', fileText)
    .option('--json', 'the same as --output json')
    .addHelpText(
      'after',
      `
Examples:
  rollcall snapshot inspect backup.rollcall
  rollcall snapshot inspect backup.rollcall --json`,
    )
    .action(async (file: string, { json }: { readonly json?: true }, command: Command) => {
      const context = contextOf(command, io);
      const content = await read(context, file);
      if (json === true || context.output.format === 'json') {
        const { bytes, counts, head } = content;
        await context.output.json('rollcall.snapshot.v1', { file, ...head, bytes, counts });
      } else {
        const rows = contentRows(content);
        const width = Math.max(...rows.map(([name]) => name.length));
        await context.output.lines(rows.map(([name, text]) => printable(`${name.padEnd(width)}  ${text}`)));
      }
    });
  snapshot
    .command('verify')
    .summary('check the integrity of a backup')
    .description(
      'Reads a whole backup and verifies its checksums. Reports the offset and the next step if something is wrong, ' +
        'and exits with 2. Contacts no member.',
    )
    .argument('<file>', fileText)
    .addHelpText(
      'after',
      `
Examples:
  rollcall snapshot verify backup.rollcall
  ssh backups cat rollcall.rollcall | rollcall snapshot verify -`,
    )
    .action(async (file: string, _: unknown, command: Command) => {
      const context = contextOf(command, io);
      await printContent(context.output, file, await read(context, file), `${file} is intact`);
    });
}

async function read(context: CliContext, file: string): Promise<SnapshotContent> {
  // Loaded only here: no other command needs it.
  const { contentOf } = await import('./snapshot-content.ts');
  return contentOf(chunksOf(file, context), file === '-' ? 'standard input' : file);
}
