import type { ConnectionOptions } from 'node:tls';
import { checkServerName, type NamedServer, namedServer } from '../../base/net/server-name.ts';
import type { Forwarded } from '../headers.ts';

/** The options of `node:https` for mutual TLS. */
export function httpOptions(mutual: ConnectionOptions): object {
  return { ALPNProtocols: ['http/1.1'], ...mutual };
}

/** Accepts a certificate for the instance's address or the service's name, unless the configuration has a name. */
export function instanceTls(service: string, { host, serverName }: Forwarded): NamedServer {
  if (serverName) return namedServer(serverName);
  if (host) return {};
  return {
    checkServerIdentity: (address, certificate) =>
      checkServerName(service, certificate) && checkServerName(address, certificate),
  };
}
