import { X509Certificate } from 'node:crypto';
import { isIP, isIPv6 } from 'node:net';
import { checkServerIdentity, type ConnectionOptions, type PeerCertificate } from 'node:tls';

/** Replaces `checkServerIdentity`, which matches no IPv6 address in some releases of Node.js, such as 22.23.3. */
export function checkServerName(host: string, certificate: PeerCertificate): Error | undefined {
  const address = host.replace(/%.*/, '');
  if (isIPv6(address) && new X509Certificate(certificate.raw).checkIP(address) !== undefined) return undefined;
  return checkServerIdentity(host, certificate);
}

export type NamedServer = Pick<ConnectionOptions, 'checkServerIdentity' | 'servername'>;

/** The options that require a certificate for `name`. Node.js throws if it is to send an address as the name. */
export function namedServer(name: string): NamedServer {
  const check: typeof checkServerName = (_, certificate) => checkServerName(name, certificate);
  return { checkServerIdentity: check, ...(isIP(name) === 0 && { servername: name }) };
}
