import { invalidField, RollcallError } from '../../../base/errors.ts';
import type { Replica } from '../../../core/replica/types.ts';
import { configTableLimits, configKeyIn, configTableName } from '../../../core/state-machine/tables/config-table.ts';
import { sizeOfKeys } from '../../../core/state-machine/tables/key-sessions.ts';
import { apiLimits } from '../../../base/limits/api-limits.ts';
import { checkCaughtUp } from '../caught-up.ts';
import { checkPresent, checkVisible } from '../../../base/limits/field-checks.ts';

// Validation shared by all key writes. Each function throws RollcallError.

export function checkKey(field: string, key: string): void {
  checkPresent(field, key);
  checkVisible(field, key, configTableLimits.keyBytesMax);
}

export function checkKeyPrefix(field: string, prefix: string): void {
  checkVisible(field, prefix, configTableLimits.keyBytesMax);
}

export function checkKeyValue(field: string, value: Uint8Array): void {
  const { configValueBytesMax } = apiLimits;
  if (value.length <= configValueBytesMax) return;
  throw invalidField(field, `has ${value.length} bytes, at most ${configValueBytesMax} are allowed`);
}

/**
 * Enforces the key limit. Concurrent writes on other members may exceed it slightly.
 *
 * @param written Keys that exist after the write.
 */
export function checkKeyLimit(replica: Replica, namespace: string, written: readonly string[]): Promise<void> {
  return checkCaughtUp(replica, () => {
    const max = apiLimits.configKeysMax;
    const table = replica.state.table(configTableName);
    if (sizeOfKeys(table).followed < max) return;
    if (written.every((key) => configKeyIn(table, namespace, key) !== undefined)) return;
    throw new RollcallError('OVERLOADED', `there are ${max} keys, the maximum; delete some first`, {
      retryAfterMs: 5_000,
    });
  });
}
