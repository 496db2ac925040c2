import type { Access } from '../../auth/access.ts';
import { InvariantError } from '../../../base/assert.ts';
import type { Clock } from '../../../base/clock.ts';
import { invalidField, RollcallError } from '../../../domain/errors.ts';
import { type Feature, levelAllows } from '../../../domain/feature-levels.ts';
import { fitsShare } from '../../../domain/limits/reserve.ts';
import { raisedText, raisedVersions } from '../../../domain/routing/raised-versions.ts';
import { markDrained } from '../../../core/replica/mark-drained.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import {
  allServices,
  callerRuleOf,
  decodePolicyResult,
  encodePolicyCommand,
  isEmptyPolicy,
  policiesOf,
  type PolicyCommand,
  policyHistory,
  policyKinds,
  policyOf,
  type PolicyRecord,
  policyTableName,
  routeBefore,
  type RoutePolicy,
  type TlsPolicy,
} from '../../../core/state-machine/tables/policy-table.ts';
import { executeFor, writeAllowed } from '../allowed-commands.ts';
import { serviceTarget } from '../../auth/permissions.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkCaughtUp, needFeature } from '../caught-up.ts';
import { tlsRiskOf } from '../issuer/caller-rules.ts';
import { withGuard } from '../../rollout/start-guard.ts';
import type { Guards } from '../../rollout/guards.ts';
import { tableChange } from '../table-change.ts';
import type { RecentCalls } from '../../call-stats/recent-calls.ts';
import type { ListPoliciesRequest, SetPolicyRequest } from './traffic-types.ts';
import type { Caller } from '../types.ts';

interface PolicyParts {
  readonly access: Access;
  readonly replica: Replica;
  readonly guards: Pick<Guards, 'versionsOf'>;
  readonly recentCalls: Pick<RecentCalls, 'totalOf'>;
  readonly clock: Clock;
}

interface PolicyChange {
  readonly existed: boolean;
  readonly revision: number;
}

/** Of a guarded route, if others change the route at the same time. */
const attemptsMax = 3;

/** Sets or removes a policy. It then marks the instances, if they depend on it: repeating it completes an attempt. */
export async function changePolicy(
  parts: PolicyParts,
  request: SetPolicyRequest,
  caller: Caller,
): Promise<PolicyChange & { readonly endedGuard: string }> {
  const { replica } = parts;
  const { namespace, policy, reason, service } = request;
  const { actor, origin } = caller;
  await needFeature(replica, ...featureOf(request));
  if (!isEmptyPolicy(policy)) await checkCaughtUp(replica, () => checkCapacity(replica.state, request, actor));
  if (policy.kind === 'tls') await checkMayChangeTls(parts, request, policy, caller);
  // Members compute the route of a rollout's step from the former one.
  if (policy.kind === 'route' && !request.guard?.steps.length) await checkRaisesNone(parts, request, policy, caller);
  const written =
    policy.kind === 'route' && (request.guard ?? request.ifRevision) !== undefined
      ? await changeRouteIf(parts, request, policy, caller)
      : await write(parts, request, { kind: 'set', namespace, service, policy }, caller);
  const { existed } = written;
  if (policy.kind !== 'route' && policy.kind !== 'warm-up') return { endedGuard: '', ...written };
  const { revision } = await markDrained(
    (body) => executeFor(caller, replica, { actor, origin, reason, requestId: '', body }),
    request,
  );
  if (policy.kind !== 'route' || !existed) return { existed, revision, endedGuard: '' };
  await replica.waitForRevision(written.revision);
  const former = routeBefore(replica.state.table(policyTableName), request, written.revision)?.guard;
  const hasEnded = former?.state === 'watching' && former.version !== request.guard?.version;
  return { existed, revision, endedGuard: hasEnded ? former.version : '' };
}

/** For a service with a rule, this policy decides whether xDS callers verify it. */
async function checkMayChangeTls(
  { access, replica }: PolicyParts,
  name: ServiceName,
  policy: TlsPolicy,
  caller: Caller,
): Promise<void> {
  await replica.readBarrier();
  access.check('SetPolicy', caller, () => [serviceTarget(name)]);
  const rule = callerRuleOf(replica.state.table(policyTableName), name);
  if (rule === undefined) return;
  access.check('SetCallers', caller, () => [serviceTarget(name)]);
  const risk = tlsRiskOf(name.service, rule.mode, isEmptyPolicy(policy) ? '' : policy.certificate);
  if (risk !== undefined) throw new RollcallError('CALLS_AT_RISK', risk);
}

async function checkRaisesNone(
  { access, guards, replica }: PolicyParts,
  request: SetPolicyRequest,
  { shares }: RoutePolicy,
  caller: Caller,
): Promise<void> {
  await replica.readBarrier();
  access.check('SetPolicy', caller, () => [serviceTarget(request)]);
  const present = policyOf(replica.state.table(policyTableName), 'route', request);
  // A request for another revision fails later, for that reason.
  if (present === undefined || (request.ifRevision ?? present.revision) !== present.revision) return;
  const raised = raisedVersions(present.policy.shares, shares, guards.versionsOf(request));
  if (raised.length > 0) throw new RollcallError('CALLS_AT_RISK', raisedText(raised), { field: 'route.shares' });
}

