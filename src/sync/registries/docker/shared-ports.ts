// While the sync or a member is down, callers keep their addresses. Docker may give those to other containers, so only
// a port that no other service can have keeps a call from the wrong service.
import type { SourceRecord } from '../../connector.ts';
import { networkOwnerOf } from './container-watch.ts';
import { type Container, serviceLabel } from './docker-api.ts';

/** The ports that a service can get in a place: `the network NAME`, or an address of the host. */
interface Claim {
  readonly service: string;
  /** The id of the container that has the addresses. */
  readonly owner: string;
  readonly place: string;
  readonly first: number;
  readonly last: number;
}

/** Docker takes random ports from the kernel's ephemeral range, which is this one by default. */
const randomPorts = '32768-60999';
const namedServicesMax = 3;

export interface SharedPorts {
  /** The ids of the records whose registered address and port another service can get. */
  readonly ids: readonly string[];
  /** One for each group of such services. */
  readonly notes: readonly string[];
}

export function sharedPorts(
  services: ReadonlyMap<string, readonly SourceRecord[]>,
  containers: ReadonlyMap<string, Container>,
  hostAddress: string,
): SharedPorts {
  const all = [...containers.values()];
  const claims = all.flatMap((each) => claimsOf(each, containers.get(networkOwnerOf(each) ?? '') ?? each, hostAddress));
  const networks = new Map(
    all.flatMap(({ NetworkSettings }) =>
      Object.entries(NetworkSettings.Networks).map(
        ([name, { IPAddress }]) => [IPAddress, `the network ${name}`] as const,
      ),
    ),
  );
  const [ids, notes] = [new Set<string>(), new Set<string>()];
  for (const [service, records] of services) {
    // A sidecar has the same addresses, but cannot take a port that is in use there.
    const owners = new Set(claims.filter((each) => each.service === service).map(({ owner }) => owner));
    const others = claims.filter(({ owner }) => !owners.has(owner));
    const endpoints = records.flatMap((each) =>
      'endpoints' in each ? each.endpoints.map((one) => ({ ...one, id: each.id })) : [],
    );
    for (const { address, id, port } of endpoints) {
      const place = networks.get(address) ?? address;
      const sharing = others.filter((each) => each.place === place && each.first <= port && port <= each.last);
      const names = [...new Set([service, ...sharing.map((each) => each.service)])].sort();
      if (names.length === 1) continue;
      ids.add(id);
      notes.add(noteOf(names, place));
    }
  }
  return { ids: [...ids], notes: [...notes] };
}

/** @param owner The container whose network it uses. */
function claimsOf({ Config }: Container, owner: Container, hostAddress: string): readonly Claim[] {
  const service = Config.Labels[serviceLabel];
  if (!service) return [];
  const claim = (place: string, ports: string): Claim => {
    const [first = 0, last = first] = ports.split('-').map(Number);
    return { service, owner: owner.Id, place, first, last };
  };
  const { HostConfig, NetworkSettings } = owner;
  const own = [Config.Labels['rollcall.port'] ?? [], Object.keys(Config.ExposedPorts)].flat();
  const ports = own.flatMap((each) => /^(\d+)(?:\/tcp)?$/.exec(each)?.[1] ?? []);
  if (HostConfig.NetworkMode === 'host') return ports.map((port) => claim(hostAddress, port));
  // `--publish-all` assigns random ports without a request.
  const assigned = Object.entries(NetworkSettings.Ports).map(
    ([port, bindings]) => [port, bindings.map((each) => ({ ...each, HostPort: '' }))] as const,
  );
  const published = Object.entries({ ...Object.fromEntries(assigned), ...HostConfig.PortBindings }).flatMap(
    ([port, bindings]) => (port.endsWith('/tcp') ? bindings : []),
  );
  return [
    ...Object.keys(NetworkSettings.Networks).flatMap((name) => ports.map((port) => claim(`the network ${name}`, port))),
    ...published.map(({ HostIp, HostPort }) =>
      claim(['', '0.0.0.0'].includes(HostIp) ? hostAddress : HostIp, /^[1-9]/.test(HostPort) ? HostPort : randomPorts),
    ),
  ];
}

function noteOf(services: readonly string[], place: string): string {
  const named = services.slice(0, namedServicesMax).join(', ') + (services.length > namedServicesMax ? ', ...' : '');
  return (
    `${named} can get the same port of ${place}. Give each service its own, or a call can reach the wrong one while ` +
    'the sync or the member is down; docs/reference/sync.md#reused-addresses says when the gateway prevents that'
  );
}
