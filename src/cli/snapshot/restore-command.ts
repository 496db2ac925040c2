import { resolve } from 'node:path';
import type { Command } from 'commander';
import { counted } from '../../base/text/quantities.ts';
import { memberConfigFrom } from '../serve/member-config.ts';
import { withMemberDirectory } from './member-directory.ts';
import type { RestoreMode } from './restore-plan.ts';
import { type CliContext, type CliIo, contextOf } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { intoRunning } from './restore-into-running.ts';
import { showRestored } from './restored-cluster.ts';
import { chunksOf } from './snapshot-file.ts';

interface Flags {
  readonly config: string;
  readonly revokeTokens?: true;
  readonly dryRun?: true;
}

/** Restores a full backup as the first member of a new cluster. */
const newCluster: RestoreMode = {
  name: 'config',
  flag: '--config',
  options: [
    ['--config <file>', 'make a new cluster in the empty data directory of this member; on one member only'],
    ['--revoke-tokens', 'leave all tokens out of the new cluster'],
  ],
  run: async (context, file, flags) => restoreNewCluster(context, file, flags as unknown as Flags),
};

const forms: readonly RestoreMode[] = [intoRunning, newCluster];

const examples = `
Examples:
  rollcall snapshot restore backup.rollcall --into-running --dry-run
  rollcall snapshot restore backup.rollcall --into-running --keys web/
  rollcall snapshot restore backup.rollcall --config a.yaml`;

export function addRestoreCommand(snapshot: Command, io: CliIo): void {
  const restore = snapshot
    .command('restore')
    .summary('restore from a backup')
    .description('Checks a backup and restores what it holds.')
    .argument('<file>', 'a backup');
  for (const [flags, text] of forms.flatMap(({ options }) => options)) restore.option(flags, text);
  restore.option('--dry-run', 'only show what would change');
  restore.addHelpText('after', examples).action(async (file: string, flags: Readonly<Record<string, unknown>>) => {
    const context = contextOf(restore, io);
    const form = chosenForm(flags);
    checkOptions(restore, form);
    if (file === '-') {
      const problem = 'restore reads the backup several times, which standard input does not allow';
      throw new CliError(exitCodes.usage, problem, 'save it to a file first', { field: 'file' });
    }
    await form.run(context, file, flags);
  });
}

function chosenForm(flags: Readonly<Record<string, unknown>>): RestoreMode {
  const [form, other] = forms.filter(({ name }) => flags[name] !== undefined);
  if (form !== undefined && other === undefined) return form;
  const problem = form === undefined ? 'the restore target is missing' : 'only one restore target is allowed';
  const hint = `choose ${forms.map(({ flag }) => flag).join(' or ')}; see \`rollcall snapshot restore --help\``;
  throw new CliError(exitCodes.usage, problem, hint);
}

/** Rejects options of other modes instead of ignoring them, because the user may rely on them. */
function checkOptions(restore: Command, form: RestoreMode): void {
  const others = forms.filter((each) => each !== form).flatMap(({ options }) => options.map(([flags]) => flags));
  const given = restore.options.find(
    (option) => others.includes(option.flags) && restore.getOptionValue(option.attributeName()) !== undefined,
  );
  if (given === undefined) return;
  const hint = `leave out ${given.long}; see \`rollcall snapshot restore --help\``;
  throw new CliError(exitCodes.usage, `${given.long} has no effect with ${form.flag}`, hint, {
    field: given.attributeName(),
  });
}

async function restoreNewCluster(
  context: CliContext,
  file: string,
  { config: configFile, dryRun, revokeTokens }: Flags,
): Promise<void> {
  const { io, output } = context;
  const config = await memberConfigFrom(configFile, io);
  const { contentOf } = await import('./snapshot-content.ts');
  const { counts, head } = await contentOf(chunksOf(file, context), file);
  const made = await withMemberDirectory(config, dryRun === true, async ({ begin, check, storage }) => {
    const { current } = storage.identity;
    if (current !== undefined && current.phase !== 'empty') {
      const problem = `${config.dataDirectory} holds data of member ${current.memberId}`;
      throw new CliError(exitCodes.conflict, problem, 'move that directory aside, or name another one in the file', {
        field: 'dataDirectory',
      });
    }
    const time = new Date(head.timeMs).toISOString();
    output.message(
      `${file} has ${counted(counts.instances, 'instance')} and ${counted(counts.keys, 'key')}, as of ${time}.`,
    );
    output.message('It lacks any writes that the cluster acknowledged after that.');
    const { readBackupState } = await import('../../server/backups/former-state.ts');
    const former = await readBackupState(resolve(io.workingDirectory, file));
    check(former);
    return dryRun === true ? undefined : begin(former, revokeTokens === true);
  });
  if (made !== undefined) await showRestored(context, made, config);
}
