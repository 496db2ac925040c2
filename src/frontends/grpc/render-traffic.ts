import type { GetMapAnswer } from '../../registry/api/traffic/map-types.ts';
import type {
  DrainAnswer,
  ExplainAnswer,
  FallbackReport,
  InstanceReport,
  ListPoliciesAnswer,
  ListRemotesAnswer,
  ListWatchersAnswer,
  ResolveAnswer,
  ResolvedEndpoint,
  UndrainAnswer,
} from '../../registry/api/traffic/traffic-types.ts';
import type { Header } from '../../registry/api/types.ts';
import { assert } from '../../base/assert.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { encodeDrain } from '../../core/state-machine/codecs/condition-codec.ts';
import type { Policy } from '../../core/state-machine/tables/policy-table.ts';
import { writeHeader } from './render-header.ts';

// Answers of rollcall.v1.Traffic as bytes; the numbers are those of the fields in proto/rollcall/v1/traffic.proto.
const writer = new WireWriter();

/** The api returns the same objects until an instance changes: most of a large answer is then only copied. */
const encodedEndpoints = new WeakMap<ResolvedEndpoint, Uint8Array>();

export function renderResolve(answer: ResolveAnswer): Uint8Array {
  const endpoints = answer.endpoints.map(encodedEndpoint);
  begin(answer.header);
  for (const endpoint of endpoints) writer.bytesPresent(2, endpoint);
  writer.bool(3, answer.degraded).bool(4, answer.known).uint(5, answer.registered).uint(6, answer.callable);
  const { place } = answer;
  if (place !== undefined) writer.string(7, place.cluster).string(8, place.gateway).bool(9, place.isStale);
  return writer.finish();
}

function encodedEndpoint(endpoint: ResolvedEndpoint): Uint8Array {
  const known = encodedEndpoints.get(endpoint);
  if (known !== undefined) return known;
  const { id, address, port, protocol, name, weight, zone, version } = endpoint;
  writer.reset();
  writer.string(1, id).string(2, address).uint(3, port).string(4, protocol).string(5, name);
  const encoded = writer
    .uint(6, weight)
    .string(7, zone)
    .string(8, version)
    .string(9, endpoint.cluster ?? '')
    .finish();
  encodedEndpoints.set(endpoint, encoded);
  return encoded;
}

export function renderExplain(answer: ExplainAnswer): Uint8Array {
  begin(answer.header);
  writer.bool(2, answer.known);
  for (const instance of answer.instances) writeReport(instance);
  writer.bool(4, answer.more).bool(5, answer.degraded);
  for (const drain of answer.drains) writer.bytesPresent(6, encodeDrain(drain));
  if (answer.fallback !== undefined) writeFallback(7, answer.fallback);
  return writer.finish();
}

function writeFallback(field: number, { atLeast, callable, namespace, places, service }: FallbackReport): void {
  writer.beginMessage(field).string(1, namespace).string(2, service).uint(3, atLeast).uint(4, callable);
  for (const { callable: there, cluster, hasGateway, percent, problem } of places) {
    writer.beginMessage(5).string(1, cluster).uint(2, percent).uint(3, there).string(4, problem);
    writer.bool(5, hasGateway).endMessage();
  }
  writer.endMessage();
}

export function renderListRemotes(answer: ListRemotesAnswer): Uint8Array {
  begin(answer.header);
  writer.string(2, answer.clusterName);
  for (const remote of answer.remotes) {
    writer.beginMessage(3).string(1, remote.name);
    for (const server of remote.servers) writer.stringPresent(2, server);
    writer.string(3, remote.gateway).string(4, remote.clusterId).string(5, remote.problem).string(6, remote.identity);
    writer.uint(7, remote.tokenExpiresMs).uint(8, remote.caExpiresMs);
    for (const { namespace, service } of remote.services) writer.stringPresent(9, `${namespace}/${service}`);
    writer.endMessage();
  }
  for (const report of answer.active) writeFallback(4, report);
  return writer.finish();
}

function writeReport({ view, callable, lease, checks }: InstanceReport): void {
  writer.beginMessage(3).bytesPresent(1, view).bool(2, callable);
  if (lease !== undefined) writer.beginMessage(3).uint(1, lease.ttlMs).uint(2, lease.ageMs).endMessage();
  for (const { member, ageMs, failure, refused } of checks) {
    writer.beginMessage(4).string(1, member).uint(2, ageMs).uint(3, failure).string(4, refused).endMessage();
  }
  writer.endMessage();
}

export function renderDrain(answer: DrainAnswer): Uint8Array {
  begin(answer.header);
  return writer.uint(2, answer.instances).finish();
}

/** SetPolicyResponse and SetRemoteResponse have the same fields. */
export function renderUndrain(answer: UndrainAnswer): Uint8Array {
  begin(answer.header);
  return writer.bool(2, answer.existed).finish();
}

export function renderListPolicies(answer: ListPoliciesAnswer): Uint8Array {
  begin(answer.header);
  for (const { identity, namespace, policy, reason, revision, service, timeMs } of answer.policies) {
    writer.beginMessage(2).string(1, namespace).string(2, service).string(3, reason);
    writePolicy(policy);
    writer.string(10, identity).uint(11, timeMs).uint(12, revision).endMessage();
  }
  return writer.finish();
}

function writePolicy(policy: Policy): void {
  if (policy.kind === 'route') {
    writer.beginMessage(4);
    for (const { percent, version } of policy.shares)
      writer.beginMessage(1).string(1, version).uint(2, percent).endMessage();
    writer.uint(2, policy.reviewAfterMs);
  } else if (policy.kind === 'fallback') {
    writer.beginMessage(6);
    for (const cluster of policy.clusters) writer.stringPresent(1, cluster);
    writer.uint(2, policy.atLeast);
  } else {
    assert(policy.kind === 'tls', 'a remote among the policies of services');
    writer.beginMessage(5).string(1, policy.trust).string(2, policy.certificate);
    for (const name of policy.names) writer.stringPresent(3, name);
  }
  writer.endMessage();
}

export function renderGetMap({ arrows, header, silentMembers, truncated }: GetMapAnswer): Uint8Array {
  begin(header);
  for (const arrow of arrows) {
    writer.beginMessage(2).string(1, arrow.caller).string(2, arrow.identity).string(3, arrow.target);
    writer.uint(4, arrow.programs).uint(5, arrow.reporting).uint(6, arrow.callsPerMinute);
    writer.uint(7, arrow.errorsPerMinute).uint(8, arrow.meanUs).uint(9, arrow.slowestUs).endMessage();
  }
  writer.bool(3, truncated);
  for (const member of silentMembers) writer.string(4, member);
  return writer.finish();
}

export function renderListWatchers(answer: ListWatchersAnswer): Uint8Array {
  begin(answer.header);
  for (const { member, identity, origin, acknowledgedRevision, obeysRoutes } of answer.watchers) {
    writer.beginMessage(2).string(1, member).string(2, identity).string(3, origin);
    writer.uint(4, acknowledgedRevision).bool(5, obeysRoutes).endMessage();
  }
  for (const member of answer.silentMembers) writer.stringPresent(3, member);
  return writer.finish();
}

export function renderReportHealth(ttlMs: number): Uint8Array {
  writer.reset();
  return writer.uint(1, ttlMs).finish();
}

function begin(header: Header): void {
  writer.reset();
  writeHeader(writer, 1, header);
}
