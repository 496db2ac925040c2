import { BlockList, isIP } from 'node:net';
import { plainAddress } from '../../daemon/net/forwarded-address.ts';
import { BadRequest } from '../../frontends/consul/parameters.ts';

/** Consul's `http_config`. */
export class HttpRestrictions {
  readonly #blockedPrefixes: readonly string[];
  /** Undefined: everybody may write. */
  readonly #writers: BlockList | undefined;

  /** @param writers Networks that `checkedNetwork` has accepted. */
  constructor(blockedPrefixes: readonly string[], writers: readonly string[]) {
    this.#blockedPrefixes = blockedPrefixes;
    this.#writers = writers.length === 0 ? undefined : new BlockList();
    for (const [address = '', length] of writers.map((each) => each.split('/'))) {
      this.#writers?.addSubnet(address, Number(length), familyOf(address));
    }
  }

  /** The text of the 403, if there is one. @param path Decoded and normalized, with `/v1/`. */
  rejectionOf(method: string, path: string, remoteAddress: string): string | undefined {
    if (this.#blockedPrefixes.some((prefix) => path.startsWith(prefix))) {
      return 'Endpoint is blocked by agent configuration: see http_config.block_endpoints';
    }
    if (this.#writers === undefined || method === 'GET' || method === 'HEAD') return undefined;
    const address = plainAddress(remoteAddress).replace(/%.*/, '');
    if (isIP(address) !== 0 && this.#writers.check(address, familyOf(address))) return undefined;
    return 'Access is restricted: see http_config.allow_write_http_from';
  }
}

/** @throws BadRequest */
export function checkedNetwork(text: string): string {
  const [, address = '', length] = /^([^/%]+)\/(\d{1,3})$/.exec(text) ?? [];
  if (isIP(address) !== 0 && Number(length) <= (isIP(address) === 4 ? 32 : 128)) return text;
  throw new BadRequest(
    `http_config.allow_write_http_from: ${JSON.stringify(text)} is invalid; write a network, such as 127.0.0.0/8`,
  );
}

function familyOf(address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4';
}
