// Docker gives the address of an ended container to the next one, also while no sync runs, as after a reboot. So a
// gateway in a Docker network asks Docker's DNS before each new connection whether the container still has the address.
import dns from 'node:dns';
import { BlockList, isIPv4, type LookupFunction } from 'node:net';
import { networkInterfaces } from 'node:os';
import { callbackify } from 'node:util';
import type { PickedEndpoint } from '../client/resolve/resolver-types.ts';
import { containerIn } from '../domain/instances/container-endpoint.ts';

const dockerNameServer = '127.0.0.11';
/** Leaves time to connect if the engine hangs, although Node.js may notice a timeout only after twice as long. */
const queryMsMax = 750;
const containerHost = /^([0-9a-f]{12})\.([\d.]+)\.container\.invalid$/;

/**
 * The host to connect to, with `lookUpHost`. It names the container, so that pools keep the connections to two holders
 * of an address apart. With TLS, the certificate identifies the instance, possibly by its address.
 */
export function hostOf({ address, identity, name, protocol }: PickedEndpoint): string {
  const container = containerIn(name);
  if (container === undefined || protocol === 'https' || identity !== undefined || !isIPv4(address)) return address;
  return `${container}.${address}.container.invalid`;
}

export const lookUpHost: LookupFunction = (host, options, done) => {
  const [, container, address = ''] = containerHost.exec(host) ?? [];
  if (container === undefined) return dns.lookup(host, options, done);
  callbackify(checkAddress)(container, address, (error) =>
    done(error, options.all === true ? [{ address, family: 4 }] : address, 4),
  );
};

/** Throws if Docker names the network of the address, and the container does not have that address in it. */
async function checkAddress(container: string, address: string): Promise<void> {
  const own = dns.getServers().includes(dockerNameServer) ? ownAddressBeside(address) : undefined;
  if (own === undefined) return;
  // A resolver that is used again may cache, and Docker's records have a TTL of ten minutes.
  const resolver = new dns.promises.Resolver({ timeout: queryMsMax, tries: 1 });
  resolver.setServers([dockerNameServer]);
  const networks = await networkNames(resolver, own);
  for (const network of networks) {
    // Without the network, Docker returns only the address in the first one that both containers share.
    const addresses = await resolver.resolve4(`${container}.${network}`).catch((): string[] => []);
    if (addresses.includes(address)) return;
  }
  if (networks.length > 0)
    throw Object.assign(new Error(`Docker's DNS has no container ${container} there`), { code: 'NO_CONTAINER' });
}

/** The possible names of the network of an own address. None while the engine is silent, and so starts no container. */
async function networkNames(resolver: dns.promises.Resolver, own: string): Promise<readonly string[]> {
  const [name = ''] = await resolver.resolvePtr(`${own.split('.').reverse().join('.')}.in-addr.arpa`).catch(() => []);
  // It is CONTAINER.NETWORK, and both may have dots.
  return Array.from(name.matchAll(/\./g), ({ index }) => name.slice(index + 1));
}

function ownAddressBeside(address: string): string | undefined {
  const all = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  return all.find((own) => {
    if (own.family !== 'IPv4' || own.cidr === null) return false;
    const subnet = new BlockList();
    subnet.addSubnet(own.address, Number(own.cidr.split('/')[1]));
    return subnet.check(address);
  })?.address;
}
