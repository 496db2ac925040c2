import { clientIn, memberIn } from '../../base/security/certificate-names.ts';
import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Clock } from '../../base/clock.ts';
import { isInForce, type ClientTlsOptions, mayBePlaintext } from '../../daemon/net/tls.ts';
import { anonymous, type Identity } from './identity.ts';

type Judged = Identity | { readonly refusal: string };

/** A property of the socket itself: HTTP/2 shows it through the proxy object that it gives out for a socket. */
const connectionId = Symbol('connection id');

/** What `ClientIdentities` calls a connection; '' if it does not know the connection. */
export function connectionIdOf(socket: object | undefined): string {
  return (socket as { readonly [connectionId]?: string } | undefined)?.[connectionId] ?? '';
}

/** Who is at the far end of each connection of one port. */
export class ClientIdentities {
  readonly #tls: ClientTlsOptions;
  readonly #clock: Clock;
  /** By connection id, since two connections may have the same remote address and port. */
  readonly #identities = new Map<string, Judged>();
  #added = 0;

  constructor(tls: ClientTlsOptions, clock: Clock) {
    this.#tls = tls;
    this.#clock = clock;
  }

  /** Finds out who has opened a connection, and remembers it until the connection closes. */
  add(socket: Socket): void {
    const id = String(++this.#added);
    Object.assign(socket, { [connectionId]: id });
    this.#identities.set(id, this.#judge(socket));
    socket.once('close', () => this.#identities.delete(id));
  }

  identityOf(id: string): Identity | undefined {
    const judged = this.#identities.get(id);
    return judged !== undefined && 'actor' in judged ? judged : undefined;
  }

  /** Why the connection alone allows no call; undefined: it does. */
  refusalOf(id: string): string | undefined {
    const judged = this.#identities.get(id);
    if (judged === undefined) return 'the connection of the client is gone';
    if ('refusal' in judged) return judged.refusal;
    const { expiresMs = Infinity } = judged;
    return expiresMs > this.#clock.wallMs() ? undefined : expired(expiresMs);
  }

  #judge(socket: Socket): Judged {
    const { allowsAnonymous, allowsPlaintext } = this.#tls;
    if (!(socket instanceof TLSSocket)) {
      if (mayBePlaintext(this.#tls, socket)) return { actor: anonymous };
      return { refusal: 'this member takes TLS only; give the client its ca.crt' };
    }
    const certificate = socket.getPeerX509Certificate();
    if (certificate === undefined) {
      if (allowsAnonymous || allowsPlaintext) return { actor: anonymous };
      return {
        refusal:
          'this member needs a certificate of the client or a token; an operator makes one: rollcall certs client NAME',
      };
    }
    return this.#judgeCertificate(certificate, socket.authorized, String(socket.authorizationError ?? ''));
  }

  #judgeCertificate(certificate: X509Certificate, isAuthorised: boolean, problem: string): Judged {
    const expiresMs = Date.parse(certificate.validTo);
    if (!isInForce(certificate, this.#clock.wallMs())) return { refusal: expired(expiresMs) };
    const { memberAuthorities } = this.#tls.source.material;
    const member = memberIn(certificate.subjectAltName);
    // Members ask one another to take them in.
    const isOfMember = memberAuthorities.some((pem) => certificate.verify(new X509Certificate(pem).publicKey));
    if (member !== undefined && isOfMember) return { actor: `member:${member}`, expiresMs };
    if (!isAuthorised) return { refusal: `the certificate of the client is not accepted: ${problem}` };
    const name = clientIn(certificate.subjectAltName);
    if (name !== undefined) return { actor: `cert:${name}`, expiresMs };
    return { refusal: 'the certificate of the client names no rollcall://client/NAME' };
  }
}

function expired(atMs: number): string {
  return `the certificate of the client was valid until ${new Date(atMs).toISOString()}; renew it`;
}
