import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import { type CliContext, withRetryNotices } from '../context.ts';
import { CliError, cliErrorOf, exitCodes } from '../exit-codes.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';

/** Runs a key operation, and replaces the default error hints, which are about instances. */
export async function withKeyAdvice<R>(
  context: CliContext,
  key: string,
  use: (client: RollcallClient) => Promise<R>,
): Promise<R> {
  try {
    return await withRetryNotices(context, use);
  } catch (error) {
    throw error instanceof ClientError ? keyError(error, key) : error;
  }
}

export function keyError(error: ClientError, key: string): CliError {
  const cliError = cliErrorOf(error);
  const hint = hintOf(error, quoteIfNeeded(key)) ?? cliError.hint;
  return new CliError(cliError.exitCode, cliError.message, hint, cliError);
}

function hintOf({ field, mayHaveApplied, reason }: ClientError, key: string): string | undefined {
  if (mayHaveApplied) return `check whether it was applied: \`rollcall config history ${key}\``;
  if (reason === 'ALREADY_REGISTERED')
    return `see it: \`rollcall config get ${key}\`; to replace it, leave out --if-absent`;
  if (reason === 'CHANGED_MEANWHILE') return `see who has changed it: \`rollcall config history ${key}\``;
  if (field === 'to_version') return `see all versions: \`rollcall config history ${key}\``;
  return undefined;
}

export function unknownKey({ namespace }: CliContext, key: string): CliError {
  const hint = 'see all keys: `rollcall config list`';
  return new CliError(exitCodes.notFound, `there is no key ${key} in namespace ${namespace}`, hint, {
    reason: 'UNKNOWN_KEY',
    field: 'key',
  });
}
