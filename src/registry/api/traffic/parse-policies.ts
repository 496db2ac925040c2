import { X509Certificate } from 'node:crypto';
import { invalidField, tooNewField } from '../../../domain/errors.ts';
import { pemParts } from '../../../base/text/pem.ts';
import {
  allServices,
  type FallbackPolicy,
  type Policy,
  type RoutePolicy,
  type TlsPolicy,
} from '../../../core/state-machine/tables/policy-table.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import {
  checkBytesMax,
  checkClusterName,
  checkedNamespace,
  checkHostPort,
  checkOneOf,
  checkRange,
  checkReason,
  checkService,
} from '../../../domain/limits/field-checks.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import { areSteps, guardLimits, percentOf } from '../../../domain/routing/guarded-route.ts';
import { checkIdentity } from '../access/parse-access.ts';
import type { GuardRequest } from '../../rollout/start-guard.ts';
import type { Decoded } from '../decoding/message-table.ts';
import { consistencyOf } from '../registry/parse-reads.ts';
import { tables } from '../decoding/request-tables.ts';
import { decodeRequest } from '../decoding/strict-decoder.ts';
import type { ListPoliciesRequest, SetPolicyRequest } from './traffic-types.ts';

// Parses policy requests. For any input, these throw only INVALID_FIELD or MALFORMED_MESSAGE.

type Given = Decoded<typeof tables.SetPolicyRequest>['values'];

export function parseSetPolicy(bytes: Uint8Array): SetPolicyRequest {
  const { values } = decodeRequest(tables.SetPolicyRequest, bytes);
  const { reason, service } = values;
  const namespace = checkedNamespace('namespace', values.namespace);
  if (service !== allServices || (values.fallback ?? values.fail_open) === undefined) checkService('service', service);
  checkReason('reason', reason);
  const policy = policyIn(values);
  const { guard, if_revision: ifRevision } = values.route?.values ?? {};
  const isGuarded = guard !== undefined && policy.kind === 'route';
  return { namespace, service, policy, reason, ifRevision, guard: isGuarded ? guardOf(guard, policy) : undefined };
}

export function parseGetRollout(bytes: Uint8Array): ServiceName {
  const { namespace, service } = decodeRequest(tables.GetRolloutRequest, bytes).values;
  checkService('service', service);
  return { namespace: checkedNamespace('namespace', namespace), service };
}

export function parseSetRemote(bytes: Uint8Array): SetPolicyRequest {
  const { ca, gateway, name, reason, servers } = decodeRequest(tables.SetRemoteRequest, bytes).values;
  checkClusterName('name', name);
  checkReason('reason', reason);
  for (const [i, server] of servers.entries()) checkHostPort(`servers[${i}]`, server);
  if (gateway !== '') checkHostPort('gateway', gateway);
  if (servers.length === 0 && ca + gateway !== '') throw invalidField('servers', 'is required');
  return { namespace: '', service: name, policy: { kind: 'remote', servers, ca: checkedCa(ca), gateway }, reason };
}

export function parseListRemotes(bytes: Uint8Array): void {
  decodeRequest(tables.ListRemotesRequest, bytes);
}

/** Only the certificates: a key that was given by mistake must not get into the log. */
function checkedCa(ca: string): string {
  checkBytesMax('ca', ca, apiLimits.remoteCaBytesMax);
  try {
    const certificates = pemParts(ca).map((part) => new X509Certificate(part));
    // The parser accepts dates that do not exist.
    const dates = certificates.flatMap(({ validFrom, validTo }) => [Date.parse(validFrom), Date.parse(validTo)]);
    if (ca === '' || (certificates.length > 0 && !dates.includes(Number.NaN))) return certificates.join('');
  } catch {
    // Fall through to the error below.
  }
  throw invalidField(
    'ca',
    'must be certificates as PEM with valid dates, and nothing else; give the ca.crt of that cluster',
  );
}

export function parseListPolicies(bytes: Uint8Array): ListPoliciesRequest {
  const { values } = decodeRequest(tables.ListPoliciesRequest, bytes);
  const { history, service } = values;
  const namespace = checkedNamespace('namespace', values.namespace);
  if (service !== allServices && (history || service !== '')) checkService('service', service);
  const freshness = { consistency: consistencyOf(values.consistency), minRevision: values.min_revision };
  return { namespace, service, history, ...freshness };
}

function policyIn({ fail_open: failOpen, fallback, route, tls, warm_up: warmUp, zones }: Given): Policy {
  const kinds = { route, tls, fallback, fail_open: failOpen, warm_up: warmUp, zones };
  checkOneOf('policy', kinds);
  for (const [kind, given] of Object.entries(kinds)) {
    // Ignoring unknown fields would change the meaning of the policy.
    if ((given?.unknownFields ?? 0) > 0) throw tooNewField(kind);
  }
  if (failOpen !== undefined) return { kind: 'fail-open', mode: failOpen.values.mode };
  if (zones !== undefined) return { kind: 'zones', mode: zones.values.mode };
  if (warmUp !== undefined) {
    const { duration_ms: durationMs } = warmUp.values;
    if (durationMs !== 0) checkRange('warm_up.duration_ms', durationMs, apiLimits.warmUpMsMin, apiLimits.warmUpMsMax);
    return { kind: 'warm-up', durationMs };
  }
  if (fallback !== undefined) return fallbackOf(fallback);
  return tls === undefined ? routeOf(route) : tlsOf(tls);
}

