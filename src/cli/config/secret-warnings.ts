// Writes of secrets that may not do what was meant.
import type { RollcallClient } from '../../client/client.ts';
import type { ConfigEntry } from '../../client/config/config-types.ts';
import type { CliContext } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';
import { unlessRejected } from '../unless-rejected.ts';

type Value = Pick<ConfigEntry, 'secret' | 'value'>;

interface Write {
  readonly value: Uint8Array;
  /** Undefined: unchanged. */
  readonly secret: boolean | undefined;
  readonly isPiped: boolean;
  /** The key whose value it replaces too: that of a release in progress. */
  readonly nextKey?: string;
}

export function emptySecretWarnings(key: string, before: Value | undefined, after: Value): string[] {
  const isEmptied = after.value.length === 0 && (after.secret || before?.secret === true);
  return isEmptied ? [`warning: the new value of the secret ${key} is empty`] : [];
}

/**
 * Returns the warnings to print once the value is written.
 *
 * @throws CliError if empty standard input would replace a secret, as after a command that has failed in a pipe.
 */
export async function checkSecret(
  client: RollcallClient,
  { namespace }: CliContext,
  key: string,
  { isPiped, nextKey, secret, value }: Write,
): Promise<string[]> {
  if (value.length > 0) return [];
  const read = (name: string): Promise<{ readonly entry?: Value | undefined } | undefined> =>
    unlessRejected(client.config.get(name, { namespace }));
  const next = nextKey === undefined ? undefined : await read(nextKey);
  const found = next?.entry?.secret === true ? next : await read(key);
  const before = found?.entry;
  // A pipeline may have the permission to write a secret, but not to read it.
  const mayHaveSecret = found === undefined ? secret === true : before?.secret === true && before.value.length > 0;
  if (isPiped && mayHaveSecret) {
    const hint = 'check the command before the pipe; to empty the secret on purpose, give "" as the value';
    throw new CliError(exitCodes.usage, `standard input is empty, so the secret ${key} keeps its value`, hint, {
      field: 'value',
    });
  }
  return emptySecretWarnings(key, before, { value, secret: secret ?? before?.secret ?? false });
}
