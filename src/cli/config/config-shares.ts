import type { RollcallClient } from '../../client/client.ts';
import { ClientError } from '../../client/client-error.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import { nextKeyOf, releasedKeyOf } from '../../client/config/next-key.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { quoteIfNeeded } from '../../format/shell-quote.ts';

// During a release, a share of the instances gets a different value. Commands that change the key warn about that.

/** The next value of a key, if a release of it has begun. */
export async function nextOf(client: RollcallClient, namespace: string, key: string): Promise<ConfigEntry | undefined> {
  if (releasedKeyOf(key) !== undefined) return undefined;
  return (await client.config.get(nextKeyOf(key), { namespace })).entry;
}

/** Prints a note if the changed key has an active release. */
export async function noteRelease(client: RollcallClient, context: CliContext, key: string): Promise<void> {
  const next = await readableNextOf(client, context, key);
  if (next === undefined) return;
  context.output.message(`note: ${stateOf(key, next)}; to abort it, run: ${abort(key)}`);
}

/** @throws CliError during a release: the user may mean to abort it, but a rollback would undo the current value. */
export async function rejectDuringRelease(client: RollcallClient, context: CliContext, key: string): Promise<void> {
  const next = await readableNextOf(client, context, key);
  // A deleted key has no present value.
  if (next === undefined || (await isDeleted(client, context, key))) return;
  const hint = `abort it first: ${abort(key)}; or choose the version to restore with --to`;
  throw new CliError(exitCodes.conflict, stateOf(key, next), hint, { reason: 'CHANGED_MEANWHILE', field: 'to' });
}

async function isDeleted(client: RollcallClient, { namespace }: CliContext, key: string): Promise<boolean> {
  const { entries } = await client.config.history(key, { namespace });
  return entries[0]?.deleted === true;
}

function stateOf(key: string, next: ConfigEntry): string {
  return `a release gives ${next.flags} % of the instances another value of ${key}`;
}

async function readableNextOf(
  client: RollcallClient,
  { namespace }: CliContext,
  key: string,
): Promise<ConfigEntry | undefined> {
  try {
    return await nextOf(client, namespace, key);
  } catch (error) {
    // The user may have permission to write this key, but not to read its `.next` key.
    if (error instanceof ClientError) return undefined;
    throw error;
  }
}

function abort(key: string): string {
  return `\`rollcall config abort ${quoteIfNeeded(key)}\``;
}
