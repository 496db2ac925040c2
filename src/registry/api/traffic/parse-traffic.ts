import { invalidField, tooNewField } from '../../../domain/errors.ts';
import { everyService, hostBytesMax, isEveryService, isPlace } from '../../../domain/instances/host.ts';
import type { HealthReport } from '../../health/types.ts';
import type { DrainSelector } from '../../../core/state-machine/codecs/condition-codec.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import {
  checkBytesMax,
  checkClusterName,
  checkedNamespace,
  checkEndpointName,
  checkInstanceId,
  checkOneOf,
  checkProtocol,
  checkRange,
  checkReason,
  checkService,
} from '../../../domain/limits/field-checks.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { checkedFilter } from '../registry/parse-filter.ts';
import { consistencyOf } from '../registry/parse-reads.ts';
import { checkedName } from '../registry/parse-spec.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';
import type {
  DrainRequest,
  ExplainRequest,
  ListWatchersRequest,
  ResolveRequest,
  UndrainRequest,
} from './traffic-types.ts';

// Parses traffic requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

export function parseResolve(bytes: Uint8Array): ResolveRequest {
  return checkedResolve(decodeRequest(tables.ResolveRequest, bytes).values, '', apiLimits.resolvedMax);
}

/** @param path The prefix of the field names in errors. */
export function checkedResolve(
  values: Decoded<typeof tables.ResolveRequest>['values'],
  path: string,
  limitMax: number,
): ResolveRequest {
  const { caller, cluster, endpoint, limit, protocol, zone } = values;
  if (cluster !== '') checkClusterName(`${path}cluster`, cluster);
  const name = serviceOf(values, path);
  if (endpoint !== '') checkEndpointName(`${path}endpoint`, endpoint);
  if (protocol !== '') checkProtocol(`${path}protocol`, protocol);
  checkBytesMax(`${path}zone`, zone, apiLimits.localityBytesMax);
  checkRange(`${path}limit`, limit, 0, limitMax);
  checkBytesMax(`${path}caller`, caller, apiLimits.callerBytesMax);
  return {
    ...name,
    ...(cluster !== '' && { cluster }),
    endpoint,
    protocol,
    zone,
    countMax: limit || limitMax,
    caller,
    consistency: consistencyOf(values.consistency),
    minRevision: values.min_revision,
    matcher: checkedFilter(values.filter, `${path}filter`),
  };
}

export function parseExplain(bytes: Uint8Array): ExplainRequest {
  const values = decodeRequest(tables.ExplainRequest, bytes).values;
  const { after_id: afterId, id, page_size: pageSize } = values;
  const name = serviceOf(values);
  if (id !== '') checkInstanceId('id', id);
  checkRange('page_size', pageSize, 0, apiLimits.listPageSizeMax);
  if (afterId !== '') checkInstanceId('after_id', afterId);
  if (id !== '' && afterId !== '') throw invalidField('after_id', 'is set together with id, set only one of them');
  return {
    ...name,
    id,
    pageSize: pageSize || apiLimits.listPageSizeMax,
    afterId,
    consistency: consistencyOf(values.consistency),
    minRevision: values.min_revision,
  };
}

export function parseDrain(bytes: Uint8Array): DrainRequest {
  const values = decodeRequest(tables.DrainRequest, bytes).values;
  const { ttl_ms: ttlMs } = values;
  const request = { ...drainedIn(values), reason: values.reason, ttlMs, force: values.force };
  checkReason('reason', values.reason);
  if (ttlMs !== 0) checkRange('ttl_ms', ttlMs, apiLimits.drainTtlMsMin, apiLimits.drainTtlMsMax);
  return request;
}

export function parseUndrain(bytes: Uint8Array): UndrainRequest {
  const values = decodeRequest(tables.UndrainRequest, bytes).values;
  const request = { ...drainedIn(values), reason: values.reason };
  checkReason('reason', values.reason);
  return request;
}

export function parseListWatchers(bytes: Uint8Array): ListWatchersRequest {
  const values = decodeRequest(tables.ListWatchersRequest, bytes).values;
  return { ...serviceOf(values), behindRevision: values.behind_revision };
}

export function parseReportHealth(bytes: Uint8Array): HealthReport {
  const { failing, incarnation, key } = decodeRequest(tables.ReportHealthRequest, bytes).values;
  if (key === undefined) throw invalidField('key', 'is required');
  return { name: checkedName(key.values, 'key'), failing, incarnation };
}

function serviceOf({ namespace, service }: ServiceName, path: string = ''): ServiceName {
  const name = { namespace: checkedNamespace(`${path}namespace`, namespace), service };
  checkService(`${path}service`, service);
  return name;
}

function drainedIn(values: Decoded<typeof tables.UndrainRequest>['values']): Omit<UndrainRequest, 'reason'> {
  if (!isEveryService(values)) return { ...serviceOf(values), selector: selectorOf(values.selector) };
  const selector = selectorOf(values.selector);
  if (!isPlace(selector))
    throw invalidField('service', 'is "*", which only a host or zone selector allows; name a service');
  if (values.namespace !== everyService.namespace) {
    throw invalidField(
      'namespace',
      `must be "*" for the service "*": a whole ${selector.kind} is drained in all namespaces`,
    );
  }
  return { ...everyService, selector };
}

function selectorOf(selector: Decoded<typeof tables.DrainRequest>['values']['selector']): DrainSelector {
  if (selector === undefined) throw invalidField('selector', 'is required');
  const { all, host, id, version, zone } = selector.values;
  const given = {
    id: id || undefined,
    version: version || undefined,
    zone: zone || undefined,
    all: all || undefined,
    host: host || undefined,
  };
  // A selector that this version does not know would drain nothing, or too much.
  if (selector.unknownFields > 0) throw tooNewField('selector');
  checkOneOf('selector', given);
  if (all) return { kind: 'all', value: '' };
  if (id !== '') {
    checkInstanceId('selector.id', id);
    return { kind: 'id', value: id };
  }
  checkBytesMax('selector.host', host, hostBytesMax);
  if (host !== '') return { kind: 'host', value: host };
  checkBytesMax('selector.version', version, apiLimits.versionBytesMax);
  checkBytesMax('selector.zone', zone, apiLimits.localityBytesMax);
  return version === '' ? { kind: 'zone', value: zone } : { kind: 'version', value: version };
}
