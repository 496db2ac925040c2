// One row per API limit: a value at the limit passes, and one above it is rejected with a field error. A limit without
// a row does not compile. A row that refers to another test fails unless that test mentions the limit.
import { describe, expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { parseAddMember, parseRemoveMember } from '../../../src/registry/api/cluster/parse-cluster.ts';
import { parsePutConfig } from '../../../src/registry/api/config/parse-config.ts';
import {
  parseDiscover,
  parseListServices,
  parseStatus,
  parseWatch,
} from '../../../src/registry/api/registry/parse-reads.ts';
import { parseSession } from '../../../src/registry/api/sessions/parse-session.ts';
import { checkSpec } from '../../../src/registry/api/registry/parse-spec.ts';
import { parseReportCalls } from '../../../src/registry/api/map/parse-map.ts';
import { parseSetPolicy } from '../../../src/registry/api/traffic/parse-policies.ts';
import { parseDrain, parseResolve } from '../../../src/registry/api/traffic/parse-traffic.ts';
import {
  parseBatchRegister,
  parseDeregister,
  parseGrantLease,
  parseKeepAlive,
  parseRegister,
  parseRevokeLease,
  parseUpdate,
} from '../../../src/registry/api/registry/parse-writes.ts';
import { varintLength, WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { readText } from '../../kit/project/project.ts';
import {
  batch,
  batchBytes,
  discoverWith,
  items,
  operations,
  session,
  texts,
  watchWith,
  write,
} from './parse-requests.ts';
import { fieldOf, plainEndpoint, registerBytes, specBytes } from '../../kit/support/api/requests.ts';

const { v1 } = rollcall;
type Spec = rollcall.v1.InstanceSpec.$Properties;

/** `at` builds a request with the given amount; `field` is the field that the error must name. */
interface Edge {
  readonly field: string;
  /** The limit is a minimum. */
  readonly least?: true;
  readonly at: (amount: number) => unknown;
}
/** For limits that are not request fields: the test that covers and mentions the limit. */
interface Elsewhere {
  readonly test: string;
}

const a = (count: number): string => 'a'.repeat(count);
const spec = (field: string, make: (amount: number) => Spec): Edge => ({
  field: `instance.${field}`,
  at: (amount) => checkSpec(specBytes(make(amount))),
});
const filter = (field: string, make: (amount: number) => rollcall.v1.InstanceFilter.$Properties): Edge => ({
  field: `filter.${field}`,
  at: (amount) => discoverWith(make(amount)),
});
const check = (field: string, make: (amount: number) => rollcall.v1.HealthCheck.$Properties): Edge =>
  spec(`check.${field}`, (amount) => ({ check: make(amount) }));
const drainFor = (ttlMs: number): unknown =>
  parseDrain(v1.DrainRequest.encode({ service: 's', selector: { all: true }, ttlMs }).finish());
const setPolicy = (policy: rollcall.v1.SetPolicyRequest.$Properties): unknown =>
  parseSetPolicy(v1.SetPolicyRequest.encode({ service: 's', ...policy }).finish());
const reviewAfter = (reviewAfterMs: number): unknown => setPolicy({ route: { reviewAfterMs } });
/** Pads a message to an exact size with one unknown field. */
function padded(known: Uint8Array, bytes: number): Uint8Array {
  for (const lengthBytes of [1, 2, 3]) {
    const left = bytes - known.length - 2 - lengthBytes;
    if (varintLength(left) === lengthBytes) {
      return new WireWriter().raw(known).bytesPresent(100, new Uint8Array(left)).finish();
    }
  }
  throw new Error(`no message of ${bytes} bytes`);
}
const endpoint = (changes: Partial<typeof plainEndpoint>): Spec => ({ endpoints: [{ ...plainEndpoint, ...changes }] });

const edges: Readonly<Record<keyof typeof apiLimits, Edge | Elsewhere>> = {
  requestBytesMax: { field: 'request', at: (bytes) => parseStatus(padded(new Uint8Array(0), bytes)) },
  pageBytesMax: { test: 'test/unit/api/registry-api.test.ts' },
  specBytesMax: { field: 'instance', at: (bytes) => checkSpec(padded(specBytes(), bytes)) },

  namespaceBytesMax: spec('namespace', (bytes) => ({ namespace: a(bytes) })),
  serviceBytesMax: spec('service', (bytes) => ({ service: a(bytes) })),
  idBytesMax: spec('id', (bytes) => ({ id: a(bytes) })),
  endpointsMax: spec('endpoints', (count) => ({ endpoints: texts(count).map((name) => ({ ...plainEndpoint, name })) })),
  endpointNameBytesMax: spec('endpoints[0].name', (bytes) => endpoint({ name: a(bytes) })),
  protocolBytesMax: spec('endpoints[0].protocol', (bytes) => endpoint({ protocol: a(bytes) })),
  hostNameBytesMax: spec('endpoints[0].address', (bytes) =>
    endpoint({ address: [a(63), a(63), a(63), a(bytes - 192)].join('.') }),
  ),
  hostLabelBytesMax: spec('endpoints[0].address', (bytes) => endpoint({ address: a(bytes) })),
  portMax: spec('endpoints[0].port', (port) => endpoint({ port })),
  versionBytesMax: spec('version', (bytes) => ({ version: a(bytes) })),
  weightMax: spec('weight', (weight) => ({ weight })),
  tagsMax: spec('tags', (count) => ({ tags: texts(count) })),
  tagBytesMax: spec('tags[0]', (bytes) => ({ tags: [a(bytes)] })),
  metadataPairsMax: spec('metadata', (count) => ({
    metadata: Object.fromEntries(texts(count).map((key) => [key, ''])),
  })),
  metadataKeyBytesMax: spec('metadata[0].key', (bytes) => ({ metadata: { [a(bytes)]: '' } })),
  metadataBytesMax: spec('metadata', (bytes) => ({ metadata: { k: a(bytes - 1) } })),
  localityBytesMax: spec('locality.zone', (bytes) => ({ locality: { zone: a(bytes) } })),

  moreChecksMax: spec('more_checks', (count) => ({
    check: { kind: 1 },
    moreChecks: texts(count).map(() => ({ kind: 1 })),
  })),
  checkMethodBytesMax: check('method', (bytes) => ({ kind: 2, method: a(bytes) })),
  checkHeadersMax: check('headers', (count) => ({ kind: 2, headers: texts(count).map((name) => ({ name })) })),
  checkHeaderNameBytesMax: check('headers[0].name', (bytes) => ({ kind: 2, headers: [{ name: a(bytes) }] })),
  checkHeaderValueBytesMax: check('headers[0].value', (bytes) => ({
    kind: 2,
    headers: [{ name: 'a', value: a(bytes) }],
  })),
  checkHeadersBytesMax: check('headers', (bytes) => ({
    kind: 2,
    headers: [2_000, 2_000, bytes - 4_003].map((length) => ({ name: 'a', value: a(length) })),
  })),
  checkBodyBytesMax: check('body', (bytes) => ({ kind: 2, body: a(bytes) })),
  checkPathBytesMax: check('path', (bytes) => ({ kind: 2, path: `/${a(bytes - 1)}` })),
  checkGrpcServiceBytesMax: check('grpc_service', (bytes) => ({ kind: 3, grpcService: a(bytes) })),
  checkIntervalMsMin: { ...check('interval_ms', (intervalMs) => ({ kind: 1, intervalMs })), least: true },
  checkIntervalMsMax: check('interval_ms', (intervalMs) => ({ kind: 1, intervalMs })),
  checkIntervalMsDefault: check('timeout_ms', (timeoutMs) => ({ kind: 1, timeoutMs })),
  checkTimeoutMsMin: { ...check('timeout_ms', (timeoutMs) => ({ kind: 1, timeoutMs })), least: true },
  checkTimeoutMsMax: check('timeout_ms', (timeoutMs) => ({ kind: 1, timeoutMs, intervalMs: 3_600_000 })),
  checkRemoveAfterMsMin: { ...check('remove_after_ms', (removeAfterMs) => ({ kind: 1, removeAfterMs })), least: true },
  checkRemoveAfterMsMax: check('remove_after_ms', (removeAfterMs) => ({ kind: 1, removeAfterMs })),
  checkCountMax: check('rise', (rise) => ({ kind: 1, rise })),
  consulBytesMax: spec('consul', (bytes) => ({ consul: a(bytes) })),

  ttlMsMin: { field: 'ttl_ms', least: true, at: (ttlMs) => parseRegister(registerBytes({}, { ttlMs })) },
  ttlMsMax: { field: 'open.ttl_ms', at: (ttlMs) => session({ open: { ttlMs } }) },
  requestIdBytesMax: { field: 'request_id', at: (bytes) => batch({ persistent: true, requestId: a(bytes) }) },
  reasonBytesMax: {
    field: 'reason',
    at: (bytes) => parseRevokeLease(v1.RevokeLeaseRequest.encode({ leaseId: 1, reason: a(bytes) }).finish()),
  },
  leaseIdsMax: {
    field: 'lease_ids',
    at: (count) => parseKeepAlive(v1.KeepAliveRequest.encode({ leaseIds: texts(count).map((_, i) => i + 1) }).finish()),
  },
  listPageSizeMax: {
    field: 'page_size',
    at: (pageSize) => parseListServices(v1.ListServicesRequest.encode({ pageSize }).finish()),
  },
  pageTokenBytesMax: {
    field: 'page_token',
    at: (bytes) => parseDiscover(v1.DiscoverRequest.encode({ service: 's', pageToken: a(bytes) }).finish()),
  },
  progressIntervalMsMin: {
    field: 'create.progress_interval_ms',
    least: true,
    at: (progressIntervalMs) => watchWith({ progressIntervalMs }),
  },
  memberIdBytesMax: {
    field: 'member_id',
    at: (bytes) => parseRemoveMember(v1.RemoveMemberRequest.encode({ memberId: a(bytes) }).finish()),
  },
  memberAddressBytesMax: {
    field: 'peer_address',
    // The longest host name, with enough port digits to reach the size.
    at: (bytes) => {
      const peerAddress = `${[a(63), a(63), a(63), a(61)].join('.')}:${'7401'.slice(0, bytes - 254)}`;
      return parseAddMember(v1.AddMemberRequest.encode({ peerAddress }).finish());
    },
  },
  configValueBytesMax: {
    field: 'value',
    at: (bytes) => parsePutConfig(v1.PutConfigRequest.encode({ key: 'k', value: new Uint8Array(bytes) }).finish()),
  },
  configKeysMax: { test: 'test/unit/api/config-limits.test.ts' },
  configWatchesMax: { test: 'test/unit/api/config-limits.test.ts' },
  configWatchPartBytesMax: { test: 'test/unit/api/config-watch.test.ts' },
  configWatchAgeMsMax: { test: 'test/unit/api/config-watch.test.ts' },
  batchItemsMax: { field: 'items', at: (count) => batch({ persistent: true, items: items(count) }) },
  sessionOperationsMax: { field: 'write.operations', at: (count) => write({ operations: operations(count) }) },

  filterTagsMax: filter('tags', (count) => ({ tags: texts(count) })),
  filterMetadataMax: filter('metadata', (count) => ({ metadata: texts(count).map((key) => ({ key, operator: 3 })) })),
  filterValuesMax: filter('metadata[0].values', (count) => ({
    metadata: [{ key: 'k', operator: 2, values: texts(count) }],
  })),
  filterZonesMax: filter('zones', (count) => ({ zones: texts(count) })),
  filterRegionsMax: filter('regions', (count) => ({ regions: texts(count) })),
  filterStatusesMax: filter('statuses', (count) => ({ statuses: Array.from({ length: count }, () => 2) })),
  filterIdsMax: filter('ids', (count) => ({ ids: texts(count) })),
  filterEndpointsMax: filter('ports', (count) => ({ ports: Array.from({ length: count }, () => 80) })),
  filterExceptionsMax: filter('except', (count) => ({ except: texts(count).map((tag) => ({ tags: [tag] })) })),
  versionRangeBytesMax: filter('version_range', (bytes) => ({ versionRange: '1'.padEnd(bytes, ' ') })),
  filterBytesMax: {
    field: 'filter',
    at: (bytes) => {
      // Two values of 8,000 bytes, and one that fills up the rest.
      const values = [a(8_000), a(8_000), a(bytes - 16_017)];
      return discoverWith({ metadata: [{ key: 'k', operator: 2, values }] });
    },
  },
  callerBytesMax: {
    field: 'caller',
    at: (bytes) => parseResolve(v1.ResolveRequest.encode({ service: 's', caller: a(bytes) }).finish()),
  },
  resolvedMax: {
    field: 'limit',
    at: (limit) => parseResolve(v1.ResolveRequest.encode({ service: 's', limit }).finish()),
  },
  drainTtlMsMin: { field: 'ttl_ms', least: true, at: drainFor },
  drainTtlMsMax: { field: 'ttl_ms', at: drainFor },
  drainsMax: { test: 'test/unit/api/drains.test.ts' },
  policiesMax: { test: 'test/unit/api/policies.test.ts' },
  policyHistoryMax: { test: 'test/unit/api/policies.test.ts' },
  routeReviewMsDefault: { test: 'test/unit/api/policies.test.ts' },
  routeReviewMsMin: { field: 'route.review_after_ms', least: true, at: reviewAfter },
  routeReviewMsMax: { field: 'route.review_after_ms', at: reviewAfter },
  warmUpMsMin: { field: 'warm_up.duration_ms', least: true, at: (durationMs) => setPolicy({ warmUp: { durationMs } }) },
  warmUpMsMax: { field: 'warm_up.duration_ms', at: (durationMs) => setPolicy({ warmUp: { durationMs } }) },
  tlsNameBytesMax: { field: 'tls.trust', at: (bytes) => setPolicy({ tls: { trust: a(bytes) } }) },
  fallbackAtLeastMax: { field: 'fallback.at_least', at: (atLeast) => setPolicy({ fallback: { atLeast } }) },
  remotesMax: { test: 'test/e2e/remote/clusters.test.ts' },
  remoteCaBytesMax: { test: 'test/e2e/remote/clusters.test.ts' },
  remoteSetsMax: { test: 'test/e2e/remote/clusters.test.ts' },
  remoteListedMax: { test: 'test/e2e/remote/clusters.test.ts' },
  watchersPerMemberMax: { test: 'test/integration/api/list-watchers.test.ts' },
  mapDigestsPerReportMax: {
    field: 'digests',
    at: (length) => {
      const digests = Array.from({ length }, (_, i) => ({ service: `s${i}` }));
      return parseReportCalls(v1.ReportCallsRequest.encode({ intervalMs: 1, digests }).finish());
    },
  },
  mapInstancesPerReportMax: {
    field: 'instances',
    at: (length) => {
      const instances = Array.from({ length }, (_, i) => ({ id: `i${i}`, calls: 1 }));
      const digests = [{ service: 'web', calls: length }];
      return parseReportCalls(v1.ReportCallsRequest.encode({ intervalMs: 1, digests, instances }).finish());
    },
  },
  mapArrowsMax: { test: 'test/integration/api/call-map.test.ts' },
  mapDigestsMax: { test: 'test/integration/api/call-map.test.ts' },
  mapRenewersMax: { test: 'test/integration/api/call-map.test.ts' },
  mapReportMsMin: { test: 'test/integration/api/call-map.test.ts' },
  mapReportsPerSecond: { test: 'test/integration/api/call-map.test.ts' },
  decodedInstancesMax: { test: 'test/unit/api/service-sets.test.ts' },
  decodedSetsMax: { test: 'test/unit/api/service-sets.test.ts' },
  discoverScanViewsMax: { test: 'test/unit/api/discover-page.test.ts' },

  callsInFlightMax: { test: 'test/unit/api/registry-api.test.ts' },
  callsPerIdentityMax: { test: 'test/unit/api/admission.test.ts' },
  overloadedRetryAfterMs: { test: 'test/unit/api/registry-api.test.ts' },
  sessionStreamsMax: { test: 'test/unit/api/session-limits.test.ts' },
  sessionStateAgeMsMax: { test: 'test/unit/api/session-stream.test.ts' },
  sessionWritesQueuedMax: { test: 'test/unit/api/session-hub.test.ts' },
  sessionPingsQueuedMax: { test: 'test/unit/api/session-hub.test.ts' },
  sessionWritesInFlightMax: { test: 'test/unit/api/session-limits.test.ts' },
  sessionBytesQueuedMax: { test: 'test/unit/api/session-limits.test.ts' },
  sessionRenewalsMax: { test: 'test/unit/api/session-limits.test.ts' },
};

describe('every API limit has a boundary test', () => {
  it.each(Object.entries(edges))('%s', (name, edge) => {
    if ('test' in edge) {
      expect([edge.test, readText(edge.test).includes(name)]).toEqual([edge.test, true]);
      return;
    }
    const bound = apiLimits[name as keyof typeof apiLimits];
    const beyond = edge.least === true ? bound - 1 : bound + 1;
    expect(fieldOf(() => edge.at(bound))).toBe('');
    expect(fieldOf(() => edge.at(beyond))).toBe(edge.field);
  });

  it('and every parser rejects a request that is too large', () => {
    const parsers = [parseRegister, parseUpdate, parseDeregister, parseGrantLease, parseRevokeLease, parseKeepAlive];
    for (const parse of [...parsers, parseBatchRegister, parseSession, parseDiscover, parseListServices, parseWatch]) {
      expect(fieldOf(() => parse(padded(new Uint8Array(0), apiLimits.requestBytesMax + 1)))).toBe('request');
    }
  });
});

describe('a request of 1 MiB', () => {
  const bytesMax = apiLimits.requestBytesMax;
  const tiny = (tag: number, count: number): Uint8Array => Buffer.alloc(count * 2, Buffer.from([tag, 0]));
  /** `outer` is the tag of a message that holds this many bytes of `inner`. */
  const nested = (outer: number, inner: Uint8Array): Uint8Array => {
    const length = inner.length;
    const head = [outer, (length & 0x7f) | 0x80, ((length >> 7) & 0x7f) | 0x80, length >> 14];
    return Buffer.concat([Buffer.from(head), inner]);
  };
  const half = bytesMax / 2 - 16;
  const floods: Readonly<Record<string, readonly [field: string, parse: () => unknown]>> = {
    'empty items': ['items', () => parseBatchRegister(tiny(0x0a, bytesMax / 2))],
    'empty operations': ['write.operations', () => parseSession(nested(0x12, tiny(0x12, half)))],
    'empty tags of a filter': ['filter.tags', () => parseDiscover(nested(0x3a, tiny(0x0a, half)))],
    'empty conditions': ['filter.metadata', () => parseDiscover(nested(0x3a, tiny(0x12, half)))],
    'empty values': ['filter.metadata[0].values', () => parseDiscover(nested(0x3a, nested(0x12, tiny(0x1a, half))))],
    statuses: ['filter.statuses', () => parseDiscover(nested(0x3a, tiny(0x30, half)))],
    'packed statuses': ['filter.statuses', () => parseDiscover(nested(0x3a, nested(0x32, Buffer.alloc(half))))],
    'unknown fields of a filter': [
      'filter',
      () => parseDiscover(Buffer.concat([Buffer.from([0x12, 1, 0x61]), nested(0x3a, tiny(0x78, half))])),
    ],
  };
  it.each(Object.entries(floods))('of %s is rejected with a field error', (_name, [field, parse]) => {
    expect(fieldOf(parse)).toBe(field);
  });

  it('is accepted if it is a valid full batch', () => {
    const text = { k: a(700) };
    const full = items(1_000).map(({ instance }) => ({ instance: { ...instance, metadata: text } }));
    const bytes = batchBytes({ items: full });
    expect(bytes.length).toBeGreaterThan(bytesMax * 0.7);
    expect(parseBatchRegister(bytes).items.length).toBe(1_000);
  });
});
