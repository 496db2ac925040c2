import { constants, type X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { Clock } from '../base/clock.ts';
import type { IdentitySet } from '../client/mutual-tls/identity-files.ts';
import { ownCertificateOf } from '../identity-keeper/own-certificate.ts';
import { relayLimits } from './limits.ts';

/** OpenSSL's trust settings in DER: trusted for clientAuth. */
const trustedForClients = Buffer.from('300c300a06082b06010505070302', 'hex');

/** Ends TLS on connections that another server has accepted. */
export class Handshakes {
  readonly #protocol: string;
  readonly #servers = new WeakMap<IdentitySet, Server>();
  readonly #waiting = new Map<string, (secured: TLSSocket) => void>();

  /** @param protocol The one to choose if the caller offers several by ALPN. */
  constructor(protocol: string) {
    this.#protocol = protocol;
  }

  /** A failed handshake closes the socket. The callback must check the caller's certificate. */
  begin(socket: Socket, set: IdentitySet, onSecured: (secured: TLSSocket) => void): void {
    const key = keyOf(socket);
    this.#waiting.set(key, onSecured);
    socket.once('close', () => this.#waiting.get(key) === onSecured && this.#waiting.delete(key));
    const server = this.#servers.get(set) ?? this.#serverOf(set);
    this.#servers.set(set, server);
    server.emit('connection', socket);
  }

  #serverOf(set: IdentitySet): Server {
    const server = createServer({
      ...set.pem,
      ca: ownCertificateOf(set).roots.map(anchorOf),
      requestCert: true,
      rejectUnauthorized: false,
      minVersion: 'TLSv1.2',
      // A resumed session would outlast its certificate.
      secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
      ALPNCallback: ({ protocols }) => (protocols.includes(this.#protocol) ? this.#protocol : protocols[0]),
    });
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    return server.on('secureConnection', (secured: TLSSocket) => {
      const onSecured = this.#waiting.get(keyOf(secured));
      this.#waiting.delete(keyOf(secured));
      if (onSecured === undefined) secured.destroy();
      else onSecured(secured);
    });
  }
}

/** Makes OpenSSL trust an intermediate CA without its root. The servers of Node.js ignore `allowPartialTrustChain`. */
function anchorOf({ raw }: X509Certificate): string {
  const lines = Buffer.concat([raw, trustedForClients])
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`;
}

function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

/** Begins a few handshakes in each turn of the event loop, and takes the callers' addresses in turn. */
export class HandshakeQueue {
  readonly #clock: Clock;
  readonly #waiting = new Map<string, Set<() => void>>();
  readonly #running = new Map<string, number>();
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns a function to call when the handshake has ended, or is no longer wanted. */
  add(address: string, begin: () => void): () => void {
    const own = this.#waiting.get(address) ?? new Set();
    let end = (): void => {
      if (own.delete(run) && own.size === 0) this.#waiting.delete(address);
    };
    const run = (): void => {
      const timer = this.#clock.setTimer(relayLimits.handshakeCountsMs, () => end());
      this.#count(address, 1);
      end = () => {
        end = () => undefined;
        timer.cancel();
        this.#count(address, -1);
        this.#schedule();
      };
      begin();
    };
    this.#waiting.set(address, own.add(run));
    this.#schedule();
    return () => end();
  }

  #count(address: string, change: number): void {
    const count = (this.#running.get(address) ?? 0) + change;
    if (count === 0) this.#running.delete(address);
    else this.#running.set(address, count);
  }

  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => {
      this.#isScheduled = false;
      let left: number = relayLimits.handshakesPerTurn;
      for (const [address, own] of this.#waiting) {
        if ((this.#running.get(address) ?? 0) >= relayLimits.handshakesPerAddress) continue;
        const [run] = own;
        this.#waiting.delete(address);
        if (run !== undefined && own.delete(run) && own.size > 0) this.#waiting.set(address, own);
        run?.();
        if (--left === 0) return this.#schedule();
      }
    });
  }
}
