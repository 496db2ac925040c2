// Previews which changes members would reject because calls would fail, with their own guards.
import { SystemClock } from '../../base/system-clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import { fromView, toSpec } from '../../client/convert.ts';
import { type Candidate, candidateOf } from '../../client/resolve/choosable.ts';
import type { Instance } from '../../client/types.ts';
import { objectText, serviceOfObject } from '../../domain/applied.ts';
import { replacedIds } from '../../domain/routing/shared-addresses.ts';
import type { CallerRule } from '../../domain/security/caller-rule.ts';
import type { NamedService } from '../../domain/security/spiffe-id.ts';
import { groupBy, mapConcurrently } from './batches.ts';
import { instanceName } from './instances.ts';
import type { StoredPolicies } from './policies.ts';
import type { PolicyValue } from './policy-fields.ts';
import { isChange, rejectedStep, type Step } from './steps.ts';

export interface Previewing {
  readonly client: RollcallClient;
  readonly force: boolean;
}

/** A service whose rule for callers or TLS policy the run examines. */
export interface GuardedService {
  readonly name: NamedService;
  readonly secure: Step | undefined;
  readonly callers: Step | undefined;
  /** The changes of its instances. */
  readonly instances: readonly Step[];
  /** Before the run. */
  readonly rule: CallerRule | undefined;
  readonly tls: PolicyValue['tls'];
}

export function guardedServices(steps: readonly Step[], { policies }: StoredPolicies): GuardedService[] {
  const relevant = steps.filter(({ kind }) => ['callers', 'secure', 'instance'].includes(kind));
  return groupBy(relevant, (step) => `${step.namespace}/${serviceOfObject(step)}`).flatMap((group) => {
    const [secure, callers] = ['secure', 'callers'].map((kind) => group.find((step) => step.kind === kind));
    if (!secure && !callers) return [];
    const name = { namespace: group[0].namespace, service: serviceOfObject(group[0]) };
    const stored = (kind: string): Step['policy'] =>
      policies.get(objectText({ kind, namespace: name.namespace, name: name.service }))?.value;
    const instances = group.filter((step) => step.kind === 'instance' && isChange(step));
    return {
      name,
      secure,
      callers,
      instances,
      rule: stored('callers')?.callers ?? undefined,
      tls: stored('secure')?.tls,
    };
  });
}

/** Each guard sees the changes of earlier phases, as in the real run. */
export async function withRisks(
  { client, force }: Previewing,
  steps: readonly Step[],
  stored: StoredPolicies,
): Promise<Step[]> {
  const { enforcingRiskOf, tlsRiskOf } = await import('../../server/request-rules.ts');
  const risks = new Map<Step, string | undefined>();
  await mapConcurrently(guardedServices(steps, stored), async (service) => {
    const { callers, name, rule, secure } = service;
    let { tls } = service;
    if (secure && isChange(secure)) {
      risks.set(secure, tlsRiskOf(name.service, rule?.mode ?? 'open', secure.policy?.tls?.certificate ?? ''));
      if (risks.get(secure) === undefined) tls = secure.policy?.tls;
    }
    if (!callers || !isChange(callers)) return;
    const next = callers.policy?.callers ?? undefined;
    const risk = enforcingRiskOf(name.service, rule, next, tls);
    risks.set(callers, risk ?? (force ? undefined : await ruleRiskOf(client, { ...service, tls }, next)));
  });
  return steps.map((step) => {
    const risk = risks.get(step);
    return risk === undefined ? step : rejectedStep(step, risk);
  });
}

/** @param isFirst Judge it as if the service had no rule yet. */
export async function ruleRiskOf(
  client: RollcallClient,
  { instances: changes, name, tls }: GuardedService,
  rule: CallerRule | undefined,
  isFirst = false,
): Promise<string | undefined> {
  const { relayedOf, riskOf } = await import('../../server/request-rules.ts');
  const [read, { instances }] = await Promise.all([client.access.identities.callers(name), client.discover(name)]);
  return riskOf(isFirst ? undefined : read.rules[0]?.rule, rule, {
    ...read,
    ...relayedOf(guardedInstances(instances, changes), ({ instance }, key) => instance.metadata[key]),
    hasTlsPolicy: Boolean(tls),
    clusterId: read.header.clusterId,
    nowMs: new SystemClock().wallMs(),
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
