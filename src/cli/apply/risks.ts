// Previews which changes members would reject because calls would fail, with their own guards.
import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import { fromView, toSpec } from '../../client/convert.ts';
import { type Candidate, candidateOf } from '../../client/resolve/choosable.ts';
import type { Instance } from '../../client/types.ts';
import { objectText, serviceOfObject } from '../../domain/applied.ts';
import { replacedIds } from '../../domain/routing/shared-addresses.ts';
import { groupBy, mapConcurrently } from './batches.ts';
import { instanceName } from './instances.ts';
import type { StoredPolicies } from './policies.ts';
import { isChange, rejectedStep, type Step } from './steps.ts';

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
    const surroundings = {
      ...read,
      ...relayedOf(guardedInstances(instances, group), ({ instance }, key) => instance.metadata[key]),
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

/** The instances after the earlier phases, except those without a port, or whose address a later one has taken. */
function guardedInstances(present: readonly Instance[], steps: readonly Step[]): Candidate[] {
  const byName = new Map(present.map((each) => [instanceName(each).name, each]));
  for (const { name, operation, phase } of steps) {
    if (phase === 'idle-removals') byName.delete(name);
    if ('instance' in operation)
      byName.set(name, { ...fromView({ spec: toSpec(operation.instance) }), incarnation: Number.MAX_SAFE_INTEGER });
  }
  const all = [...byName.values()].flatMap((each) => candidateOf(each, {}) ?? []);
  const replaced = replacedIds(all);
  return all.filter(({ id }) => !replaced.has(id)).sort((a, b) => (a.id < b.id ? -1 : 1));
}
