import { lockTableLimits, type LockName } from '../../../core/state-machine/tables/lock-table.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import {
  checkedNamespace,
  checkNotZero,
  checkPresent,
  checkRange,
  checkReason,
  checkVisible,
} from '../../../domain/limits/field-checks.ts';
import type { ListLocksRequest, LockRequest, UnlockRequest } from './lock-types.ts';
import { consistencyOf } from '../registry/parse-reads.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';

// Parses lock requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

export function parseLock(bytes: Uint8Array): LockRequest {
  const { lease_id: leaseId, reason, wait_ms: waitMs, ...name } = decodeRequest(tables.LockRequest, bytes).values;
  checkNotZero('lease_id', leaseId);
  checkReason('reason', reason);
  return { ...nameOf(name), leaseId, waitMs, reason };
}

export function parseUnlock(bytes: Uint8Array): UnlockRequest {
  const { lease_id: leaseId, ...name } = decodeRequest(tables.UnlockRequest, bytes).values;
  checkNotZero('lease_id', leaseId);
  return { ...nameOf(name), leaseId };
}

export function parseListLocks(bytes: Uint8Array): ListLocksRequest {
  const values = decodeRequest(tables.ListLocksRequest, bytes).values;
  const { after_name: afterName, namespace, page_size: pageSize, prefix } = values;
  checkVisible('prefix', prefix, lockTableLimits.nameBytesMax);
  checkVisible('after_name', afterName, lockTableLimits.nameBytesMax);
  checkRange('page_size', pageSize, 0, apiLimits.listPageSizeMax);
  return {
    namespace: checkedNamespace('namespace', namespace),
    prefix,
    consistency: consistencyOf(values.consistency),
    minRevision: values.min_revision,
    pageSize: pageSize || apiLimits.listPageSizeMax,
    afterName,
  };
}

function nameOf({ name, namespace }: LockName): LockName {
  checkPresent('name', name);
  checkVisible('name', name, lockTableLimits.nameBytesMax);
  return { namespace: checkedNamespace('namespace', namespace), name };
}
