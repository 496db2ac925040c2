import { isIP } from 'node:net';
import { routingAnswer, type RoutingTarget } from '../../base/instances/routing.ts';
import type { Candidate } from '../../registry/api/traffic/candidate.ts';
import type { ServiceSet } from '../../registry/api/traffic/service-sets.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import type { XdsNode } from './node.ts';

/** Instances that get equal shares: gRPC obeys the weights of localities, but not those of endpoints. */
interface Locality {
  readonly zone: string;
  /** This is identical with and without a route, so that a route changes only weights and no connection. */
  readonly subZone: string;
  readonly rank: number;
  readonly instances: Pick<Candidate, 'address' | 'port'>[];
  share: number;
}

/** The weights of one priority add up to about this. */
const weightSum = 1_000_000;
const healthy = 1;
/** gRPC for Java keeps calling the old instances after an empty list, so send port 0, where nothing listens. */
const nowhere: Locality = {
  zone: '',
  subZone: 'none',
  rank: 0,
  share: 1,
  instances: [{ address: '127.0.0.1', port: 0 }],
};
const writer = new WireWriter();

/**
 * The instances that xDS clients can call. One invalid address would make a client reject the whole service.
 *
 * @param onLeftOut Called for each omitted instance.
 */
export function usableInstances(set: ServiceSet, onLeftOut: (instance: Candidate, why: string) => void): Candidate[] {
  return set.set.instances.filter((instance) => {
    const why = problemOf(instance);
    if (why !== undefined) onLeftOut(instance, why);
    return why === undefined;
  });
}

function problemOf({ address }: Candidate): string | undefined {
  return isIP(address) !== 0 && !address.includes('%')
    ? undefined
    : 'xDS does not support host names; register an IP address';
}

/**
 * A ClusterLoadAssignment without its name. Route, zones and weights all become weights of localities in one cluster:
 * clients lose calls when the clusters of a route change.
 */
export function assignmentOf(
  usable: readonly Candidate[],
  set: ServiceSet,
  { isEnvoy, zone }: Pick<XdsNode, 'isEnvoy' | 'zone'>,
): Uint8Array {
  const listed = new Set(usable);
  const targets = routingAnswer(set.set, { zone, isUsable: (instance) => listed.has(instance) });
  const localities = usable.length === 0 && !isEnvoy ? [nowhere] : localitiesOf(targets);
  // Clients reject a gap between priorities.
  const ranks = [...new Set(localities.map(({ rank }) => rank))].sort((a, b) => a - b);
  writer.reset();
  for (const { instances, rank, share, subZone, zone: own } of localities) {
    const weight = Math.max(1, Math.round(share * weightSum));
    writer.beginMessage(2).beginMessage(1).string(2, own).string(3, subZone).endMessage();
    for (const { address, port } of instances) {
      writer.beginMessage(2).beginMessage(1).beginMessage(1).beginMessage(1).string(2, address).uintPresent(3, port);
      writer.endMessage().endMessage().endMessage().uint(2, healthy);
      // For static Envoy clusters that do not use locality weights.
      if (isEnvoy)
        writer
          .beginMessage(4)
          .uint(1, Math.ceil(weight / instances.length))
          .endMessage();
      writer.endMessage();
    }
    writer.beginMessage(3).uint(1, weight).endMessage().uint(5, ranks.indexOf(rank)).endMessage();
  }
  return writer.finish();
}

function localitiesOf(shares: readonly RoutingTarget<Candidate>[]): Locality[] {
  const localities = new Map<string, Locality>();
  for (const { instance, priority: rank, share } of shares) {
    const { version, weight, zone } = instance;
    const subZone = `${version} weight ${weight}`.trimStart();
    const key = `${rank} ${zone.length} ${zone}${subZone}`;
    const locality = localities.get(key) ?? { zone, subZone, rank, instances: [], share: 0 };
    localities.set(key, locality);
    locality.instances.push(instance);
    locality.share += share;
  }
  return [...localities.values()];
}
