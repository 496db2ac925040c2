import type { Command } from 'commander';
import type { CliIo } from '../context.ts';
import { addReadCommands } from './inspect-commands.ts';
import { addRestoreCommand } from './restore-command.ts';
import { addSaveCommand } from './save-command.ts';

const examples = `
Examples:
  rollcall snapshot save backup.rollcall
  rollcall snapshot verify backup.rollcall
  rollcall snapshot restore backup.rollcall --into-running --keys web/ --dry-run`;

export function addSnapshotCommand(program: Command, io: CliIo): void {
  const snapshot = program
    .command('snapshot')
    .summary('back up a cluster, and restore it')
    .description('Makes, checks and restores backups of everything that a cluster stores.')
    .addHelpText('after', examples);
  addSaveCommand(snapshot, io);
  addReadCommands(snapshot, io);
  addRestoreCommand(snapshot, io);
}
