import { invalidField } from '../../../domain/errors.ts';
import { checkNotEmpty, checkNotZero, checkReason } from '../../../domain/limits/field-checks.ts';
import { restoreLimits } from '../../../domain/limits/restore-limits.ts';
import type { InstanceName } from '../../../core/state-machine/types.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';
import { checkedName } from '../registry/parse-spec.ts';
import { UniqueNames } from '../registry/unique-names.ts';

export interface Removal {
  readonly name: InstanceName;
  readonly revision: number;
}

export interface RestoreRequest {
  readonly removals: readonly Removal[];
  readonly dryRun: boolean;
  readonly reason: string;
}

export function parseRestoreInstances(bytes: Uint8Array): RestoreRequest {
  const { values } = decodeRequest(tables.RestoreInstancesRequest, bytes);
  checkNotEmpty('removals', values.removals.length, restoreLimits.removalsMax);
  checkReason('reason', values.reason);
  const names = new UniqueNames();
  const removals = values.removals.map(({ values: { key, revision } }, i) => {
    const path = `removals[${i}]`;
    if (key === undefined) throw invalidField(`${path}.key`, 'is required');
    const name = checkedName(key.values, `${path}.key`);
    names.add(`${path}.key`, name);
    checkNotZero(`${path}.revision`, revision);
    return { name, revision };
  });
  return { removals, dryRun: values.dry_run, reason: values.reason };
}
