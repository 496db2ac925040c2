import { StorageError } from '../../domain/errors.ts';
import type { MemberConfig } from '../../server/config/config.ts';
import type { StoppedMember } from '../../server/storage/stopped-member.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

/**
 * Runs `use` on the data directory of a stopped member, or a copy of it for a dry run.
 *
 * @throws CliError that says what is wrong with the directory.
 */
export async function withMemberDirectory<R>(
  config: MemberConfig,
  isDryRun: boolean,
  use: (member: StoppedMember) => Promise<R>,
): Promise<R> {
  const { withStoppedMember } = await import('../../server/storage/stopped-member.ts');
  return withStoppedMember(config, isDryRun, use).catch((error: unknown) => {
    if (!(error instanceof StorageError)) throw error;
    const isRejected = error.kind === 'refused';
    throw new CliError(
      isRejected ? exitCodes.conflict : exitCodes.other,
      error.message,
      'see docs/operating/disaster.md',
      {
        reason: isRejected ? 'USAGE' : 'FAULT',
      },
    );
  });
}
