import { must } from '../../../base/assert.ts';
import { invalidField } from '../../../domain/errors.ts';
import type { Uint64 } from '../../../base/encoding/wire-writer.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import {
  checkBytesMax,
  checkClusterId,
  checkClusterName,
  checkInstanceId,
  checkNotZero,
  checkOneOf,
  checkRange,
  checkService,
  checkServicePrefix,
  checkedNamespace,
} from '../../../domain/limits/field-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { checkedFilter } from './parse-filter.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest, joinPath } from '../decoding/strict-decoder.ts';
import type {
  Consistency,
  DiscoverRequest,
  GetLeaseRequest,
  ListChangesRequest,
  ListNamespacesRequest,
  ListServicesRequest,
  WatchCreateRequest,
} from '../types.ts';

// Parses read requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

/** One message of a watch stream. */
export type WatchCommand =
  | { readonly kind: 'create'; readonly request: WatchCreateRequest }
  | { readonly kind: 'cancel'; readonly watchId: Uint64 }
  | { readonly kind: 'ack'; readonly watchId: Uint64; readonly revision: number };

export function parseDiscover(bytes: Uint8Array): DiscoverRequest {
  const { values } = decodeRequest(tables.DiscoverRequest, bytes);
  const namespace = checkedNamespace('namespace', values.namespace);
  checkService('service', values.service);
  checkBytesMax('page_token', values.page_token, apiLimits.pageTokenBytesMax);
  return {
    namespace,
    service: values.service,
    consistency: consistencyOf(values.consistency),
    minRevision: values.min_revision,
    pageSize: values.page_size,
    pageToken: values.page_token,
    matcher: checkedFilter(values.filter, 'filter'),
  };
}

export function parseListServices(bytes: Uint8Array): ListServicesRequest {
  const { values } = decodeRequest(tables.ListServicesRequest, bytes);
  const namespace = checkedNamespace('namespace', values.namespace);
  return { namespace, ...checkedListing(values) };
}

export function parseListNamespaces(bytes: Uint8Array): ListNamespacesRequest {
  return checkedListing(decodeRequest(tables.ListNamespacesRequest, bytes).values);
}

/** The fields shared by ListServices and ListNamespaces, whose names have the same syntax. */
function checkedListing(values: Decoded<typeof tables.ListNamespacesRequest>['values']): ListNamespacesRequest {
  checkServicePrefix('prefix', values.prefix);
  checkRange('page_size', values.page_size, 0, apiLimits.listPageSizeMax);
  checkBytesMax('page_token', values.page_token, apiLimits.pageTokenBytesMax);
  return {
    prefix: values.prefix,
    consistency: consistencyOf(values.consistency),
    minRevision: values.min_revision,
    pageSize: values.page_size,
    pageToken: values.page_token,
  };
}

export function parseListChanges(bytes: Uint8Array): ListChangesRequest {
  const { values } = decodeRequest(tables.ListChangesRequest, bytes);
  const namespace = checkedNamespace('namespace', values.namespace);
  if (values.service !== '') checkService('service', values.service);
  if (values.id !== '') checkInstanceId('id', values.id);
  checkRange('page_size', values.page_size, 0, apiLimits.listPageSizeMax);
  return {
    namespace,
    service: values.service,
    id: values.id,
    consistency: consistencyOf(values.consistency),
    minRevision: values.min_revision,
    pageSize: values.page_size,
    beforeRevision: values.before_revision,
    timeline: values.timeline,
  };
}

export function parseGetLease(bytes: Uint8Array): GetLeaseRequest {
  const { values } = decodeRequest(tables.GetLeaseRequest, bytes);
  checkNotZero('lease_id', values.lease_id);
  return {
    leaseId: values.lease_id,
    consistency: consistencyOf(values.consistency),
    minRevision: values.min_revision,
  };
}

export function parseWatch(bytes: Uint8Array): WatchCommand {
  const { values } = decodeRequest(tables.WatchRequest, bytes);
  const { create, cancel, ack } = values;
  checkOneOf('request', { create, cancel, ack });
  if (create !== undefined) return { kind: 'create', request: checkedCreate(create.values, 'create') };
  if (cancel !== undefined) {
    checkNotZero('cancel.watch_id', cancel.values.watch_id);
    return { kind: 'cancel', watchId: cancel.values.watch_id };
  }
  const { watch_id: watchId, revision } = must(ack, 'one of the kinds').values;
  checkNotZero('ack.watch_id', watchId);
  return { kind: 'ack', watchId, revision };
}

type CreateMessage = Exclude<Decoded<typeof tables.WatchRequest>['values']['create'], undefined>;

function checkedCreate(values: CreateMessage['values'], path: string): WatchCreateRequest {
  checkNotZero(joinPath(path, 'watch_id'), values.watch_id);
  const namespace = checkedNamespace(joinPath(path, 'namespace'), values.namespace);
  checkServicePrefix(joinPath(path, 'service'), values.service);
  checkServicePrefix(joinPath(path, 'service_prefix'), values.service_prefix);
  if (values.service !== '' && values.service_prefix !== '') {
    throw invalidField(joinPath(path, 'service_prefix'), 'is set together with service, set only one of them');
  }
  checkClusterId(joinPath(path, 'cluster_id'), values.cluster_id);
  const { cluster, fallback, progress_interval_ms: progressIntervalMs } = values;
  if (cluster !== '') checkClusterName(joinPath(path, 'cluster'), cluster);
  if ((cluster !== '' || fallback) && values.service === '') {
    throw invalidField(joinPath(path, 'service'), 'is required: other clusters are followed service by service');
  }
  if (cluster !== '' && fallback)
    throw invalidField(joinPath(path, 'fallback'), 'is set together with cluster, set only one of them');
  if (progressIntervalMs > 0 && progressIntervalMs < apiLimits.progressIntervalMsMin) {
    const allowed = `0 (never) or at least ${apiLimits.progressIntervalMsMin}`;
    throw invalidField(joinPath(path, 'progress_interval_ms'), `is ${progressIntervalMs}, must be ${allowed}`);
  }
  return {
    watchId: values.watch_id,
    namespace,
    service: values.service,
    servicePrefix: values.service_prefix,
    matcher: checkedFilter(values.filter, joinPath(path, 'filter')),
    resumeRevision: values.resume_revision,
    clusterId: values.cluster_id,
    consistency: consistencyOf(values.consistency),
    once: values.once,
    ...(cluster !== '' && { cluster }),
    ...(fallback && { fallback }),
    ...(values.obeys_routes && { obeysRoutes: true }),
    ...(values.observer && { isObserver: true }),
    progressIntervalMs,
  };
}

export function parseStatus(bytes: Uint8Array): { readonly withActivity: boolean } {
  return { withActivity: decodeRequest(tables.StatusRequest, bytes).values.with_activity };
}

/** Converts the enum value, which the decoder has validated. */
export function consistencyOf(value: number): Consistency {
  return value === 0 ? 'linearizable' : 'stale';
}
