import { createHash, type X509Certificate } from 'node:crypto';

const depthMax = 8;

/** A root's name in commands and reports. */
export function rootIdOf(root: X509Certificate): string {
  return createHash('sha256').update(root.raw).digest('hex').slice(0, 16);
}

export function hasSigned(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return issuer.ca && certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/**
 * Follows the signatures from a certificate to one of the roots. It ignores dates and constraints, so it cannot replace
 * the check of a handshake.
 *
 * @returns `chain` begins with the certificate, and lacks the root. Undefined if no root is reached.
 */
export function chainToRoot(
  certificate: X509Certificate,
  intermediates: readonly X509Certificate[],
  roots: readonly X509Certificate[],
): { readonly chain: readonly X509Certificate[]; readonly root: X509Certificate } | undefined {
  const chain: X509Certificate[] = [];
  for (let next: X509Certificate | undefined = certificate; next !== undefined && chain.length < depthMax;) {
    const last: X509Certificate = next;
    chain.push(last);
    const root = roots.find((each) => hasSigned(each, last));
    if (root !== undefined) return { chain, root };
    next = intermediates.find((each) => !chain.includes(each) && hasSigned(each, last));
  }
  return undefined;
}
