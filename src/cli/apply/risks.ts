// Previews which changes members would reject because calls would fail, with their own guards.
import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import { objectText, serviceOfObject } from '../../domain/applied.ts';
import { groupBy, mapConcurrently } from './batches.ts';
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
    const applied = group.flatMap(({ operation }) => ('instance' in operation ? operation.instance : []));
    const metadata = new Map([...instances, ...applied].map((each) => [each.id ?? '', each.metadata]));
    for (const step of group)
      if (step.phase === 'idle-removals') metadata.delete(step.name.slice(name.service.length + 1));
    const ids = [...metadata.keys()].sort().map((id) => ({ id }));
    const relayed = relayedOf(ids, ({ id }, key) => metadata.get(id)?.[key]);
    const surroundings = {
      ...read,
      ...relayed,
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
