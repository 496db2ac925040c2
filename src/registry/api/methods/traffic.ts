import { assert } from '../../../base/assert.ts';
import { WireWriter } from '../../../base/encoding/wire-writer.ts';
import {
  type ExplainResponse,
  type ListRemotesResponse,
  type ResolveResponse,
  type Route,
  type TrafficPolicy,
  writeResolvedEndpoint,
} from '../../../gen/responses.ts';
import { encodeDrain } from '../../../core/state-machine/codecs/condition-codec.ts';
import type { PolicyRecord, RoutePolicy } from '../../../core/state-machine/tables/policy-table.ts';
import { guardStates } from '../../../domain/routing/guarded-route.ts';
import { parseListDrains, parseListHosts, parseSearchInstances } from '../inventory/parse-inventory.ts';
import { parseGetCallStats, parseGetMap, parseReportCalls } from '../map/parse-map.ts';
import {
  parseGetRollout,
  parseListPolicies,
  parseListRemotes,
  parseSetPolicy,
  parseSetRemote,
} from '../traffic/parse-policies.ts';
import {
  parseDrain,
  parseExplain,
  parseListWatchers,
  parseReportHealth,
  parseResolve,
  parseUndrain,
} from '../traffic/parse-traffic.ts';
import type { ExplainResult, ListRemotesResult, ResolveResult } from '../traffic/traffic-types.ts';
import type { RoutedEndpoint } from '../../routing/candidate.ts';
import { guardedWriteErrors, readErrors, writeErrors } from './errors.ts';
import type { Methods } from './method.ts';

const partialWriteNote =
  'After an error, some instances may be marked and others not. Repeating the call completes it.';
const silentMembersNote = 'A member that does not respond causes no error: it is listed in `silent_members`.';

export const trafficMethods: Methods<'Traffic'> = {
  Resolve: {
    permission: { on: 'each', verb: 'read' },
    errors: [...readErrors, 'REMOTE_UNAVAILABLE'],
    example: { service: 'web' },
    handle: async ({ traffic }, request, caller) => toResolved(await traffic.resolve(parseResolve(request), caller)),
  },
  Follow: {
    permission: { on: 'each', verb: 'read' },
    errors: [...readErrors, 'REMOTE_UNAVAILABLE'],
    errorNote:
      'An error of one follow ends only that follow, with `error_status`. The whole stream ends with an error if a ' +
      'message has no follow id, a permission is revoked, the member stops, or the client does not read.',
    example: { followId: 1, open: { query: { service: 'web' } } },
  },
  Explain: {
    permission: { on: 'each', verb: 'read' },
    errors: readErrors,
    example: { service: 'web' },
    handle: async ({ traffic }, request, caller) => toExplanation(await traffic.explain(parseExplain(request), caller)),
  },
  Drain: {
    permission: { on: 'each', verb: 'operate' },
    errors: ['UNKNOWN_INSTANCE', 'RIGHTS_CHANGED', 'MEMBER_BEHIND', ...writeErrors],
    errorNote: partialWriteNote,
    example: { service: 'web', selector: { id: 'gone' }, force: true },
    handle: ({ traffic }, request, caller) => traffic.drain(parseDrain(request), caller),
  },
  Undrain: {
    permission: { on: 'each', verb: 'operate' },
    errors: guardedWriteErrors,
    errorNote: partialWriteNote,
    example: { service: 'web', selector: { id: 'gone' } },
    handle: ({ traffic }, request, caller) => traffic.undrain(parseUndrain(request), caller),
  },
  SetPolicy: {
    permission: { on: 'each', verb: 'operate' },
    errors: ['CALLS_AT_RISK', 'CHANGED_MEANWHILE', ...guardedWriteErrors],
    errorNote: partialWriteNote,
    example: { service: 'web', route: {} },
    handle: ({ traffic }, request, caller) => traffic.setPolicy(parseSetPolicy(request), caller),
  },
  ListPolicies: {
    // Without a service, the response is limited to what the caller may read.
    permission: { on: 'each', verb: 'read' },
    errors: readErrors,
    example: { service: 'web' },
    handle: async ({ traffic }, request, caller) => {
      const { header, policies } = await traffic.listPolicies(parseListPolicies(request), caller);
      return { header, policies: policies.map(toPolicy) };
    },
  },
  GetRollout: {
    permission: { on: 'each', verb: 'read' },
    errors: ['NO_LEADER'],
    example: { service: 'web' },
    handle: async ({ traffic }, request, caller) => {
      const { header, policy, progress } = await traffic.getRollout(parseGetRollout(request), caller);
      return { header, policy: policy && toPolicy(policy), progress };
    },
  },
  SetRemote: {
    // A remote determines where members send their tokens.
    permission: { on: 'all', verb: 'admin' },
    errors: guardedWriteErrors,
    example: { name: 'gone' },
    handle: ({ traffic }, request, caller) => traffic.setRemote(parseSetRemote(request), caller),
  },
  ListRemotes: {
    permission: { on: 'some', verb: 'read' },
    errors: [],
    example: {},
    handle: async ({ traffic }, request, caller) =>
      toRemotes(await traffic.listRemotes(parseListRemotes(request), caller)),
  },
  ListWatchers: {
    permission: { on: 'each', verb: 'read' },
    errors: ['NO_LEADER'],
    errorNote: silentMembersNote,
    example: { service: 'web' },
    handle: ({ traffic }, request, caller) => traffic.listWatchers(parseListWatchers(request), caller),
  },
  ReportHealth: {
    permission: { on: 'each', verb: 'register' },
    errors: ['UNKNOWN_INSTANCE', 'SUPERSEDED', 'NO_LEADER'],
    example: { key: { service: 'web', id: 'gone' } },
    handle: async ({ traffic }, request, caller) => ({
      ttlMs: await traffic.reportHealth(parseReportHealth(request), caller),
    }),
  },
  ReportCalls: {
    // Digests of services that the caller may not read are ignored.
    permission: { on: 'some', verb: 'read' },
    errors: [],
    example: { intervalMs: 1_000 },
    handle: async ({ traffic }, request, caller) => ({
      nextMs: await traffic.reportCalls(parseReportCalls(request), caller),
    }),
  },
  GetMap: {
    // Without a service, the response is limited to what the caller may read.
    permission: { on: 'each', verb: 'read' },
    errors: [],
    errorNote: silentMembersNote,
    example: { service: 'web' },
    handle: ({ traffic }, request, caller) => traffic.getMap(parseGetMap(request), caller),
  },
  GetCallStats: {
    // Without a service, the response is limited to what the caller may read.
    permission: { on: 'each', verb: 'read' },
    errors: [],
    errorNote: silentMembersNote,
    example: { service: 'web' },
    handle: ({ traffic }, request, caller) => traffic.getCallStats(parseGetCallStats(request), caller),
  },
  ListHosts: {
    permission: { on: 'some', verb: 'read' },
    errors: ['NO_LEADER'],
    example: {},
    handle: ({ traffic }, request, caller) => traffic.inventory.listHosts(parseListHosts(request), caller),
  },
  SearchInstances: {
    permission: { on: 'some', verb: 'read' },
    errors: ['NO_LEADER'],
    example: { text: 'web' },
    handle: ({ traffic }, request, caller) => traffic.inventory.searchInstances(parseSearchInstances(request), caller),
  },
  ListDrains: {
    permission: { on: 'some', verb: 'read' },
    errors: ['NO_LEADER'],
    example: {},
    handle: ({ traffic }, request, caller) => traffic.inventory.listDrains(parseListDrains(request), caller),
  },
};

