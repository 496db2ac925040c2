// While the sync or a member is down, callers keep their addresses. Docker may give those to other containers, so only
// a port that no other service can have keeps a call from the wrong service.

/** The ports that Docker may give to a container, among addresses that it reuses. */
export interface PortPool {
  /** Such as `the network shop_default`, or an address of the host. */
  readonly place: string;
  readonly first: number;
  readonly last: number;
}

/** Docker takes random ports from the kernel's ephemeral range, which is this one by default. */
const randomPorts = '32768-60999';
const namedServicesMax = 3;

/** @param requested As in `docker run --publish`: a port, a range, or nothing for a random port. */
export function publishedPool(address: string, requested: string): PortPool {
  const [first = 0, last = first] = (requested === '' || requested === '0' ? randomPorts : requested)
    .split('-')
    .map(Number);
  return { place: address, first, last };
}

/** One note for each group of services that can get the same port in one place. */
export function sharedPortNotes(pools: readonly (readonly [service: string, pool: PortPool])[]): readonly string[] {
  // If ranges overlap, one has the first port of the other.
  const starts = new Map(pools.map(([, pool]) => [`${pool.first} ${pool.place}`, pool]));
  const notes = [...starts.values()].flatMap(({ first: port, place }) => {
    const sharing = pools.filter(([, each]) => each.place === place && each.first <= port && port <= each.last);
    const services = [...new Set(sharing.map(([service]) => service))].sort();
    if (services.length === 1) return [];
    const named = services.slice(0, namedServicesMax).join(', ') + (services.length > namedServicesMax ? ', ...' : '');
    return (
      `${named} can get the same port of ${place}. Give each service its own, or a call can reach the wrong one ` +
      'while the sync or the member is down; docs/reference/sync.md#reused-addresses says when the gateway prevents that'
    );
  });
  return [...new Set(notes)];
}
