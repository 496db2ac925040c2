import type { Choosable } from '../../domain/routing/callable-set.ts';
import { idHashOf } from '../../domain/routing/choose-instances.ts';
import { originOf } from '../../domain/instances/copy-marks.ts';
import { sourceFields } from '../../domain/instances/registration-source.ts';
import type { Endpoint, Instance, ResolvedEndpoint } from '../types.ts';
import type { ResolverOptions } from './resolver-types.ts';

/** Values of rollcall.v1.InstanceStatus. Every status other than `up` is not callable. */
const status = { up: 2, draining: 3, other: 0xff };

/**
 * Extracts the fields that determine whether an instance's endpoint gets traffic.
 * @internal
 */
export function choosableOf(
  instance: Instance,
  { address, port }: Endpoint,
): Choosable & Pick<Endpoint, 'address' | 'port'> {
  const { condition, consul = '', id, incarnation, leaseId, metadata, route, version, weight, zone } = instance;
  return {
    id,
    address,
    port,
    incarnation,
    zone,
    version,
    route,
    warmUpPercent: instance.warmUpPercent,
    status: instance.status === 'up' || instance.status === 'draining' ? status[instance.status] : status.other,
    failure: condition?.failure === undefined ? 0 : 1,
    drained: condition?.drain !== undefined,
    idHash: idHashOf(id),
    ...sourceFields({ consul, isCopy: originOf(metadata) !== undefined, leaseId, weight }),
  };
}

/** An instance with the endpoint that callers want. */
export interface Candidate extends Omit<Choosable, 'address' | 'port' | 'version'>, ResolvedEndpoint {
  readonly incarnation: number;
  readonly instance: Instance;
}

/** Undefined if the instance has no such endpoint. */
export function candidateOf(
  instance: Instance,
  { endpoint = '', prefer = [], protocol = '' }: Pick<ResolverOptions, 'endpoint' | 'prefer' | 'protocol'>,
): Candidate | undefined {
  const suitable = instance.endpoints.filter(
    ({ name, port, protocol: spoken }) =>
      port !== 0 && (endpoint === '' || name === endpoint) && (protocol === '' || spoken === protocol),
  );
  const wanted = prefer.find((name) => suitable.some((each) => each.protocol === name));
  const found = suitable.find((each) => wanted === undefined || each.protocol === wanted);
  if (found === undefined) return undefined;
  const { elsewhere, id, incarnation, version, zone } = instance;
  const cluster = elsewhere?.cluster;
  return {
    name: found.name,
    protocol: found.protocol,
    ...choosableOf(instance, found),
    version,
    incarnation,
    instance,
    // `web-1` and zone `a` exist in every cluster.
    ...(cluster !== undefined && { cluster, id: `${cluster}/${id}`, zone: `${cluster}/${zone}` }),
  };
}

export function endpointOf(candidate: ResolvedEndpoint): ResolvedEndpoint {
  const { address, cluster, id, name, port, protocol, version, weight, zone } = candidate;
  const endpoint = { id, address, port, protocol, name, weight, zone, version };
  return cluster === undefined ? endpoint : { ...endpoint, cluster };
}

/** Lists up to `countMax` instances that the registry excludes from traffic, each with the reason. */
export function leftOutOf(all: readonly Candidate[], called: readonly ResolvedEndpoint[], countMax: number): string[] {
  const ids = new Set(called.map(({ id }) => id));
  const leftOut = all.filter(({ id, instance }) => !instance.callable && !ids.has(id)).slice(0, countMax);
  return leftOut.map(({ drained, id, instance }) => {
    if (instance.status !== 'up') return `${id}: ${instance.status}`;
    return `${id}: ${drained ? 'drained' : 'its check fails'}`;
  });
}
