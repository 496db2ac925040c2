import { X509Certificate } from 'node:crypto';
import { isIPv6 } from 'node:net';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';

/** Replaces `checkServerIdentity`, which matches no IPv6 address in some releases of Node.js, such as 22.23.3. */
export function checkServerName(host: string, certificate: PeerCertificate): Error | undefined {
  const address = host.replace(/%.*/, '');
  if (isIPv6(address) && new X509Certificate(certificate.raw).checkIP(address) !== undefined) return undefined;
  return checkServerIdentity(host, certificate);
}
