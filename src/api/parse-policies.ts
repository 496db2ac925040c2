import { invalidField } from '../base/errors.ts';
import type { Policy, RoutePolicy, TlsPolicy } from '../state-machine/policy-table.ts';
import { apiBounds } from './bounds.ts';
import { checkBytesMax, checkedNamespace, checkOneOf, checkRange, checkReason, checkService } from './field-checks.ts';
import type { Decoded } from './message-table.ts';
import { consistencyOf } from './parse-reads.ts';
import { tables } from './request-tables.ts';
import { decodeRequest } from './strict-decoder.ts';
import type { ListPoliciesRequest, SetPolicyRequest } from './traffic-types.ts';

// Requests about policies, from the bytes of the call. Each function throws RollcallError INVALID_FIELD or
// MALFORMED_MESSAGE and nothing else, whatever the bytes are.

type Given = Decoded<typeof tables.SetPolicyRequest>['values'];

export function parseSetPolicy(bytes: Uint8Array): SetPolicyRequest {
  const { values } = decodeRequest(tables.SetPolicyRequest, bytes);
  const { reason, service } = values;
  const namespace = checkedNamespace('namespace', values.namespace);
  checkService('service', service);
  checkReason('reason', reason);
  return { namespace, service, policy: policyIn(values), reason };
}

export function parseListPolicies(bytes: Uint8Array): ListPoliciesRequest {
  const { values } = decodeRequest(tables.ListPoliciesRequest, bytes);
  const { history, service } = values;
  const namespace = checkedNamespace('namespace', values.namespace);
  if (history || service !== '') checkService('service', service);
  const freshness = { consistency: consistencyOf(values.consistency), minRevision: values.min_revision };
  return { namespace, service, history, ...freshness };
}

function policyIn({ route, tls }: Given): Policy {
  checkOneOf('policy', { route, tls });
  const [kind, given] = route === undefined ? ['tls', tls] : ['route', route];
  // Without these fields, the policy would do something else than was ordered.
  if ((given?.unknownFields ?? 0) > 0) throw invalidField(kind, 'has fields that this member does not know');
  return tls === undefined ? routeOf(route) : tlsOf(tls);
}

function routeOf(route: Given['route']): RoutePolicy {
  const shares = (route?.values.shares ?? []).map(({ values: { percent, version } }) => ({ version, percent }));
  for (const [i, { percent, version }] of shares.entries()) {
    const field = `route.shares[${i}]`;
    if (version === '') throw invalidField(`${field}.version`, 'is required');
    checkBytesMax(`${field}.version`, version, apiBounds.versionBytesMax);
    checkRange(`${field}.percent`, percent, 0, 100);
    if (shares.findIndex((other) => other.version === version) < i) {
      throw invalidField(`${field}.version`, 'is named twice; give each version one percentage');
    }
  }
  const sum = shares.reduce((all, { percent }) => all + percent, 0);
  if (sum > 100) throw invalidField('route.shares', `add up to ${sum} percent; lower them to 100 at most`);
  const reviewAfterMs = route?.values.review_after_ms || apiBounds.routeReviewMsDefault;
  checkRange('route.review_after_ms', reviewAfterMs, apiBounds.routeReviewMsMin, apiBounds.routeReviewMsMax);
  return { kind: 'route', shares, reviewAfterMs: shares.length === 0 ? 0 : reviewAfterMs };
}

function tlsOf({ values: { certificate, names, trust } }: NonNullable<Given['tls']>): TlsPolicy {
  if (trust === '' && (certificate !== '' || names.length > 0)) {
    throw invalidField('tls.trust', 'is required: name the secret with the authority of the service');
  }
  if (trust !== '') checkTlsName('tls.trust', trust);
  if (certificate !== '') checkTlsName('tls.certificate', certificate);
  for (const [i, name] of names.entries()) checkTlsName(`tls.names[${i}]`, name);
  return { kind: 'tls', trust, certificate, names };
}

function checkTlsName(field: string, name: string): void {
  checkBytesMax(field, name, apiBounds.tlsNameBytesMax);
  if (!/^[!-~]+$/.test(name)) throw invalidField(field, 'must be a name of printable ASCII characters except space');
}
