import { isDeepStrictEqual } from 'node:util';
import type { RollcallClient } from '../../client/client.ts';
import { fromView, toSpec } from '../../client/convert.ts';
import type { HealthCheck, Instance } from '../../client/types.ts';
import { type ObjectName, objectText, serviceOfObject } from '../../domain/applied.ts';
import { originOf } from '../../domain/instances/copy-marks.ts';
import type { NamedService } from '../../domain/security/spiffe-id.ts';
import type { Declared } from './apply-file.ts';
import { formatEndpoint } from '../values.ts';
import { groupBy, mapConcurrently } from './batches.ts';
import { type Comparing, type Comparison, type Content, contentOf, type Obstacle } from './comparison.ts';
import { withoutHeaderValues } from './check-headers.ts';
import type { Place } from './field.ts';
import type { Permissions } from './permissions.ts';

export function instanceName({ id, namespace, service }: Declared['instance'] | Instance): ObjectName<'instance'> {
  return { kind: 'instance', namespace, name: `${service}/${id}` };
}

export async function readInstancesOf(client: RollcallClient, services: readonly NamedService[]): Promise<Instance[]> {
  const distinct = groupBy(services, ({ namespace, service }) => `${namespace}/${service}`);
  const found = await mapConcurrently(distinct, ([{ namespace, service }]) => client.discover({ namespace, service }));
  return found.flatMap(({ instances }) => instances);
}

/** What keeps the instance registered, unless it is a file or a person. */
export function ownerOf({ consul, leaseId, metadata }: Instance): string | undefined {
  if (originOf(metadata) !== undefined) return 'a sync or an import';
  if (consul !== undefined) return "an agent or a client of Consul's API";
  return leaseId === 0 ? undefined : 'a process with a lease';
}

export function hasCheckHeaders({ check, moreChecks = [] }: Instance): boolean {
  return [check, ...moreChecks].some((each) => each?.headers !== undefined);
}

/** Members hide the headers of checks from a caller without `register`, and do not say whether there are any. */
export async function withHiddenHeaders(
  instances: readonly Instance[],
  permissions: Permissions,
): Promise<Set<Instance>> {
  const checked = instances.filter(({ check, moreChecks = [] }) =>
    [check, ...moreChecks].some((each) => each?.kind === 'http'),
  );
  const hidden = await mapConcurrently(checked, async (instance) =>
    (await permissions.mayChange(instanceName(instance))) ? [] : [instance],
  );
  return new Set(hidden.flat());
}

/** An instance as a file declares it, without its name and without defaults. */
export function instanceFields(instance: Instance, reveal: boolean): Record<string, unknown> {
  const { check, consul, endpoints, metadata, moreChecks, region, status, tags, version, weight, zone } = instance;
  const shown = (each: HealthCheck): HealthCheck => (reveal ? each : withoutHeaderValues(each));
  const pairs = Object.entries(metadata).sort(([a], [b]) => (a < b ? -1 : 1));
  return {
    endpoints: endpoints.map(formatEndpoint),
    ...(version && { version }),
    ...(weight !== 100 && { weight }),
    ...(tags.length > 0 && { tags }),
    ...(pairs.length > 0 && { metadata: Object.fromEntries(pairs) }),
    ...(region && { region }),
    ...(zone && { zone }),
    ...(status !== 'up' && { status }),
    ...(check && { check: shown(check) }),
    ...(moreChecks && { moreChecks: moreChecks.map(shown) }),
    ...(consul && { consul: reveal ? consul : '(hidden)' }),
  };
}

/** @param replacesAny Also overwrite instances that others have registered, as `apply` does without a source. */
export async function compareInstances(
  declared: readonly Declared[],
  { client, dropped, reason }: Comparing,
  permissions: Permissions,
  replacesAny: boolean,
): Promise<Comparison[]> {
  const gone = dropped.filter(({ kind }) => kind === 'instance');
  const services = gone.map((name) => ({ namespace: name.namespace, service: serviceOfObject(name) }));
  const found = await readInstancesOf(client, [...declared.map(({ instance }) => instance), ...services]);
  const registered = new Map(found.map((each) => [objectText(instanceName(each)), each]));
  const unseen = await withHiddenHeaders(found, permissions);
  const kept = declared.map((each): Comparison => {
    const name = instanceName(each.instance);
    const present = registered.get(objectText(name));
    const wanted = fromView({ spec: toSpec(each.instance) });
    const condition = present === undefined ? { ifAbsent: true } : { ifIncarnation: present.incarnation };
    const isOwn = replacesAny || (present?.leaseId === 0 && ownerOf(present) === ownerOf(wanted));
    return {
      ...name,
      place: placeOf(each),
      present: present && contentOfInstance(present),
      wanted: contentOfInstance(wanted),
      isEqual: present?.leaseId === 0 && isDeepStrictEqual(instanceFields(present, true), instanceFields(wanted, true)),
      isPartial: present !== undefined && unseen.has(present),
      obstacle: isOwn ? undefined : obstacleOf(present, false),
      phase: 'instances',
      operation: { instance: { ...condition, ...each.instance } },
    };
  });
  const pruned = gone.map((name): Comparison => {
    const present = registered.get(objectText(name));
    const send = async (): Promise<void> => {
      if (present === undefined) return;
      const { id, incarnation, namespace, service } = present;
      await client.deregister({ namespace, service, id, incarnation, reason });
    };
    const contents = { present: present && contentOfInstance(present), wanted: undefined, isEqual: !present };
    const obstacle = obstacleOf(present, true);
    const isPartial = present !== undefined && unseen.has(present);
    return { ...name, place: undefined, ...contents, isPartial, obstacle, phase: 'removals', operation: { send } };
  });
  return [...kept, ...pruned];
}

function contentOfInstance(instance: Instance): Content {
  return contentOf({ ...instanceFields(instance, false), ...(instance.leaseId !== 0 && { leased: true }) });
}

function obstacleOf(present: Instance | undefined, isPruned: boolean): Obstacle | undefined {
  const owner = present && ownerOf(present);
  if (owner === undefined) return undefined;
  if (isPruned) return { text: `${owner} has registered it since`, isFinal: true, isForeign: true };
  return { text: `${owner} has registered this id; choose another id, or take it over with --force` };
}

function placeOf({ file, line, path }: Declared): Place {
  return { file, problem: (text) => ({ file, line, field: path, text }) };
}
