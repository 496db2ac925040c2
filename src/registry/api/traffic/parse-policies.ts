import { X509Certificate } from 'node:crypto';
import { invalidField } from '../../../domain/errors.ts';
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
  return { namespace, service, policy: policyIn(values), reason };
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

function policyIn({ fail_open: failOpen, fallback, route, tls }: Given): Policy {
  const kinds = { route, tls, fallback, fail_open: failOpen };
  checkOneOf('policy', kinds);
  for (const [kind, given] of Object.entries(kinds)) {
    // Ignoring unknown fields would change the meaning of the policy.
    if ((given?.unknownFields ?? 0) > 0) throw invalidField(kind, 'has fields that this member does not know');
  }
  if (failOpen !== undefined) return { kind: 'fail-open', mode: failOpen.values.mode };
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
  const reviewAfterMs = route?.values.review_after_ms || apiLimits.routeReviewMsDefault;
  checkRange('route.review_after_ms', reviewAfterMs, apiLimits.routeReviewMsMin, apiLimits.routeReviewMsMax);
  return { kind: 'route', shares, reviewAfterMs: shares.length === 0 ? 0 : reviewAfterMs };
}

function tlsOf({ values: { certificate, names, trust } }: NonNullable<Given['tls']>): TlsPolicy {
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
