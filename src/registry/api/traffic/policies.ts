import type { Access } from '../../auth/access.ts';
import { InvariantError } from '../../../base/assert.ts';
import { invalidField } from '../../../domain/errors.ts';
import { fitsShare } from '../../../domain/limits/reserve.ts';
import { markDrained } from '../../../core/replica/mark-drained.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { Registry, ServiceName } from '../../../core/state-machine/interfaces.ts';
import {
  allServices,
  decodePolicyResult,
  encodePolicyCommand,
  isEmptyPolicy,
  policiesOf,
  policyHistory,
  policyKinds,
  policyOf,
  type PolicyRecord,
  policyTableName,
} from '../../../core/state-machine/tables/policy-table.ts';
import { executeFor, serviceTarget, writeAllowed } from '../allowed-commands.ts';
import { apiLimits } from '../../../domain/limits/api-limits.ts';
import { checkCaughtUp, needFeature } from '../caught-up.ts';
import { tableChange } from '../table-change.ts';
import type { ListPoliciesRequest, SetPolicyRequest } from './traffic-types.ts';
import type { Caller } from '../types.ts';

/** Sets or removes a policy. For a route, it then marks the instances: repeating it completes another attempt. */
export async function changePolicy(
  { access, replica }: { readonly access: Access; readonly replica: Replica },
  request: SetPolicyRequest,
  caller: Caller,
): Promise<{ readonly existed: boolean; readonly revision: number }> {
  const { namespace, policy, reason, service } = request;
  const { actor, origin } = caller;
  await (policy.kind === 'fail-open'
    ? needFeature(replica, 'fail_open', 'fail-open')
    : needFeature(replica, policy.kind, 'policies'));
  if (!isEmptyPolicy(policy)) await checkCaughtUp(replica, () => checkCapacity(replica.state, request, actor));
  const isRemote = policy.kind === 'remote';
  const target = isRemote ? service : serviceTarget(request);
  const result = await writeAllowed(access, replica, {
    body: tableChange(policyTableName, encodePolicyCommand({ kind: 'set', namespace, service, policy }), policy.kind),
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
  const { existed } = decodePolicyResult(result.result);
  if (policy.kind !== 'route') return { existed, revision: result.revision };
  const { revision } = await markDrained(
    (body) => executeFor(caller, replica, { actor, origin, reason, requestId: '', body }),
    request,
  );
  return { existed, revision };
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

function checkCapacity(state: Registry, request: SetPolicyRequest, identity: string): void {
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
  const records = [...policyKinds, 'remote' as const].flatMap((each): PolicyRecord[] => [...policiesOf(table, each)]);
  if (fitsShare(apiLimits.policiesMax, records, { identity, namespace: request.namespace })) return;
  const problem = `would exceed the limit of ${apiLimits.policiesMax} policies per cluster`;
  throw invalidField(kind.replace('-', '_'), `${problem}; remove some first`);
}
