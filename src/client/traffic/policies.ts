import { failOpenModes } from '../../domain/routing/callable-set.ts';
import { rollcall } from '../../gen/rollcall.js';
import { checkArguments } from '../arguments.ts';
import { fieldsOf, type SendOrder } from '../calls/answers.ts';
import { ClientError } from '../client-error.ts';
import { defaultNamespace, fromHeader, toConsistency } from '../convert.ts';
import { checkWithin, withWholeNumbers } from '../input-checks.ts';
import type * as types from './policy-types.ts';

// The calls of rollcall.v1.Traffic about policies.

const v1 = rollcall.v1;

export async function setPolicy(
  send: SendOrder,
  service: string,
  options: types.SetPolicyOptions,
): Promise<types.PolicySet> {
  checkArguments.name('service', service);
  checkArguments.setPolicy('', options);
  const { namespace = defaultNamespace, reason = '', signal } = options;
  const request = { namespace, service, reason, ...toPolicy(options) };
  const { existed, header } = await send('setPolicy', request, { write: true, signal });
  return { header: fromHeader(header), existed };
}

function toPolicy({
  failOpen,
  fallback,
  route,
  tls,
}: types.SetPolicyOptions): Pick<rollcall.v1.SetPolicyRequest.$Properties, 'failOpen' | 'fallback' | 'route' | 'tls'> {
  if ([route, tls, fallback, failOpen].filter((given) => given !== undefined).length !== 1) {
    throw ClientError.invalidField('options', 'must have exactly one of route, tls, fallback and failOpen');
  }
  if (failOpen !== undefined)
    return { failOpen: { mode: failOpen === null ? 0 : failOpenModes.indexOf(failOpen) + 1 } };
  if (fallback !== undefined) {
    const { atLeast = 1, clusters = [] } = fallback ?? {};
    checkWithin('fallback.atLeast', atLeast, 1, 2 ** 32 - 1);
    return { fallback: { clusters: [...clusters], atLeast } };
  }
  if (tls !== undefined) {
    const { certificate = '', names = [], trust = '' } = tls ?? {};
    return { tls: { trust, certificate, names: [...names] } };
  }
  const { reviewAfterMs = 0, shares = [] } = route ?? {};
  // The encoder would truncate 0.5 to 0.
  for (const [i, { percent }] of shares.entries()) checkWithin(`route.shares[${i}].percent`, percent, 0, 100);
  return { route: withWholeNumbers({ shares: [...shares], reviewAfterMs }) };
}

export async function listPolicies(send: SendOrder, options: types.ListPoliciesOptions): Promise<types.PoliciesListed> {
  checkArguments.listPolicies('', options);
  const { consistency, history = false, minRevision = 0, namespace = defaultNamespace, service = '', signal } = options;
  const request = { namespace, service, history, consistency: toConsistency(consistency), minRevision };
  const { header, policies } = await send('listPolicies', withWholeNumbers(request), { write: false, signal });
  return { header: fromHeader(header), policies: policies.map(fromPolicy) };
}

function fromPolicy(message: rollcall.v1.TrafficPolicy.$Properties): types.TrafficPolicy {
  const { identity, namespace, reason, revision, route, service, timeMs, tls } = fieldsOf(v1.TrafficPolicy, message);
  const shares = (route?.shares ?? []).map((share) => fieldsOf(v1.VersionShare, share));
  return {
    namespace,
    service,
    ...(route && { route: { shares, reviewAfterMs: route.reviewAfterMs ?? 0 } }),
    ...(tls && { tls: { trust: tls.trust ?? '', certificate: tls.certificate ?? '', names: tls.names ?? [] } }),
    ...(message.fallback && { fallback: fieldsOf(v1.Fallback, message.fallback) }),
    ...(message.failOpen && { failOpen: failOpenModes[(message.failOpen.mode ?? 0) - 1] ?? null }),
    identity,
    reason,
    timeMs,
    revision,
  };
}
