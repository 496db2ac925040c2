import { millionths, priorities } from '../../domain/routing/routing.ts';
import type { Candidate } from '../../registry/routing/candidate.ts';
import type { ServiceSet } from '../../registry/routing/service-sets.ts';
import { WireWriter } from '../../base/encoding/wire-writer.ts';
import { hostProblem, type ResolvedHosts } from '../dns/hosts/host-resolver.ts';
import { localitiesOf, type Locality, type UsableInstances } from './localities.ts';
import type { XdsNode } from './node.ts';

const health = { healthy: 1, degraded: 5 } as const;
/** In percent. With the default of 140, Envoy moves calls to the next priority once 29 % of one are ejected. */
const overprovisioningFactor = 100_000;
/** gRPC for Java keeps calling the old instances after an empty list, so send port 0, where nothing listens. */
const nowhere: Locality = {
  zone: '',
  subZone: 'none',
  priority: priorities.called,
  share: 1,
  endpoints: [{ address: '127.0.0.1', port: 0 }],
};
const tlsProtocols: ReadonlySet<string> = new Set(['https', 'grpcs', 'wss']);
const writer = new WireWriter();

/**
 * The instances that xDS clients can call, and by id why they cannot call the others. One invalid address would make a
 * client reject the whole service.
 */
export function usableInstances(
  { set }: Pick<ServiceSet, 'set'>,
  hosts: Pick<ResolvedHosts, 'of'>,
  isPlaintext: boolean,
): { readonly usable: UsableInstances; readonly omitted: ReadonlyMap<string, string> } {
  const usable = new Map<Candidate, readonly string[]>();
  const omitted = new Map<string, string>();
  for (const instance of set.instances) {
    const { address, id, protocol } = instance;
    const addresses = hosts.of(address).addresses.filter((each) => !each.includes('%'));
    // Both families usually lead to the same machine, and many callers have no IPv6 route.
    const v4 = addresses.filter((each) => !each.includes(':'));
    if (isPlaintext && tlsProtocols.has(protocol)) {
      omitted.set(id, `Envoy would call its ${protocol} endpoint without TLS; see \`rollcall secure --help\``);
    } else if (addresses.length === 0) {
      omitted.set(id, hostProblem(address, hosts) ?? 'its address names a network interface');
    } else usable.set(instance, v4.length > 0 ? v4 : addresses);
  }
  return { usable, omitted };
}

/**
 * A ClusterLoadAssignment without its name. Route, zones and weights all become weights of localities in one cluster:
 * clients lose calls when the clusters of a route change.
 */
export function assignmentOf(
  usable: UsableInstances,
  set: Pick<ServiceSet, 'set'>,
  { isEnvoy, zone }: Pick<XdsNode, 'isEnvoy' | 'zone'>,
): Uint8Array {
  const localities = usable.size === 0 && !isEnvoy ? [nowhere] : localitiesOf(usable, set, zone);
  // Clients reject a gap between priorities. Envoy's retries move on to the next priority, so there the last resort
  // joins the previous one, as degraded endpoints: these get calls only while no healthy one is left.
  const levels = [...new Set(localities.map(({ priority }) => priority))].filter(
    (priority) => !isEnvoy || priority !== priorities.lastResort,
  );
  writer.reset();
  for (const { endpoints, priority, share, subZone, zone: own } of localities) {
    const weight = millionths(share);
    const endpointWeight = Math.ceil(weight / endpoints.length);
    const status = isEnvoy && priority >= priorities.lastResort ? health.degraded : health.healthy;
    writer.beginMessage(2).beginMessage(1).string(2, own).string(3, subZone).endMessage();
    for (const { address, port } of endpoints) {
      writer.beginMessage(2).beginMessage(1).beginMessage(1).beginMessage(1).string(2, address).uintPresent(3, port);
      writer.endMessage().endMessage().endMessage().uint(2, status);
      // For static Envoy clusters that do not use locality weights.
      if (isEnvoy) writer.beginMessage(4).uint(1, endpointWeight).endMessage();
      writer.endMessage();
    }
    const level = levels.findLastIndex((each) => each <= priority);
    writer.beginMessage(3).uint(1, weight).endMessage().uint(5, level).endMessage();
  }
  if (isEnvoy) writer.beginMessage(4).beginMessage(3).uint(1, overprovisioningFactor).endMessage().endMessage();
  return writer.finish();
}
