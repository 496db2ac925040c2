import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, TLSSocket } from 'node:tls';
import { isLoopback } from '../../base/net/loopback.ts';
import type { Clock } from '../../base/clock.ts';

/** A member's certificate and trusted CAs, as PEM. Each CA entry is one certificate. */
export interface TlsMaterial {
  readonly certificate: string;
  readonly key: string;
  readonly memberAuthorities: readonly string[];
  /** Empty: client certificates are not trusted. */
  readonly clientAuthorities: readonly string[];
}

/** The files may be renewed at any time. Read `material` at each use; a server also needs `onChange`. */
export interface TlsSource {
  readonly material: TlsMaterial;
  onChange(listener: () => void): void;
}

/**
 * Calls `listener` when the CAs for these callers change. Member CAs also apply to the client port.
 *
 * @param listener `isWithdrawn` means that a CA was removed. Open connections still have the identity it certified.
 */
export function onCaChange(
  source: TlsSource,
  callers: TlsAcceptorOptions['callers'],
  listener: (isWithdrawn: boolean) => void,
): void {
  const present = (): readonly string[] => {
    const { memberAuthorities, clientAuthorities } = source.material;
    const ofMembers = memberAuthorities.map((authority) => `members ${authority}`);
    return callers === 'members' ? ofMembers : [...ofMembers, ...clientAuthorities];
  };
  let last = present();
  source.onChange(() => {
    const before = last;
    last = present();
    const isWithdrawn = before.some((authority) => !last.includes(authority));
    if (isWithdrawn || last.some((authority) => !before.includes(authority))) listener(isWithdrawn);
  });
}

/** How a member uses TLS. */
export interface TlsOptions {
  readonly source: TlsSource;
  /** Accepts plaintext as well, and uses it if the other side has no TLS yet. */
  readonly allowsPlaintext: boolean;
}

/** TLS handshake timeout. */
const handshakeMsMax = 5_000;

/** The first byte of a TLS connection. */
export const tlsHandshake = 0x16;

/** A resumed session still counts as authorised after its certificate has expired, so check the dates. */
export function isWithinValidity({ validFrom, validTo }: X509Certificate, wallMs: number): boolean {
  return Date.parse(validFrom) <= wallMs && wallMs < Date.parse(validTo);
}

export interface TlsAcceptorOptions {
  readonly source: TlsSource;
  /** `members`: the handshake fails without a member's certificate. `clients`: the owner checks the caller. */
  readonly callers: 'members' | 'clients';
  readonly protocol: 'h2' | 'http/1.1';
  readonly onConnection: (socket: TLSSocket) => void;
}

/**
 * Performs the TLS handshake on connections that another server accepted. Closes them when a CA is removed, so that
 * callers must reconnect with a certificate from a remaining CA.
 */
export class TlsAcceptor {
  readonly #server: Server;
  /** Holds both the raw socket of each connection and, after the handshake, its TLS socket. */
  readonly #sockets = new Set<Socket>();

  constructor({ source, callers, protocol, onConnection }: TlsAcceptorOptions) {
    const context = (): object => {
      const { certificate, key, clientAuthorities, memberAuthorities } = source.material;
      return { cert: certificate, key, ca: [...(callers === 'members' ? memberAuthorities : clientAuthorities)] };
    };
    this.#server = createServer(
      {
        ...context(),
        requestCert: true,
        rejectUnauthorized: callers === 'members',
        minVersion: 'TLSv1.2',
        ALPNProtocols: [protocol],
        handshakeTimeout: handshakeMsMax,
      },
      (socket) => {
        this.#hold(socket);
        onConnection(socket);
      },
    );
    this.#server.on('tlsClientError', (_error, socket) => socket.destroy());
    source.onChange(() => this.#server.setSecureContext(context()));
    onCaChange(source, callers, (isWithdrawn) => {
      for (const socket of this.#sockets) {
        // An untrusted caller may have a certificate from the new CA.
        if (isWithdrawn || (socket instanceof TLSSocket && !socket.authorized)) socket.destroy();
      }
    });
  }

  take(socket: Socket): void {
    this.#hold(socket);
    this.#server.emit('connection', socket);
  }

  #hold(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
  }
}

/**
 * Reads the first bytes of a connection to detect its protocol, and puts them back. Closes the connection if they do
 * not arrive in time.
 */
export function firstBytes(
  socket: Socket,
  { clock, count, withinMs }: { readonly clock: Clock; readonly count: number; readonly withinMs: number },
  onBytes: (bytes: Buffer) => void,
): void {
  const timer = clock.setTimer(withinMs, () => socket.destroy(), { unref: true });
  const onError = (): void => void socket.destroy();
  const onReadable = (): void => {
    const bytes = socket.read(count) as Buffer | null;
    if (bytes === null) return;
    release();
    socket.unshift(bytes);
    onBytes(bytes);
  };
  const release = (): void => {
    timer.cancel();
    socket.off('readable', onReadable).off('error', onError).off('end', onError).off('close', release);
  };
  socket.on('readable', onReadable).on('error', onError).on('end', onError).on('close', release);
}

export interface ClientTlsOptions extends TlsOptions {
  /** Clients need no certificate. */
  readonly allowsAnonymous: boolean;
  /** Accepts plaintext from loopback addresses. Set it to false if such traffic may come from a proxy. */
  readonly allowsLocalPlaintext: boolean;
  /** HTTP requests in plaintext are read, and need a token. A browser on Docker's host looks like another machine. */
  readonly acceptsPlaintextTokens?: boolean | undefined;
}

/** Whether a client may use this connection without TLS. */
export function mayBePlaintext(tls: ClientTlsOptions, { remoteAddress = '' }: Socket): boolean {
  return tls.allowsPlaintext || (tls.allowsLocalPlaintext && isLoopback(remoteAddress));
}
