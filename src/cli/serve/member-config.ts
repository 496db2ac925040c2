import { FileError } from '../../base/text/file-text.ts';
import type { MemberConfig } from '../../server/config/config.ts';
import type { CliIo } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

/** @throws CliError 2 that names every problem of the file. */
export async function memberConfigFrom(file: string, io: CliIo): Promise<MemberConfig> {
  const { loadConfig } = await import('../../server/config/config.ts');
  return loadConfig(file, io.workingDirectory, io.environment).catch((error: unknown) => {
    if (!(error instanceof FileError)) throw error;
    throw new CliError(exitCodes.usage, error.message, 'correct the file; cluster-configs/ has examples');
  });
}
