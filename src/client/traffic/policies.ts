import { failOpenModes } from '../../domain/routing/callable-set.ts';
import { guardStates } from '../../domain/routing/guarded-route.ts';
import { zoneModes } from '../../domain/routing/zone-loads.ts';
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
  const { endedGuard, existed, header } = await send('setPolicy', request, { write: true, signal });
  return { header: fromHeader(header), existed, ...(endedGuard && { endedGuard }) };
}

function toPolicy(options: types.SetPolicyOptions): Omit<rollcall.v1.SetPolicyRequest.$Properties, 'policy'> {
  const { failOpen, fallback, guard, ifRevision, route, tls, warmUpMs, zones } = options;
  if ([route, tls, fallback, failOpen, warmUpMs, zones].filter((given) => given !== undefined).length !== 1) {
    const kinds = 'route, tls, fallback, failOpen, warmUpMs and zones';
    throw ClientError.invalidField('options', `must have exactly one of ${kinds}`);
  }
  if (route === undefined && (guard ?? ifRevision) !== undefined)
    throw ClientError.invalidField(guard ? 'guard' : 'ifRevision', 'needs a route');
  if (warmUpMs !== undefined) return { warmUp: withWholeNumbers({ durationMs: warmUpMs ?? 0 }) };
  if (zones !== undefined) return { zones: { mode: zoneModes.indexOf(zones ?? 'prefer') } };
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
  const condition = ifRevision === undefined ? {} : { ifRevision };
  return {
    route: withWholeNumbers({ shares: [...shares], reviewAfterMs, guard: guard ? toGuard(guard) : null, ...condition }),
  };
}

function toGuard(guard: types.GuardOptions): rollcall.v1.Guard.$Shape {
  const { minCalls, reporters = [], steps = [], stepTimeMs = 0, version } = guard;
  for (const [i, step] of steps.entries()) checkWithin(`guard.steps[${i}]`, step, 1, 100);
  if (minCalls !== undefined) checkWithin('guard.minCalls', minCalls, 1, 2 ** 32 - 1);
  return withWholeNumbers({
    version,
    reporters: [...reporters],
    steps: [...steps],
    stepTimeMs,
    minCalls: minCalls ?? 0,
    needsCheck: guard.needsCheck ?? false,
  });
}

/** In the order of rollcall.v1.RolloutVerdict, from 1. */
const verdicts = ['undecided', 'passed', 'suspect', 'rejecting', 'failing'] as const;

export async function getRollout(
  send: SendOrder,
  service: string,
  options: types.RolloutOptions,
): Promise<types.Rollout> {
  checkArguments.name('service', service);
  checkArguments.rollout('', options);
  const { namespace = defaultNamespace, signal } = options;
  const { header, policy, progress } = await send('getRollout', { namespace, service }, { write: false, signal });
  return {
    header: fromHeader(header),
    ...(policy && { policy: fromPolicy(policy) }),
    ...(progress && { progress: fromProgress(progress) }),
  };
}

function fromProgress(message: rollcall.v1.RolloutProgress.$Properties): types.RolloutProgress {
  const { canary, others, revealedErrors, verdict, ...rest } = fieldsOf(v1.RolloutProgress, message);
  return {
    ...rest,
    verdict: verdicts[verdict - 1] ?? 'undecided',
    canary: fieldsOf(v1.ComparedCalls, canary),
    others: fieldsOf(v1.ComparedCalls, others),
    revealedErrorRate: revealedErrors / 1_000_000,
  };
}

function fromGuard(message: rollcall.v1.Guard.$Properties): types.Guard {
  const { former, state, ...rest } = fieldsOf(v1.Guard, message);
  const shares = former.map((share) => fieldsOf(v1.VersionShare, share));
  return { ...rest, former: shares, state: guardStates[state - 1] ?? 'watching' };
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
    ...(route?.guard && { guard: fromGuard(route.guard) }),
    ...(message.warmUp && { warmUpMs: message.warmUp.durationMs ?? 0 }),
    ...(message.zones && { zones: zoneModes[message.zones.mode ?? 0] ?? 'prefer' }),
    ...(tls && { tls: { trust: tls.trust ?? '', certificate: tls.certificate ?? '', names: tls.names ?? [] } }),
    ...(message.fallback && { fallback: fieldsOf(v1.Fallback, message.fallback) }),
    ...(message.failOpen && { failOpen: failOpenModes[(message.failOpen.mode ?? 0) - 1] ?? null }),
    identity,
    reason,
    timeMs,
    revision,
  };
}
