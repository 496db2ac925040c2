import { X509Certificate } from 'node:crypto';
import { pemParts } from '../base/text/pem.ts';
import type { IdentitySet } from '../client/mutual-tls/identity-files.ts';
import { chainToRoot, rootIdOf } from '../domain/security/chains.ts';

/** What one version of the files says about itself. */
export interface OwnCertificate {
  readonly roots: readonly X509Certificate[];
  readonly rootIds: readonly string[];
  /** The trust domains that the roots name. */
  readonly rootDomains: readonly string[];
  /** The id of the root that the certificate descends from; undefined: of none of them. */
  readonly ownRoot: string | undefined;
  readonly validFromMs: number;
  readonly isForServers: boolean;
}

const serverAuth = '1.3.6.1.5.5.7.3.1';
const described = new WeakMap<IdentitySet, OwnCertificate>();

export function certificatesIn(pem: string): X509Certificate[] {
  return pemParts(pem)
    .filter((part) => part.startsWith('-----BEGIN CERTIFICATE'))
    .map((part) => new X509Certificate(part));
}

/** The trust domain of a CA that names one, as SPIRE's do. */
export function domainOfRoot({ subjectAltName = '' }: X509Certificate): string | undefined {
  return /^URI:spiffe:\/\/([a-z0-9._-]+)$/.exec(subjectAltName)?.[1];
}

/** The id of the root that the first certificate descends from. */
export function rootOfChain(
  [leaf, ...intermediates]: readonly X509Certificate[],
  roots: readonly X509Certificate[],
): string | undefined {
  const found = leaf && chainToRoot(leaf, intermediates, roots);
  return found && rootIdOf(found.root);
}

export function ownCertificateOf(set: IdentitySet): OwnCertificate {
  const known = described.get(set);
  if (known !== undefined) return known;
  const [chain, roots] = [certificatesIn(set.pem.cert), certificatesIn(set.pem.ca)];
  const own = {
    roots,
    rootIds: roots.map(rootIdOf),
    rootDomains: [...new Set(roots.flatMap((root) => domainOfRoot(root) ?? []))],
    ownRoot: rootOfChain(chain, roots),
    validFromMs: Date.parse(chain[0]?.validFrom ?? ''),
    // Node.js has the extended usages under this name. Without any, all are allowed.
    isForServers: chain[0]?.keyUsage?.includes(serverAuth) ?? true,
  };
  described.set(set, own);
  return own;
}
