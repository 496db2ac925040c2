// Previews which changes members would reject because calls would fail, with their own guards.
import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { Instance } from '../../client/types.ts';
import { objectText, serviceOfObject } from '../../domain/applied.ts';
import { statusDraining, statusUp } from '../../domain/instance-status.ts';
import { syncKey } from '../../domain/instances/copy-marks.ts';
import { type Addressed, replacedIds } from '../../domain/routing/shared-addresses.ts';
import { sourceFields } from '../../domain/instances/registration-source.ts';
import { groupBy, mapConcurrently } from './batches.ts';
import type { StoredPolicies } from './policies.ts';
import { isChange, rejectedStep, type Step } from './steps.ts';

interface Registered extends Pick<Instance, 'endpoints' | 'id' | 'incarnation' | 'leaseId'> {
  readonly consul?: string | undefined;
  readonly metadata?: Instance['metadata'] | undefined;
  readonly status?: Instance['status'] | undefined;
}

interface Previewing {
  readonly client: RollcallClient;
  readonly force: boolean;
}

/** Each guard sees the changes of earlier phases, as in the real run. */
export async function withRisks(
  { client, force }: Previewing,
  steps: readonly Step[],
  { policies }: StoredPolicies,
): Promise<Step[]> {
  const { relayedOf, riskOf, tlsRiskOf } = await import('../../server/request-rules.ts');
  const risks = new Map<Step, string | undefined>();
  const changes = steps.filter((step) => isChange(step) && ['callers', 'secure', 'instance'].includes(step.kind));
  const byService = groupBy(changes, (step) => `${step.namespace}/${serviceOfObject(step)}`);
  await mapConcurrently(byService, async (group) => {
    const name = { namespace: group[0].namespace, service: serviceOfObject(group[0]) };
    const stored = (kind: string) => policies.get(objectText({ kind, namespace: name.namespace, name: name.service }));
    const [secure, callers] = ['secure', 'callers'].map((kind) => group.find((step) => step.kind === kind));
    const mode = stored('callers')?.value.callers?.mode ?? 'open';
    if (secure) risks.set(secure, tlsRiskOf(name.service, mode, secure.policy?.tls?.certificate ?? ''));
    if (callers === undefined || force) return;
    const hasTlsPolicy = Boolean(secure && !risks.get(secure) ? secure.policy?.tls : stored('secure'));
    const [read, { instances }] = await Promise.all([client.access.identities.callers(name), client.discover(name)]);
    const relayedAfter = (earlier: readonly Step[]): ReturnType<typeof relayedOf> =>
      relayedOf(guardedInstances(instances, earlier), ({ metadata }, key) => metadata?.[key]);
    const relayed = relayedAfter(group);
    const surroundings = {
      ...read,
      ...relayed,
      // No program reports for a relay that the files add or remove, so each counts as behind.
      behind: Math.max(0, read.behind + relayed.identities.size - relayedAfter([]).identities.size),
      hasTlsPolicy,
      clusterId: read.header.clusterId,
      nowMs: new SystemClock().wallMs(),
    };
    risks.set(callers, riskOf(read.rules[0]?.rule, callers.policy?.callers ?? undefined, surroundings));
  });
  return steps.map((step) => {
    const risk = risks.get(step);
    return risk === undefined ? step : rejectedStep(step, risk);
  });
}

/** The instances of a service after the earlier phases. A guard ignores those whose address a later one has taken. */
function guardedInstances(present: readonly Instance[], steps: readonly Step[]): Registered[] {
  const applied = steps
    .flatMap(({ operation }) => ('instance' in operation ? operation.instance : []))
    .map((each) => ({ ...each, id: each.id ?? '', incarnation: Number.MAX_SAFE_INTEGER, leaseId: 0 }));
  const byId = new Map<string, Registered>([...present, ...applied].map((each) => [each.id, each]));
  for (const { name, phase } of steps) if (phase === 'idle-removals') byId.delete(name.slice(name.indexOf('/') + 1));
  const replaced = replacedIds(Array.from(byId.values(), addressedOf));
  return [...byId.values()].filter(({ id }) => !replaced.has(id)).sort((a, b) => (a.id < b.id ? -1 : 1));
}

function addressedOf({ consul = '', endpoints, id, incarnation, leaseId, metadata, status }: Registered): Addressed {
  const { address = '', port = 0 } = endpoints[0] ?? {};
  const source = sourceFields({ consul, leaseId, isCopy: metadata?.[syncKey] !== undefined, weight: 0 });
  return { id, incarnation, address, port, status: status === 'draining' ? statusDraining : statusUp, ...source };
}
