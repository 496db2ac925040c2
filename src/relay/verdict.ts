import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import type { CallerRule } from '../domain/security/caller-rule.ts';
import { chainToRoot, rootIdOf } from '../domain/security/chains.ts';
import type { Proof } from '../domain/security/relays.ts';
import { callerText, serviceOfId, spiffeIdIn, trustDomainOf } from '../domain/security/spiffe-id.ts';
import { domainOfRoot } from '../identity-keeper/own-certificate.ts';

/** Who has opened a connection. */
export interface Peer {
  readonly proof: Proof;
  /** A SPIFFE ID, or else the address. */
  readonly name: string;
  /** With an identity: the id of its root. */
  readonly root?: string;
  /** In plaintext: it has connected in the mode open. */
  readonly beforeReport?: boolean;
}

const chainMax = 8;
const knownMax = 1_000;
/** For each list of roots, the callers by the fingerprints of their certificates. Undefined: it names no identity. */
const known = new WeakMap<readonly X509Certificate[], Map<string, Peer | undefined>>();

/** @param roots The present ones, which may be newer than those of the handshake. */
export function peerOf(socket: TLSSocket, address: string, roots: readonly X509Certificate[]): Peer {
  const fingerprint = socket.getPeerCertificate()?.fingerprint256;
  if (fingerprint === undefined) return { proof: 'no_certificate', name: address };
  if (!socket.authorized) {
    const isExpired = /^CERT_(?:HAS_EXPIRED|NOT_YET_VALID)$/.test(String(socket.authorizationError));
    return { proof: isExpired ? 'expired' : 'untrusted', name: address };
  }
  // Reading a whole chain is slow, and a caller can send hundreds of certificates. The handshake has verified it.
  const peers = known.get(roots) ?? new Map<string, Peer | undefined>();
  known.set(roots, peers);
  if (!peers.has(fingerprint)) {
    if (peers.size >= knownMax) peers.clear();
    peers.set(fingerprint, identityOf(socket, roots));
  }
  return peers.get(fingerprint) ?? { proof: 'untrusted', name: address };
}

function identityOf(socket: TLSSocket, roots: readonly X509Certificate[]): Peer | undefined {
  const chain: DetailedPeerCertificate[] = [];
  for (
    let next = socket.getPeerCertificate(true);
    next?.raw && chain.length < chainMax && !chain.includes(next);
    next = next.issuerCertificate
  )
    chain.push(next);
  const [leaf, ...intermediates] = chain.map(({ raw }) => new X509Certificate(raw));
  const id = leaf?.ca ? undefined : spiffeIdIn(leaf?.subjectAltName);
  if (leaf === undefined || id === undefined) return undefined;
  // A federated bundle also has the roots of partners, who must not issue our identities.
  const entitled = roots.filter((root) => [undefined, trustDomainOf(id)].includes(domainOfRoot(root)));
  const found = chainToRoot(leaf, intermediates, entitled);
  return found && { proof: 'identity', name: id, root: rootIdOf(found.root) };
}

export function admits(rule: CallerRule | undefined, { name, proof }: Peer): boolean {
  if (rule === undefined) return false;
  return rule.mode !== 'enforce' || (proof === 'identity' && rule.callers.includes(name));
}

export interface Rejection {
  /** For the header `rollcall-rejected`. */
  readonly reason: string;
  readonly text: string;
}

const getIdentity = 'start the caller with `rollcall run --identity` or `rollcall identity`';
const problems = {
  plaintext: `accepts only TLS; ${getIdentity}`,
  no_certificate: `needs a client certificate; ${getIdentity}`,
  expired:
    'rejects the certificate, which has expired or is not valid yet; see `rollcall problems`, and compare the clocks',
  untrusted:
    'does not accept the certificate; it needs a root of its trust domain, exactly one URI, and the usage clientAuth',
} as const;

/** It tells the caller nothing about the list, except that it is not on it. */
export function rejectionOf(service: string, rule: CallerRule | undefined, { name, proof }: Peer): Rejection {
  if (proof !== 'identity') return { reason: proof.replace('_', '-'), text: `${service} ${problems[proof]}` };
  const { namespace = 'default' } = serviceOfId(rule?.identity ?? '') ?? {};
  const command = `rollcall callers ${service} --allow ${rule ? callerText(name, rule) : name}${namespace === 'default' ? '' : ` --namespace ${namespace}`}`;
  return { reason: 'not-listed', text: `${service} does not allow ${name}; an administrator can run \`${command}\`` };
}
