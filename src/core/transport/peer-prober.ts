import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { isError } from '../../base/is-error.ts';
import type { Clock } from '../../base/clock.ts';
import { SharedLookups } from './shared-lookups.ts';
import type { ProbeResult } from './types.ts';

/** TLS needs more round trips before the peer answers. */
const handshakeTurns = 3;

/** This machine has no route or address of that kind (mostly IPv6), so it has not tried. */
const untried: readonly string[] = ['ENETUNREACH', 'EADDRNOTAVAIL', 'EAFNOSUPPORT'];

const resets: readonly string[] = ['ECONNRESET', 'EPIPE'];

/**
 * Probes whether a peer is running. Its server speaks first (HTTP/2 begins with settings), so one byte proves that the
 * process lives. An accepted connection does not: the kernel accepts it even if the process hangs.
 */
export class PeerProber {
  readonly #clock: Clock;
  readonly #lookups = new SharedLookups();
  /** Functions that end the running probes. */
  readonly #open = new Set<() => void>();
  readonly #isSecured: boolean;
  #closed = false;

  /** @param isSecured Peers may use TLS. Then the prober must speak first. */
  constructor(clock: Clock, isSecured: boolean = false) {
    this.#clock = clock;
    this.#isSecured = isSecured;
  }

  /**
   * Never rejects. Resolves with 'silent' if the peer does not answer within `withinMs` (three times that with TLS), if
   * the address is invalid, or if this prober is closed.
   */
  probe(address: string, withinMs: number): Promise<ProbeResult> {
    const target = hostAndPort(address);
    if (this.#closed || target === undefined) return Promise.resolve('silent');
    return new Promise((resolve) => {
      let connected = false;
      const socket = connect({ ...target, lookup: this.#lookups.lookup });
      const settle = (result: ProbeResult): void => {
        timer.cancel();
        this.#open.delete(abandon);
        // Later calls have no effect.
        socket.destroy();
        resolve(result);
      };
      const abandon = (): void => settle('silent');
      const timer = this.#clock.setTimer(this.#isSecured ? withinMs * handshakeTurns : withinMs, abandon);
      this.#open.add(abandon);
      socket.on('connect', () => {
        connected = true;
        if (this.#isSecured) greet(socket, settle);
      });
      if (!this.#isSecured) socket.on('data', () => settle('open')).on('end', () => settle('reset'));
      socket.on('error', (error) => settle(connected ? whileOpen(error) : whileDialed(error)));
      socket.on('close', abandon);
    });
  }

  /** Ends running probes and closes their sockets. */
  close(): void {
    this.#closed = true;
    for (const abandon of this.#open) abandon();
  }
}

/** Any response proves that the process lives. A peer without TLS also answers, which TLS reports as an error. */
function greet(socket: Socket, settle: (result: ProbeResult) => void): void {
  const secured = connectTls({ socket, rejectUnauthorized: false, ALPNProtocols: ['h2'] });
  secured.on('secureConnect', () => settle('open'));
  secured.on('error', (error) => settle(/SSL|EPROTO/.test(codeOf(error)) ? 'open' : whileOpen(error)));
}

/** The connection was accepted before the error. */
function whileOpen(error: Error): ProbeResult {
  return resets.includes(codeOf(error)) ? 'reset' : 'silent';
}

/**
 * A name may have several addresses. It counts as refused if all addresses that could be tried have refused. A
 * connection that was accepted and reset at once counts as reset. An unreachable host (EHOSTUNREACH) or an unknown name
 * may return a moment later with the same process, so it counts as silent.
 */
function whileDialed(error: Error): ProbeResult {
  const each = error instanceof AggregateError ? (error.errors as readonly unknown[]) : [error];
  const tried = each.map(codeOf).filter((code) => !untried.includes(code));
  if (tried.length === 0 || !tried.every((code) => code === 'ECONNREFUSED' || resets.includes(code))) return 'silent';
  return tried.some((code) => resets.includes(code)) ? 'reset' : 'refused';
}

function codeOf(error: unknown): string {
  return isError(error) && 'code' in error ? String(error.code) : '';
}

/** Parses host:port, with IPv6 addresses in brackets. Returns undefined for anything else. */
function hostAndPort(address: string): { readonly host: string; readonly port: number } | undefined {
  const found = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(address);
  const host = found?.[1] ?? found?.[2] ?? '';
  const port = Number(found?.[3]);
  return host !== '' && port >= 1 && port <= 65_535 ? { host, port } : undefined;
}
