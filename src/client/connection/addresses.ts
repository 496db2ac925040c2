import { isIPv6 } from 'node:net';
import { ClientError } from '../client-error.ts';
import { clientLimits } from '../limits.ts';

/**
 * Checks `host:port`, with an IPv6 address in brackets, and returns it.
 *
 * @throws ClientError INVALID_FIELD for anything else.
 */
export function checkedAddress(address: string, field: string = 'servers'): string {
  const [, bracketed, plain, port] = /^(?:\[([^\]]*)\]|([^:[\]\s/]+)):(\d{1,5})$/.exec(address) ?? [];
  const portNumber = Number(port);
  const isHost = bracketed === undefined ? plain !== undefined : isIPv6(bracketed);
  if (isHost && portNumber >= 1 && portNumber <= 65_535) return address;
  throw ClientError.invalidField(
    field,
    `"${address}" is not a valid address; write host:port, e.g. 127.0.0.1:7400 or [::1]:7400`,
  );
}

/** The host in `host:port`, without brackets. */
export function hostOf(address: string): string {
  return address.replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
}

/** A single member, then the three of the cluster that `npm start` runs. All on this machine. */
export const localServers = '127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420,127.0.0.1:7430';

/** As in ROLLCALL_SERVER: addresses separated by commas. */
export function splitAddresses(text: string): readonly string[] {
  return text.split(',').map((part) => part.trim());
}

/** The addresses of a client: at least one, without duplicates. */
export function checkedAddresses(addresses: readonly string[]): readonly string[] {
  const unique = [...new Set(addresses.map((each) => checkedAddress(each)))];
  if (unique.length === 0) throw ClientError.invalidField('servers', 'no address given; write host:port');
  if (unique.length > clientLimits.addressesMax) {
    const max = clientLimits.addressesMax;
    throw ClientError.invalidField('servers', `${unique.length} addresses, at most ${max} are allowed`);
  }
  return unique;
}
