import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { checkServerName } from '../../base/net/server-name.ts';
import type { Forwarded } from '../headers.ts';

export type InstanceTls = Pick<ConnectionOptions, 'checkServerIdentity' | 'servername'>;

/** The options of `node:https` for mutual TLS. */
export function httpOptions(mutual: ConnectionOptions): object {
  return { ALPNProtocols: ['http/1.1'], ...mutual };
}

/** Accepts a certificate for the instance's address or the service's name, unless the configuration has a name. */
export function instanceTls(service: string, { host, serverName }: Forwarded): InstanceTls {
  if (serverName) {
    const check: typeof checkServerName = (_, certificate) => checkServerName(serverName, certificate);
    return { checkServerIdentity: check, ...(isIP(serverName) === 0 && { servername: serverName }) };
  }
  if (host) return {};
  return {
    checkServerIdentity: (address, certificate) =>
      checkServerName(service, certificate) && checkServerName(address, certificate),
  };
}
