import { X509Certificate } from 'node:crypto';
import type { TlsSource } from '../../daemon/net/tls.ts';
import type { MemberConfig } from '../config/config.ts';
import { parseHostPort } from '../../daemon/config/config-fields.ts';

/** Returns a test for whether a host name appears in this member's configuration or certificate. */
export function ownNames(
  { initialMembers, listen }: Pick<MemberConfig, 'initialMembers' | 'listen'>,
  source: TlsSource | undefined,
): (name: string) => boolean {
  const addresses = initialMembers.flatMap(({ clientAddress, peerAddress }) => [clientAddress, peerAddress]);
  const hosts = addresses.map((address) => parseHostPort(address)?.host ?? '');
  const listening = listen.web === '' ? [] : [listen.web.host];
  const names = new Set([...hosts, ...listening, ...listen.webNames].map(comparable));
  return (name) =>
    names.has(comparable(name)) ||
    // Read the certificate each time, since it may have been renewed.
    (source !== undefined &&
      new X509Certificate(source.material.certificate).checkHost(name, alternative) !== undefined);
}

/** Match only subject alternative names; the subject itself is just for display. */
const alternative = { subject: 'never' } as const;

function comparable(name: string): string {
  return name.toLowerCase().replace(/\.$/, '');
}
