// A route and the instances of its service decide together which versions get calls.
import type { RollcallClient } from '../../client/client.ts';
import { fromView, toSpec } from '../../client/convert.ts';
import { byMainEndpoint } from '../../client/resolve/main-endpoints.ts';
import { failOpenIn } from '../../client/traffic/fail-open.ts';
import type { Instance } from '../../client/types.ts';
import { objectText, serviceOfObject } from '../../domain/applied.ts';
import { servesAny, type VersionShare } from '../../domain/routing/guarded-route.ts';
import { raisedText, raisedVersions } from '../../domain/routing/raised-versions.ts';
import { type VersionCalls, versionCalls } from '../../format/route-text.ts';
import { unknownVersionLines } from '../policies/route-warnings.ts';
import { groupBy, mapConcurrently } from './batches.ts';
import { instanceName } from './instances.ts';
import type { StoredPolicies } from './policies.ts';
import { isChange, rejectedStep, type Step } from './steps.ts';

/** One service, before or after the run. */
interface Traffic {
  /** Empty: there is no route. */
  readonly shares: readonly VersionShare[];
  /** By the name of the object. */
  readonly instances: ReadonlyMap<string, Instance>;
}

/** Orders the changes of instances around that of their route, and warns of routes to versions that will not run. */
export async function withRoutes(
  client: RollcallClient,
  steps: readonly Step[],
  { policies }: StoredPolicies,
  restoredRevision: number | undefined,
): Promise<Step[]> {
  const revised = new Map<Step, Step>();
  const relevant = steps.filter((step) => step.kind === 'route' || (step.kind === 'instance' && isChange(step)));
  const byService = groupBy(relevant, (step) => `${step.namespace}/${serviceOfObject(step)}`);
  await mapConcurrently(byService, async (group) => {
    const route = group.find(({ kind }) => kind === 'route');
    if (route === undefined || !group.some(isChange)) return;
    const { name: service, namespace } = route;
    const { instances } = await client.discover({ namespace, service });
    const before = {
      shares: policies.get(objectText(route))?.value.route?.shares ?? [],
      instances: new Map(instances.map((each) => [instanceName(each).name, each])),
    };
    const after = { shares: route.policy?.route?.shares ?? [], instances: new Map(before.instances) };
    const raisedAmong = ({ instances: running }: Traffic): string[] =>
      isChange(route)
        ? raisedVersions(
            before.shares,
            after.shares,
            Array.from(running.values(), ({ version }) => version),
          )
        : [];
    const raisedNow = raisedAmong(before);
    for (const step of group.filter((each) => each !== route)) {
      revised.set(step, ordered(step, route, before, after.shares, raisedNow));
      if (!('instance' in step.operation)) after.instances.delete(step.name);
      else after.instances.set(step.name, fromView({ spec: toSpec(step.operation.instance) }));
    }
    const raised = raisedAmong(after);
    // The member would reject the route, so the instances that depend on it wait too.
    if (raised.length > 0) {
      const blocked = rejectedStep(route, raisedText(raised));
      for (const step of group)
        revised.set(step, step === route ? blocked : ordered(step, blocked, before, after.shares, []));
    }
    if (route.place === undefined || raised.length > 0) return;
    const failOpens = [service, '*'].map((name) => ({
      service: name,
      failOpen: policies.get(objectText({ kind: 'fail-open', namespace, name }))?.value.failOpen ?? null,
    }));
    const callsOf = (traffic: Traffic): VersionCalls[] =>
      versionCalls(traffic.shares, byMainEndpoint(routed(traffic), restoredRevision), failOpenIn(failOpens, service));
    const where = `${objectText(route)}: `;
    const warnings =
      after.instances.size === 0
        ? [`warning: ${where}${service} has no instance`]
        : unknownVersionLines(callsOf(before), callsOf(after), where);
    revised.set(route, { ...route, warnings });
  });
  return steps.map((step) => revised.get(step) ?? step);
}

/** An instance waits for the route that keeps calls from it, and is removed before that route goes. */
function ordered(step: Step, route: Step, before: Traffic, wanted: Traffic['shares'], raised: readonly string[]): Step {
  if (!('instance' in step.operation)) {
    const version = before.instances.get(step.name)?.version ?? '';
    const isIdle = !servesAny(before.shares, [version]) || raised.includes(version);
    return isIdle && isChange(route) ? { ...step, phase: 'idle-removals' } : step;
  }
  const { version = '' } = step.operation.instance;
  if (servesAny(wanted, [version])) return step;
  if (isChange(route)) return { ...step, phase: 'idle-instances' };
  const isRunning = [...before.instances.values()].some((each) => each.version === version);
  if (route.outcome !== 'blocked' || isRunning || !servesAny(before.shares, [version])) return step;
  const note = 'it would get calls while its route is blocked; apply the route first';
  return { ...step, outcome: 'blocked', note, digest: undefined, interimDigest: undefined };
}

/** The instances as members would return them under this route. */
function routed({ instances, shares }: Traffic): Instance[] {
  const rest = shares.reduce((left, { percent }) => left - percent, 100);
  return [...instances.values()].map((instance) => {
    const share = shares.find(({ version }) => version === instance.version);
    return { ...instance, route: { percent: share?.percent ?? rest, named: share !== undefined } };
  });
}
