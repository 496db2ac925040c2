// Docker gives the address of an ended container to the next one, also while no sync runs, as after a reboot. So a
// gateway in a Docker network asks Docker's DNS before each new connection whether the container still has the address.
import dns from 'node:dns';
import { isIPv4, type LookupFunction } from 'node:net';
import type { PickedEndpoint } from '../client/resolve/resolver-types.ts';
import { retryLimits } from '../domain/balance/retries.ts';
import { containerIn } from '../domain/instances/container-endpoint.ts';

const dockerNameServer = '127.0.0.11';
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
  void hasAddress(container, address).then((has) => {
    if (has) done(null, options.all === true ? [{ address, family: 4 }] : address, 4);
    else
      done(Object.assign(new Error(`Docker's DNS has no container ${container} there`), { code: 'NO_CONTAINER' }), []);
  });
};

/** True if Docker cannot be asked: outside its networks, or while the engine is down and so starts no container. */
async function hasAddress(container: string, address: string): Promise<boolean> {
  if (!dns.getServers().includes(dockerNameServer)) return true;
  // A resolver that is used again may cache, and Docker's records have a TTL of ten minutes.
  const resolver = new dns.promises.Resolver({ timeout: retryLimits.connectMsMax, tries: 1 });
  resolver.setServers([dockerNameServer]);
  return resolver.resolve4(container).then(
    (addresses) => addresses.includes(address),
    (error: NodeJS.ErrnoException) => error.code === dns.CONNREFUSED,
  );
}
