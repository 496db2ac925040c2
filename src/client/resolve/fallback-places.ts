import { callableSet } from '../../base/instances/callable-set.ts';
import { countCallable, type RemoteSet } from '../../base/instances/fallback.ts';
import type { Instance } from '../types.ts';
import { type Candidate, candidateOf } from './choosable.ts';
import type { ResolverOptions } from './resolver-types.ts';

/** The protocol of an endpoint that is the gateway of another cluster. */
export const gatewayProtocol = 'rollcall-gateway';

/**
 * Groups instances by cluster, in fallback order. A cluster behind a gateway has that gateway as its only instance, and
 * is omitted unless the caller is a gateway too.
 */
export function placesOf(instances: Iterable<Instance>, options: ResolverOptions): RemoteSet<Candidate>[] {
  const byRank: Candidate[][] = [];
  for (const instance of instances) {
    const { elsewhere } = instance;
    const candidate = elsewhere && candidateOf(instance, options);
    // A member names a few clusters at most.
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
    return [{ ...place, set: { ...callableSet([gatewayOf(first, cluster, gateway)]), degraded: set.degraded } }];
  });
}

function gatewayOf({ instance }: Candidate, cluster: string, gateway: string): Candidate {
  const at = gateway.lastIndexOf(':');
  const address = gateway.slice(0, at).replace(/^\[(.*)\]$/, '$1');
  const endpoint = { name: 'gateway', protocol: gatewayProtocol, address, port: Number(gateway.slice(at + 1)) };
  const callable = { status: 0, failure: 0, drained: false, weight: 100 };
  return {
    ...endpoint,
    ...callable,
    id: `${cluster}/gateway`,
    cluster,
    zone: `${cluster}/`,
    version: '',
    incarnation: 0,
    instance,
  };
}
