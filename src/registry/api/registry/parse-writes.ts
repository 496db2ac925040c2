import { invalidField } from '../../../domain/errors.ts';
import type { Lifetime } from '../../../core/state-machine/types.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { chosenSpec } from './choose-spec.ts';
import {
  checkNotEmpty,
  checkNotZero,
  checkClusterId,
  checkOneOf,
  checkReason,
  checkRequestId,
  checkTtl,
} from '../../../domain/limits/field-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { checkSpec, checkedName, checkedSpec, withSortedMetadata } from './parse-spec.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest, joinPath } from '../decoding/strict-decoder.ts';
import type {
  BatchRegisterRequest,
  DeregisterRequest,
  GrantLeaseRequest,
  RegisterRequest,
  RenewLeaseRequest,
  RevokeLeaseRequest,
  SetStatusRequest,
  UpdateRequest,
} from '../types.ts';
import { UniqueNames } from './unique-names.ts';

// Parses write requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

/** @param address Where other machines reach the caller, for a spec without an address; undefined if unknown. */
export function parseRegister(bytes: Uint8Array, address?: string): RegisterRequest {
  const { values } = decodeRequest(tables.RegisterRequest, bytes);
  const specs = specsOf(values.instance, address);
  const lifetime = checkedLifetime(values);
  checkConditions('', values.if_absent, values.if_incarnation);
  checkRequestId('request_id', values.request_id);
  return {
    lifetime,
    ...specs,
    ifAbsent: values.if_absent,
    ifIncarnation: values.if_incarnation,
    requestId: values.request_id,
  };
}

function specsOf(
  instance: Decoded<typeof tables.RegisterRequest>['values']['instance'],
  address: string | undefined,
): Pick<RegisterRequest, 'spec' | 'asked'> {
  const chosen = instance === undefined ? undefined : chosenSpec(instance, address);
  if (instance === undefined || chosen === undefined) return { spec: checkedSpec(instance, 'instance') };
  return { spec: checkSpec(chosen), asked: withSortedMetadata(instance.bytes, instance.values.metadata) };
}

/** All or nothing: one invalid item rejects the whole batch. */
export function parseBatchRegister(bytes: Uint8Array): BatchRegisterRequest {
  const { values } = decodeRequest(tables.BatchRegisterRequest, bytes);
  checkNotEmpty('items', values.items.length, apiLimits.batchItemsMax);
  const lifetime = checkedLifetime(values);
  const names = new UniqueNames();
  const items = values.items.map((item, i) => {
    const path = `items[${i}]`;
    const { instance, if_absent: ifAbsent, if_incarnation: ifIncarnation, keep_equal: keepEqual } = item.values;
    const spec = checkedSpec(instance, `${path}.instance`, { mayShare: true });
    names.add(path, spec.name);
    checkConditions(path, ifAbsent, ifIncarnation);
    if (keepEqual && lifetime.kind !== 'persistent') {
      throw invalidField(`${path}.keep_equal`, 'is set without persistent; set persistent too, or leave it out');
    }
    return { spec, ifAbsent, ifIncarnation, keepEqual };
  });
  checkRequestId('request_id', values.request_id);
  return { items, lifetime, requestId: values.request_id };
}

function checkConditions(path: string, ifAbsent: boolean, ifIncarnation: number): void {
  if (!ifAbsent || ifIncarnation === 0) return;
  const problem = `is ${ifIncarnation} together with if_absent, set only one of them`;
  throw invalidField(joinPath(path, 'if_incarnation'), problem);
}

interface LifetimeFields {
  readonly ttl_ms: number | undefined;
  readonly lease_id: number | undefined;
  readonly persistent: boolean | undefined;
}

