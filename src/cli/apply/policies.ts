import { FileError } from '../../base/text/file-text.ts';
import type { RollcallClient } from '../../client/client.ts';
import { type ObjectName, objectText, type PolicyObjectKind, policyObjectKinds } from '../../domain/applied.ts';
import type { Guard } from '../../domain/routing/guarded-route.ts';
import { defaultTrustDomain } from '../../domain/security/spiffe-id.ts';
import { mapConcurrently } from './batches.ts';
import { type Comparing, type Comparison, contentOf, type Obstacle } from './comparison.ts';
import { guardObstacle, hasSameEffect } from './guarded-routes.ts';
import { ifSupported } from './older-members.ts';
import { type DeclaredPolicy, policyFields, policyForms, type PolicyValue } from './policy-fields.ts';

type PolicyName = ObjectName<PolicyObjectKind>;

interface StoredPolicy extends PolicyName {
  readonly value: NonNullable<Comparison['policy']>;
  readonly revision: number;
  readonly guard?: Guard | undefined;
  /** Of a rule for callers: the cluster in which it was set. */
  readonly clusterId?: string;
}

export interface StoredPolicies {
  /** By `objectText`. */
  readonly policies: ReadonlyMap<string, StoredPolicy>;
  readonly trustDomain: string;
  readonly clusterId: string;
}

export const noPolicies: StoredPolicies = { policies: new Map(), trustDomain: defaultTrustDomain, clusterId: '' };

export function isPolicy(object: ObjectName<string>): object is PolicyName {
  return Object.hasOwn(policyForms, object.kind);
}

/** All that the caller may read. @param isNeeded Whether to read the callers of a rule, which takes a request. */
export async function readPolicies(
  client: RollcallClient,
  isNeeded: (rule: PolicyName) => boolean = () => true,
): Promise<StoredPolicies> {
  const { identities } = client.access;
  const [listed, callers, roots] = await Promise.all([
    ifSupported(client.listPolicies()),
    ifSupported(identities.callers({ namespace: '', service: '' })),
    ifSupported(identities.trust()),
  ]);
  const policies = (listed?.policies ?? []).flatMap((policy): StoredPolicy[] => {
    const { guard, namespace, revision, service: name } = policy;
    const kind = policyObjectKinds.find((each) => policyForms[each].property in policy);
    return kind === undefined ? [] : [{ kind, namespace, name, value: policy, revision, guard }];
  });
  await mapConcurrently(callers?.rules ?? [], async (listedRule) => {
    const name = { kind: 'callers', namespace: listedRule.namespace, name: listedRule.service } as const;
    const rules = isNeeded(name) ? (await identities.callers(listedRule)).rules : [listedRule];
    for (const { revision, rule } of rules)
      policies.push({ ...name, value: { callers: rule }, revision, clusterId: rule.clusterId });
  });
  return {
    policies: new Map(policies.map((each) => [objectText(each), each])),
    trustDomain: roots?.trust?.domain ?? defaultTrustDomain,
    clusterId: callers?.header.clusterId ?? '',
  };
}

/**
 * @param isConditional Whether members can set a route on the condition that it has not changed.
 * @throws FileError if a fallback names an unknown cluster.
 */
export async function comparePolicies(
  declared: readonly DeclaredPolicy[],
  comparing: Comparing,
  { clusterId, policies, trustDomain }: StoredPolicies,
  isConditional: boolean,
): Promise<Comparison[]> {
  const { client, dropped, force, reason } = comparing;
  await checkRemotes(client, declared);
  const { completedRule } = await import('../../server/request-rules.ts');
  return [...declared, ...dropped.filter(isPolicy)].map((policy: DeclaredPolicy | PolicyName): Comparison => {
    const { kind, name: service, namespace } = policy;
    const name = { namespace, service };
    const stored = policies.get(objectText(policy));
    const value: PolicyValue = 'value' in policy ? policy.value : { [policyForms[kind].property]: null };
    const { callers, ...options } = value;
    const complete = callers ? { callers: completedRule({ ...callers, clusterId }, name, trustDomain) } : options;
    const [present, wanted] = [stored?.value, complete].map((each) => {
      const fields = each && policyFields(each, name, trustDomain);
      return fields && contentOf(fields);
    });
    const ifRevision = stored?.revision ?? 0;
    const condition = kind === 'route' && isConditional ? { ifRevision } : {};
    const send = (): Promise<unknown> =>
      kind === 'callers'
        ? client.access.identities.setCallers(name, callers ?? undefined, { ifRevision, reason, force })
        : client.setPolicy(service, { namespace, reason, ...condition, ...options });
    const guarded = stored?.guard && stored.value.route;
    return {
      kind,
      namespace,
      name: service,
      place: 'value' in policy ? policy : undefined,
      present,
      wanted,
      isEqual:
        guarded && value.route ? hasSameEffect(guarded.shares, value.route.shares) : present?.digest === wanted?.digest,
      policy: complete,
      needsAdmin: kind === 'secure' && policies.has(objectText({ kind: 'callers', namespace, name: service })),
      obstacle: stored && obstacleOf(stored, value, clusterId),
      phase: kind === 'callers' ? 'callers' : wanted === undefined ? 'policy-removals' : 'policies',
      operation: { send },
    };
  });
}

function obstacleOf(
  { clusterId, guard, value }: StoredPolicy,
  wanted: PolicyValue,
  ownId: string,
): Obstacle | undefined {
  if (guard !== undefined) return guardObstacle(guard, value.route?.shares ?? [], wanted.route?.shares);
  if (!value.callers || wanted.callers) return undefined;
  const { mode } = value.callers;
  if (mode !== 'open') return { text: `its mode is ${mode}; apply the mode open first`, isFinal: true };
  if (clusterId === ownId) return undefined;
  return { text: 'it is restored; confirm it first: `rollcall callers SERVICE --mode open`', isFinal: true };
}

async function checkRemotes(client: RollcallClient, declared: readonly DeclaredPolicy[]): Promise<void> {
  const fallbacks = declared.filter(({ kind }) => kind === 'fallback');
  if (fallbacks.length === 0) return;
  const known = new Set((await client.listRemotes()).remotes.map(({ name }) => name));
  const problems = fallbacks.flatMap(({ problem, value }) =>
    (value.fallback?.clusters ?? [])
      .filter((cluster) => !known.has(cluster))
      .map((cluster) => problem(`${cluster} is not a remote of this cluster; add it first: \`rollcall remote add\``)),
  );
  if (problems.length > 0) throw new FileError(problems);
}
