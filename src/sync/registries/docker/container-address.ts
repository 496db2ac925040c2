// Chooses the address at which callers reach a container. Where that would be a guess, it gives a reason instead.
import { isIPv4 } from 'node:net';
import { isLoopback } from '../../../base/net/loopback.ts';
import { containerEndpointName } from '../../../domain/instances/container-endpoint.ts';
import { networkOwnerOf } from './container-watch.ts';
import { type Container, shortId } from './docker-api.ts';

export interface Surroundings {
  /** All known containers, by id. */
  readonly containers: ReadonlyMap<string, Container>;
  /** The container of the sync. */
  readonly own: Container | undefined;
  /** The settings of these names; '': none. */
  readonly hostAddress: string;
  readonly network: string;
}

type Attachment = Container['NetworkSettings']['Networks'][string];

export type Reached =
  { readonly address: string; readonly port: number; readonly name?: string } | { readonly reason: string };

export function addressOf(container: Container, port: number, surroundings: Surroundings): Reached {
  const { containers, hostAddress, network, own } = surroundings;
  const owner = ownerOf(container, containers);
  if (owner === undefined) return { reason: 'the container whose network it uses has stopped; restart both' };
  const { Labels } = container.Config;
  const labelled = Labels['rollcall.network'];
  if (labelled === undefined && owner.HostConfig.NetworkMode === 'host') {
    if (hostAddress !== '') return { address: hostAddress, port };
    return { reason: "it uses the host's network; start the sync with --host-address" };
  }
  if (labelled === undefined && hostAddress !== '') return publishedAt(owner, port, hostAddress);

  const addresses = addressesOf(owner);
  const names = [...addresses.keys()];
  if (names.length === 0) return { reason: 'it has no IPv4 address; connect it to a network' };
  const first = (candidates: readonly string[], reason: string): Reached => {
    const [found] = candidates.flatMap((name) => addresses.get(name) ?? []);
    if (found === undefined) return { reason: `${reason}; it is in ${names.join(', ')}` };
    const { Aliases, DNSNames, IPAddress: address } = found;
    const id = shortId(owner.Id);
    // The engines of other hosts may not know the id.
    const isInDns = hostAddress === '' && [...Aliases, ...DNSNames].includes(id);
    return { address, port, ...(isInDns && { name: containerEndpointName(id) }) };
  };
  const shared = [...addressesOf(own && ownerOf(own, containers)).keys()];
  const wanted = labelled ?? network;
  if (wanted !== '') {
    const inProject = `${Labels['com.docker.compose.project']}_${wanted}`;
    // The engine also has the containers of other projects, in networks that the callers lack.
    const isOfCallers = (name: string): boolean =>
      hostAddress !== '' || shared.length === 0 || shared.includes(name) || name === network;
    return first(
      [inProject, wanted].filter(isOfCallers),
      `connect it and the sync to the network ${wanted}, or name another in the label rollcall.network`,
    );
  }
  if (shared.length > 0) return first(shared, 'connect it to a network of the sync, or the sync to one of its own');
  return first(
    names.length === 1 ? names : [],
    "name its callers' network in the label rollcall.network, or by --network",
  );
}

/** The container that has the addresses. After a restart of that one, the other is left without a network. */
function ownerOf(container: Container, containers: Surroundings['containers']): Container | undefined {
  const id = networkOwnerOf(container);
  if (id === undefined) return container;
  const owner = containers.get(id);
  if (owner === undefined || Date.parse(owner.State.StartedAt) > Date.parse(container.State.StartedAt))
    return undefined;
  return ownerOf(owner, containers);
}

/** By network, sorted by name. */
function addressesOf(container: Container | undefined): ReadonlyMap<string, Attachment> {
  const networks = Object.entries(container?.NetworkSettings.Networks ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
  return new Map(networks.filter(([, { IPAddress }]) => IPAddress !== ''));
}

function publishedAt({ NetworkSettings }: Container, port: number, hostAddress: string): Reached {
  const bindings = (NetworkSettings.Ports[`${port}/tcp`] ?? [])
    .filter(({ HostIp }) => HostIp === '' || isIPv4(HostIp))
    .map(({ HostIp, HostPort }) => ({
      address: ['', '0.0.0.0'].includes(HostIp) ? hostAddress : HostIp,
      port: Number(HostPort),
    }))
    .sort((a, b) => a.port - b.port);
  const chosen =
    bindings.find(({ address }) => address === hostAddress) ?? bindings.find(({ address }) => !isLoopback(address));
  const state = bindings.length === 0 ? 'is not published' : 'is published only on loopback';
  return chosen ?? { reason: `its port ${port} ${state}; publish it on ${hostAddress}, or on all addresses` };
}
