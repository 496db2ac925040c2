// Docker gives the address of an ended container to the next one, also while no sync runs, as after a reboot. So a
// gateway in a Docker network asks Docker's DNS for each new connection whether the container still has the address.
import dns from 'node:dns';
import { BlockList, isIPv4, type LookupFunction } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { callbackify } from 'node:util';
import type { buildConnector } from 'undici';
import type { PickedEndpoint } from '../client/resolve/resolver-types.ts';
import { containerIn, unconfirmedIn } from '../domain/instances/container-endpoint.ts';

const dockerNameServer = '127.0.0.11';
/** While the engine hangs, each new connection waits for this; Node.js may take up to three times as long. */
const queryMsMax = 500;
const containerHost = /^([0-9a-f]{12})\.([\d.]+)\.container\.invalid$/;

/**
 * The host to connect to, with `lookUpHost`. It names the container, so that pools keep the connections to two holders
 * of an address apart. With TLS, the certificate identifies the instance, possibly by its address.
 */
export function hostOf({ address, identity, name, protocol }: Omit<PickedEndpoint, 'done'>): string {
  const container = containerIn(name);
  if (container === undefined || protocol === 'https' || identity !== undefined || !isIPv4(address)) return address;
  return `${container}.${address}.container.invalid`;
}

/** The address for `Host` and `:authority`, which stays the same while the sync has withdrawn it. */
export function shownAddress(address: string): string {
  return unconfirmedIn(address)?.address ?? address;
}

/** Undefined: the host names no container. `isUnconfirmed`: no sync vouches for the address. */
function containerAt(host: string) {
  const unconfirmed = unconfirmedIn(host);
  if (unconfirmed !== undefined) return { ...unconfirmed, isUnconfirmed: true };
  const [, container, address = ''] = containerHost.exec(host) ?? [];
  return container === undefined ? undefined : { container, address, isUnconfirmed: false };
}

export const lookUpHost: LookupFunction = (host, options, done) => {
  const { address } = containerAt(host) ?? {};
  if (address === undefined) return dns.lookup(host, options, done);
  process.nextTick(done, null, options.all === true ? [{ address, family: 4 }] : address, 4);
};

/** Wraps a connector of undici, so that it passes a connection on only after `confirmHost`. */
export function confirming(connect: buildConnector.connector): buildConnector.connector {
  return (wish, connected) =>
    connect(wish, (...result) => {
      const [, socket] = result;
      if (!socket) return connected(...result);
      confirmHost(wish.hostname, (error) => {
        if (error === null && !socket.destroyed) return connected(null, socket);
        socket.destroy();
        connected(error ?? Object.assign(new Error('the connection was closed'), { code: 'ECONNRESET' }), null);
      });
    });
}

/**
 * Call it on a new connection, before its first call. An earlier check would not do: while the kernel repeats an
 * attempt to connect, the address can pass to another container.
 */
export function confirmHost(host: string, done: (error: Error | null) => void): void {
  const found = containerAt(host);
  if (found === undefined) done(null);
  else callbackify(checkAddress)(found.container, found.address, found.isUnconfirmed, done);
}

/** Throws if the container has ended or has another address in that network, or if nobody vouches for the address. */
async function checkAddress(container: string, address: string, isUnconfirmed: boolean): Promise<void> {
  const subnet = dns.getServers().includes(dockerNameServer) ? ownSubnetWith(address) : undefined;
  if (subnet === undefined ? isUnconfirmed : await hasLeft(container, address, subnet, isUnconfirmed))
    throw Object.assign(new Error(`Docker's DNS has no container ${container} there`), { code: 'NO_CONTAINER' });
}

/** @param ifSilent The result if Docker does not respond. */
async function hasLeft(container: string, address: string, subnet: BlockList, ifSilent: boolean): Promise<boolean> {
  // Docker passes an unknown name on to other servers, so only a name that it knows shows whether it responds.
  const own = addressesOf(hostname());
  // This is its address in the first network that both containers share, which may be another one.
  const [found] = await addressesOf(container);
  return found === undefined ? ifSilent || (await own).length > 0 : found !== address && subnet.check(found);
}

function addressesOf(name: string): Promise<readonly string[]> {
  // A resolver that is used again may cache, and Docker's records have a TTL of ten minutes.
  const resolver = new dns.promises.Resolver({ timeout: queryMsMax, tries: 1 });
  resolver.setServers([dockerNameServer]);
  return resolver.resolve4(name).catch(() => []);
}

function ownSubnetWith(address: string): BlockList | undefined {
  for (const own of Object.values(networkInterfaces()).flatMap((each) => each ?? [])) {
    if (own.family !== 'IPv4' || own.cidr === null) continue;
    const subnet = new BlockList();
    subnet.addSubnet(own.address, Number(own.cidr.split('/')[1]));
    if (subnet.check(address)) return subnet;
  }
  return undefined;
}