function toResolved({
  header,
  endpoints,
  degraded,
  known,
  registered,
  callable,
  place,
}: ResolveResult): ResolveResponse {
  return {
    header,
    endpoints: endpoints.map(encodeEndpoint),
    degraded,
    known,
    registered,
    callable,
    cluster: place?.cluster ?? '',
    gateway: place?.gateway ?? '',
    stale: place?.isStale ?? false,
  };
}

/** The use case returns the same objects until an instance changes, so most of a large response is only copied. */
const encodedEndpoints = new WeakMap<RoutedEndpoint, Uint8Array>();
const writer = new WireWriter();

function encodeEndpoint(endpoint: RoutedEndpoint): Uint8Array {
  const cached = encodedEndpoints.get(endpoint);
  if (cached !== undefined) return cached;
  writeResolvedEndpoint(writer.reset(), endpoint);
  const encoded = writer.finish();
  encodedEndpoints.set(endpoint, encoded);
  return encoded;
}

function toExplanation({ instances, drains, expiry, fallback, ...rest }: ExplainResult): ExplainResponse {
  return {
    ...rest,
    instances: instances.map(({ checks, view, ...report }) => ({
      ...report,
      checks: checks.map((check) => ({ httpStatus: 0, ...check })),
      instance: view,
    })),
    drains: drains.map(encodeDrain),
    expiry,
    fallback,
  };
}

function toPolicy({ policy, ...record }: PolicyRecord): TrafficPolicy {
  assert(policy.kind !== 'remote', 'a remote cluster is listed as a service policy');
  return {
    ...record,
    route: policy.kind === 'route' ? toRoute(policy) : undefined,
    tls: policy.kind === 'tls' ? policy : undefined,
    fallback: policy.kind === 'fallback' ? policy : undefined,
    failOpen: policy.kind === 'fail-open' ? policy : undefined,
    warmUp: policy.kind === 'warm-up' ? policy : undefined,
    zones: policy.kind === 'zones' ? policy : undefined,
  };
}

function toRoute({ guard, reviewAfterMs, shares }: RoutePolicy): Route {
  const numbered = guard && { ...guard, state: guardStates.indexOf(guard.state) + 1 };
  return { shares, reviewAfterMs, guard: numbered, ifRevision: undefined };
}

function toRemotes(result: ListRemotesResult): ListRemotesResponse {
  const remotes = result.remotes.map((remote) => ({
    ...remote,
    services: remote.services.map(({ namespace, service }) => `${namespace}/${service}`),
  }));
  return { ...result, remotes };
}
