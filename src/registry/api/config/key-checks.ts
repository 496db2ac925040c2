import { invalidField, RollcallError } from '../../../domain/errors.ts';
import { hasKeyCharacters, isBasicKey, keyBytesMax } from '../../../domain/settings/key-names.ts';
import { fitsReserve } from '../../../domain/limits/reserve.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { configKeyIn, configScope, configTableName } from '../../../core/state-machine/tables/config-table.ts';
import { sizeOfKeys } from '../../../core/state-machine/tables/key-sessions.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkCaughtUp, needFeature } from '../caught-up.ts';
import { checkBytesMax, checkPresent, quoted } from '../../../domain/limits/field-checks.ts';

// Validation shared by all key writes. Each function throws RollcallError.

export function checkKey(field: string, key: string): void {
  checkPresent(field, key);
  checkKeyPrefix(field, key);
}

export function checkKeyPrefix(field: string, prefix: string): void {
  checkBytesMax(field, prefix, keyBytesMax);
  if (hasKeyCharacters(prefix)) return;
  throw invalidField(field, `is ${quoted(prefix)}, must be Unicode text without control characters`);
}

/** @param keys All keys that a command names, including those that it only reads. */
export async function checkKeyLevel(replica: Replica, keys: readonly string[]): Promise<void> {
  const key = keys.find((each) => !isBasicKey(each));
  if (key === undefined) return;
  const value = `${quoted(key)} has a space, a non-ASCII character or over 512 bytes`;
  await needFeature(replica, 'key', 'unicode-keys', value);
}

export function checkKeyValue(field: string, value: Uint8Array): void {
  const { configValueBytesMax } = apiLimits;
  if (value.length <= configValueBytesMax) return;
  throw invalidField(field, `has ${value.length} bytes, at most ${configValueBytesMax} are allowed`);
}

/**
 * Enforces the key limit, with a reserve for small namespaces. Concurrent writes on other members may exceed it slightly.
 *
 * @param written Keys that exist after the write.
 */
export function checkKeyLimit(replica: Replica, namespace: string, written: readonly string[]): Promise<void> {
  return checkCaughtUp(replica, () => {
    const max = apiLimits.configKeysMax;
    const table = replica.state.table(configTableName);
    if (fitsReserve(max, sizeOfKeys(table).followed, () => table.count(configScope(namespace)))) return;
    if (written.every((key) => configKeyIn(table, namespace, key) !== undefined)) return;
    throw new RollcallError('OVERLOADED', `there are ${max} keys, the maximum; delete some first`, {
      retryAfterMs: 5_000,
    });
  });
}