function checkedLifetime({ ttl_ms: ttlMs, lease_id: leaseId, persistent }: LifetimeFields): Lifetime {
  checkOneOf('lifetime', { ttl_ms: ttlMs, lease_id: leaseId, persistent });
  if (ttlMs !== undefined) {
    checkTtl('ttl_ms', ttlMs);
    return { kind: 'ttl', ttlMs };
  }
  if (leaseId !== undefined) {
    checkNotZero('lease_id', leaseId);
    return { kind: 'lease', leaseId };
  }
  if (persistent !== true)
    throw invalidField('persistent', 'is false, must be true; for a lease set ttl_ms or lease_id');
  return { kind: 'persistent' };
}

export function parseUpdate(bytes: Uint8Array): UpdateRequest {
  const { values } = decodeRequest(tables.UpdateRequest, bytes);
  const spec = checkedSpec(values.instance, 'instance');
  checkNotZero('incarnation', values.incarnation);
  checkRequestId('request_id', values.request_id);
  const { incarnation, if_modify_revision: ifModifyRevision, request_id: requestId } = values;
  return { spec, incarnation, ifModifyRevision, requestId };
}

export function parseSetStatus(bytes: Uint8Array): SetStatusRequest {
  const { values } = decodeRequest(tables.SetStatusRequest, bytes);
  if (values.key === undefined) throw invalidField('key', 'is required');
  const name = checkedName(values.key.values, 'key');
  if (values.status === 0) throw invalidField('status', 'is missing, must be STARTING, UP, DRAINING or DOWN');
  checkRequestId('request_id', values.request_id);
  return { name, status: values.status, incarnation: values.incarnation, requestId: values.request_id };
}

export function parseDeregister(bytes: Uint8Array): DeregisterRequest {
  const { values } = decodeRequest(tables.DeregisterRequest, bytes);
  if (values.key === undefined) throw invalidField('key', 'is required');
  const name = checkedName(values.key.values, 'key');
  checkRequestId('request_id', values.request_id);
  checkReason('reason', values.reason);
  return { name, incarnation: values.incarnation, requestId: values.request_id, reason: values.reason };
}

export function parseGrantLease(bytes: Uint8Array): GrantLeaseRequest {
  const { values } = decodeRequest(tables.GrantLeaseRequest, bytes);
  checkTtl('ttl_ms', values.ttl_ms);
  checkRequestId('request_id', values.request_id);
  return { ttlMs: values.ttl_ms, requestId: values.request_id };
}

export function parseRevokeLease(bytes: Uint8Array): RevokeLeaseRequest {
  const { values } = decodeRequest(tables.RevokeLeaseRequest, bytes);
  checkNotZero('lease_id', values.lease_id);
  checkRequestId('request_id', values.request_id);
  checkReason('reason', values.reason);
  return { leaseId: values.lease_id, requestId: values.request_id, reason: values.reason };
}

export function parseRenewLease(bytes: Uint8Array): RenewLeaseRequest {
  const { lease_id: leaseId, cluster_id: clusterId } = decodeRequest(tables.RenewLeaseRequest, bytes).values;
  checkNotZero('lease_id', leaseId);
  checkClusterId('cluster_id', clusterId);
  return { leaseId, clusterId };
}

/** Ids in their order, perhaps with repetitions, and the cluster that they belong to, '' if unknown. */
export interface KeepAliveRequest {
  readonly leaseIds: readonly number[];
  readonly clusterId: string;
}

/** Throws RollcallError INVALID_FIELD or MALFORMED_MESSAGE and nothing else, whatever the bytes are. */
export function parseKeepAlive(bytes: Uint8Array): KeepAliveRequest {
  const { lease_ids: leaseIds, cluster_id: clusterId } = decodeRequest(tables.KeepAliveRequest, bytes).values;
  checkNotEmpty('lease_ids', leaseIds.length, apiLimits.leaseIdsMax);
  for (const [i, leaseId] of leaseIds.entries()) checkNotZero(`lease_ids[${i}]`, leaseId);
  checkClusterId('cluster_id', clusterId);
  return { leaseIds, clusterId };
}
