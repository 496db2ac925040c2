import { callableSet } from '../../domain/routing/callable-set.ts';
import { countCallable, gatewayInstance, gatewayProtocol, type RemoteSet } from '../../domain/routing/fallback.ts';
import type { Instance } from '../types.ts';
import { type Candidate, candidateOf } from './choosable.ts';
import type { ResolverOptions } from './resolver-types.ts';

export { gatewayProtocol };

/**
 * Groups instances by cluster, in fallback order. A cluster behind a gateway has that gateway as its only instance, and
 * is omitted unless the caller is a gateway too.
 */
export function placesOf(instances: Iterable<Instance>, options: ResolverOptions): RemoteSet<Candidate>[] {
  const byRank: Candidate[][] = [];
  for (const instance of instances) {
    const { elsewhere } = instance;
    const candidate = elsewhere && candidateOf(instance, options);
    // A member lists only a few clusters, so the array stays small.
    if (elsewhere && candidate) (byRank[Math.min(elsewhere.rank, 63)] ??= []).push(candidate);
  }
  return byRank.flatMap((all) => {
    const [first] = all;
    if (first?.instance.elsewhere === undefined) return [];
    const { cluster, gateway, stale: isStale } = first.instance.elsewhere;
    const set = callableSet(all);
    const place = { cluster, set, callable: countCallable(set), isStale };
    if (gateway === '') return [place];
    if (options.viaGateways !== true || set.instances.length === 0) return [];
    const entrance: Candidate = { instance: first.instance, ...gatewayInstance(cluster, gateway) };
    return [{ ...place, set: { ...callableSet([entrance]), degraded: set.degraded } }];
  });
}
