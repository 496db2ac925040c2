import { resolve } from 'node:path';
import type { RestoreMode } from './restore-plan.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { memberConfigFrom } from '../serve/member-config.ts';
import { withMemberDirectory } from './member-directory.ts';
import { showRestored } from './restored-cluster.ts';
import { chunksOf } from './snapshot-file.ts';

interface Flags {
  readonly config: string;
  readonly revokeTokens?: true;
  readonly dryRun?: true;
}

/** Restores a full backup as the first member of a new cluster. */
export const newCluster: RestoreMode = {
  name: 'config',
  flag: '--config',
  options: [
    ['--config <file>', 'make a new cluster in the empty data directory of this member; on one member only'],
    ['--revoke-tokens', 'leave all tokens out of the new cluster'],
  ],
  run: async (context, file, flags) => restoreNewCluster(context, file, flags as unknown as Flags),
};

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
    output.message(`${file} has ${counts.instances} instances and ${counts.keys} keys, as of ${time}.`);
    output.message('It lacks any writes that the cluster acknowledged after that.');
    const { readBackupState } = await import('../../server/former-state.ts');
    const former = await readBackupState(resolve(io.workingDirectory, file));
    check(former);
    return dryRun === true ? undefined : begin(former, revokeTokens === true);
  });
  if (made !== undefined) await showRestored(context, made, config);
}