function fallbackOf({ values: { at_least: atLeast, clusters } }: NonNullable<Given['fallback']>): FallbackPolicy {
  for (const [i, cluster] of clusters.entries()) {
    checkClusterName(`fallback.clusters[${i}]`, cluster);
    if (clusters.indexOf(cluster) < i) throw invalidField(`fallback.clusters[${i}]`, 'is named twice; name it once');
  }
  checkRange('fallback.at_least', atLeast, 0, apiLimits.fallbackAtLeastMax);
  return { kind: 'fallback', clusters, atLeast: atLeast || 1 };
}

function routeOf(route: Given['route']): RoutePolicy {
  const shares = (route?.values.shares ?? []).map(({ values: { percent, version } }) => ({ version, percent }));
  for (const [i, { percent, version }] of shares.entries()) {
    const field = `route.shares[${i}]`;
    if (version === '') throw invalidField(`${field}.version`, 'is required');
    checkBytesMax(`${field}.version`, version, apiLimits.versionBytesMax);
    checkRange(`${field}.percent`, percent, 0, 100);
    if (shares.findIndex((other) => other.version === version) < i) {
      throw invalidField(`${field}.version`, 'is named twice; give each version one percentage');
    }
  }
  const sum = shares.reduce((all, { percent }) => all + percent, 0);
  if (sum > 100) throw invalidField('route.shares', `add up to ${sum} percent; lower them to 100 at most`);
  // The route of a promotion is meant to stay until the next rollout.
  const isPromotion = percentOf(shares, route?.values.guard?.values.version ?? '') === 100;
  const reviewAfterMs =
    route?.values.review_after_ms || (isPromotion ? apiLimits.routeReviewMsMax : apiLimits.routeReviewMsDefault);
  checkRange('route.review_after_ms', reviewAfterMs, apiLimits.routeReviewMsMin, apiLimits.routeReviewMsMax);
  return { kind: 'route', shares, reviewAfterMs: shares.length === 0 ? 0 : reviewAfterMs };
}

function guardOf(
  { unknownFields, values }: NonNullable<NonNullable<Given['route']>['values']['guard']>,
  { shares }: RoutePolicy,
): GuardRequest {
  const { reporters, steps, version } = values;
  if (unknownFields > 0) throw tooNewField('route.guard');
  if (values.state || values.former.length || values.start_time_ms || values.evidence)
    throw invalidField(
      'route.guard',
      'has state, former, start_time_ms or evidence, which members set; leave them out',
    );
  if (percentOf(shares, version) === 0)
    throw invalidField('route.guard.version', 'must be a version that the route gives a share above 0');
  for (const [i, identity] of reporters.entries()) {
    const field = `route.guard.reporters[${i}]`;
    checkIdentity(field, identity);
    if (identity.includes('*')) throw invalidField(field, 'has *, but an identity has no wildcard; name each in full');
    if (identity.startsWith('group:')) throw invalidField(field, 'is a group; name the identities of the callers');
  }
  if (steps.length > 0 && !areSteps(steps))
    throw invalidField('route.guard.steps', 'must be two or more rising percentages above 0 that end with 100');
  if (steps.length > 0 && shares.length > 1)
    throw invalidField(
      'route.shares',
      'must name only the version of a guard with steps; members add the former route',
    );
  const stepTimeMs = values.step_time_ms || guardLimits.stepTimeMsDefault;
  checkRange('route.guard.step_time_ms', stepTimeMs, guardLimits.stepTimeMsMin, guardLimits.stepTimeMsMax);
  const minCalls = values.min_calls || guardLimits.minCallsDefault;
  return { version, reporters, steps, stepTimeMs, minCalls, needsCheck: values.needs_check };
}

export function tlsOf({ values: { certificate, names, trust } }: NonNullable<Given['tls']>): TlsPolicy {
  if (trust === '' && (certificate !== '' || names.length > 0)) {
    throw invalidField('tls.trust', 'is required: name the secret with the CA certificate of the service');
  }
  if (trust !== '') checkTlsName('tls.trust', trust);
  if (certificate !== '') checkTlsName('tls.certificate', certificate);
  for (const [i, name] of names.entries()) checkTlsName(`tls.names[${i}]`, name);
  return { kind: 'tls', trust, certificate, names };
}

function checkTlsName(field: string, name: string): void {
  checkBytesMax(field, name, apiLimits.tlsNameBytesMax);
  if (!/^[!-~]+$/.test(name)) throw invalidField(field, 'must be a name of printable ASCII characters except space');
}