function featureOf({ guard, ifRevision, policy }: SetPolicyRequest): [field: string, feature: Feature] {
  const field = policy.kind.replace('-', '_');
  if (guard?.needsCheck) return ['route.guard.needs_check', 'guard-check'];
  if ((guard ?? ifRevision) !== undefined) return [guard ? 'route.guard' : 'route.if_revision', 'route-guard'];
  if (policy.kind === 'warm-up' || policy.kind === 'zones') return [field, 'balancing-policies'];
  return [field, policy.kind === 'fail-open' ? 'fail-open' : 'policies'];
}

/** A guard depends on the present route, so its change is conditional even if the request is not. */
async function changeRouteIf(
  parts: PolicyParts,
  request: SetPolicyRequest,
  route: RoutePolicy,
  caller: Caller,
): Promise<PolicyChange> {
  const { access, clock, guards, recentCalls, replica } = parts;
  const { guard, ifRevision, namespace, service } = request;
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    await replica.readBarrier();
    // The errors below reveal the present route.
    access.check('SetPolicy', caller, () => [serviceTarget(request)]);
    const present = policyOf(replica.state.table(policyTableName), 'route', request);
    const revision = present?.revision ?? 0;
    if (ifRevision !== undefined && ifRevision !== revision) break;
    const { state, version } = present?.policy.guard ?? {};
    const begins = guard !== undefined && (state !== 'watching' || version !== guard.version);
    const isMeasured = begins && levelAllows(replica.state.featureLevel, 'guard-baseline');
    const calls = isMeasured ? await recentCalls.totalOf(serviceTarget(request)) : undefined;
    const policy = guard
      ? withGuard(route, guard, {
          present,
          calls,
          versions: [...new Set(guards.versionsOf(request))],
          nowMs: clock.wallMs(),
        })
      : route;
    const result = await write(parts, request, { kind: 'set-if', namespace, service, policy, revision }, caller);
    if (result.existed) return { existed: present !== undefined, revision: result.revision };
  }
  const message = `the route of ${service} has changed meanwhile; read it, and decide again`;
  throw new RollcallError('CHANGED_MEANWHILE', message, { field: 'route.if_revision' });
}

async function write(
  { access, replica }: PolicyParts,
  request: SetPolicyRequest,
  command: PolicyCommand,
  caller: Caller,
): Promise<PolicyChange> {
  const { policy, reason, service } = request;
  const isRemote = policy.kind === 'remote';
  const target = isRemote ? service : serviceTarget(request);
  const result = await writeAllowed(access, replica, {
    body: tableChange(policyTableName, encodePolicyCommand(command), policy.kind),
    caller,
    reason,
    requestId: '',
    subject: {
      method: isRemote ? 'SetRemote' : 'SetPolicy',
      services: () => [target],
      target: `${target} (${policy.kind})`,
    },
  });
  if (result.kind !== 'table-changed') throw new InvariantError(`SetPolicy answered with ${result.kind}`);
  return { existed: decodePolicyResult(result.result).existed, revision: result.revision };
}

/** The policies of one service, its history, or the policies of all services that the caller sees. */
export function readPolicies(
  state: Registry,
  request: ListPoliciesRequest,
  sees: (name: ServiceName) => boolean,
): PolicyRecord[] {
  const table = state.table(policyTableName);
  if (request.history) return policyHistory(table, request).slice(0, apiLimits.policyHistoryMax);
  if (request.service !== '') {
    const inherited = policyOf(table, 'fail-open', { namespace: request.namespace, service: allServices });
    return policyKinds.flatMap(
      (kind) => policyOf(table, kind, request) ?? (kind === 'fail-open' ? (inherited ?? []) : []),
    );
  }
  const all = policyKinds.flatMap((kind): PolicyRecord[] => [...policiesOf(table, kind)]);
  return all.filter((record) => !isEmptyPolicy(record.policy) && sees(record));
}

/** How many routes have passed the date of their review. @param nowMs Unix ms. */
export function countOverdueRoutes(state: Registry, nowMs: number): number {
  const routes = [...policiesOf(state.table(policyTableName), 'route')];
  return routes.filter(({ policy, timeMs }) => !isEmptyPolicy(policy) && timeMs + policy.reviewAfterMs < nowMs).length;
}

export function checkCapacity(
  state: Registry,
  request: Pick<SetPolicyRequest, 'namespace' | 'policy' | 'service'>,
  identity: string,
): void {
  const table = state.table(policyTableName);
  const { policy } = request;
  const { kind } = policy;
  const isRemote = (name: string): boolean => policyOf(table, 'remote', { namespace: '', service: name }) !== undefined;
  const unknown = kind === 'fallback' ? policy.clusters.find((cluster) => !isRemote(cluster)) : undefined;
  if (unknown !== undefined) {
    throw invalidField(
      'fallback.clusters',
      `has ${unknown}, which is not a remote; add it first: \`rollcall remote add\``,
    );
  }
  if (kind === 'remote' && table.count(kind) >= apiLimits.remotesMax && !isRemote(request.service)) {
    throw invalidField('name', `would exceed the limit of ${apiLimits.remotesMax} remotes per cluster`);
  }
  if (table.size.followed < apiLimits.policiesMax || policyOf(table, kind, request) !== undefined) return;
  const records = ([...policyKinds, 'remote', 'callers'] as const).flatMap((each): PolicyRecord[] => [
    ...policiesOf(table, each),
  ]);
  if (fitsShare(apiLimits.policiesMax, records, { identity, namespace: request.namespace })) return;
  const problem = `would exceed the limit of ${apiLimits.policiesMax} policies per cluster`;
  throw invalidField(kind.replace('-', '_'), `${problem}; remove some first`);
}
