import { priorities, routingAnswer, type RoutingTarget } from '../../domain/routing/routing.ts';
import { addressBytes } from '../../base/net/ip-address.ts';
import type { Candidate } from '../../registry/routing/candidate.ts';
import type { ServiceSet } from '../../registry/routing/service-sets.ts';

/** The IP addresses of the instances that a client can call. */
export type UsableInstances = ReadonlyMap<Candidate, readonly string[]>;

/** Endpoints that get equal shares: gRPC obeys the weights of localities, but not those of endpoints. */
export interface Locality {
  /** Envoy's statistics use it, so it is left out only if the endpoints are in several zones. */
  zone: string;
  readonly subZone: string;
  /** The priority in the routing answer. */
  readonly priority: number;
  readonly endpoints: Pick<Candidate, 'address' | 'port'>[];
  share: number;
}

type ZonedTarget = RoutingTarget<Candidate> & { readonly zone: string };

/** The routing answer for a caller in this zone, as localities. */
export function localitiesOf(
  usable: UsableInstances,
  { set }: Pick<ServiceSet, 'set'>,
  callerZone: string,
): Locality[] {
  const localities = new Map<string, Locality>();
  const sockets = new Set<string>();
  const targets = zonedTargets(usable, set, callerZone).sort((a, b) => a.priority - b.priority);
  for (const { instance, priority, share, zone } of targets) {
    const { port, version, warmUpPercent, weight } = instance;
    // Host names may resolve to the same address, and gRPC rejects a service that has one twice.
    const addresses = (usable.get(instance) ?? []).filter((address) => {
      const socket = `${address.includes(':') ? addressBytes(address)?.toString('hex') : address} ${port}`;
      return !sockets.has(socket) && sockets.add(socket);
    });
    if (addresses.length === 0) continue;
    const divisor = addresses.length > 1 ? `/${addresses.length}` : '';
    const warmUp = warmUpPercent === undefined ? '' : ` at ${warmUpPercent}%`;
    const subZone = `${version} weight ${weight}${divisor}${warmUp}`.trimStart();
    const key = `${priority} ${zone.length} ${zone}${subZone}`;
    const locality = localities.get(key) ?? { zone: instance.zone, subZone, priority, endpoints: [], share: 0 };
    localities.set(key, locality);
    if (locality.zone !== instance.zone) locality.zone = zone;
    locality.endpoints.push(...addresses.map((address) => ({ address, port })));
    locality.share += share;
  }
  return [...localities.values()];
}

/**
 * Clients give the share of a dead locality to all others of its priority, and use the next priority only when none is
 * left. While several groups share the calls, each must survive the loss of a machine: its localities span zones, and
 * it prefers the caller's zone only if it has two machines there.
 */
function zonedTargets(usable: UsableInstances, set: ServiceSet['set'], zone: string): ZonedTarget[] {
  const isUsable = (instance: Candidate): boolean => usable.has(instance);
  const targets = routingAnswer(set, { zone, isUsable });
  const machinesInZone = new Map<number, Set<string>>();
  for (const { group, instance, priority } of targets) {
    if (priority !== priorities.called) continue;
    const machines = machinesInZone.get(group) ?? new Set();
    machinesInZone.set(group, machines);
    if (instance.zone === zone) machines.add(instance.address);
  }
  if (machinesInZone.size < 2) return targets.map((target) => ({ zone: target.instance.zone, ...target }));
  const prefersZone = ({ group }: RoutingTarget<Candidate>): boolean => (machinesInZone.get(group)?.size ?? 0) > 1;
  const withoutZone = zone === '' ? targets : routingAnswer(set, { isUsable });
  return [...targets.filter(prefersZone), ...withoutZone.filter((target) => !prefersZone(target))].map((target) => {
    const { cluster, zone: own } = target.instance;
    const anyZone = cluster === undefined ? '' : `${cluster}/`;
    return { zone: own === zone && prefersZone(target) ? own : anyZone, ...target };
  });
}
