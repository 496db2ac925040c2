import { isIP, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls, createSecureContext, type SecureContext } from 'node:tls';
import type { ProbeResult, ProbeTarget, HttpDetails } from '../health/probe.ts';
import { breakFailure, dialFailure, failures, isRejection, mostInformative } from './failures.ts';
import { checkGrpc } from './grpc-check.ts';
import { checkHttp } from './http-check.ts';

/** Connects to an IP address. */
export type Dial = (address: string, port: number) => Socket;

/** One probe. It ends with its first result, and then closes its socket. */
export class ProbeRun {
  readonly #target: ProbeTarget;
  readonly #dial: Dial;
  readonly #signal: AbortSignal | undefined;
  readonly #resolve: (result: ProbeResult) => void;
  readonly #endsAtMs: number;
  readonly #timer: NodeJS.Timeout;
  #socket: Socket | undefined;
  #isOver = false;

  constructor(
    target: ProbeTarget,
    dial: Dial,
    signal: AbortSignal | undefined,
    resolve: (result: ProbeResult) => void,
  ) {
    this.#target = target;
    this.#dial = dial;
    this.#signal = signal;
    this.#resolve = resolve;
    this.#endsAtMs = performance.now() + target.timeoutMs;
    this.#timer = setTimeout(this.#onTimeout, target.timeoutMs);
    signal?.addEventListener('abort', this.#onAbort);
    if (signal?.aborted === true) this.#onAbort();
  }

  readonly #onTimeout = (): void => {
    if (this.#socket === undefined) this.end({ unknown: 'the lookup of its name takes too long' });
    else this.#fail(failures.timeout);
  };

  readonly #onAbort = (): void => this.end({ unknown: 'aborted' });

  /** Only the first call has an effect. */
  end(result: ProbeResult): void {
    if (this.#isOver) return;
    this.#isOver = true;
    clearTimeout(this.#timer);
    this.#signal?.removeEventListener('abort', this.#onAbort);
    this.#socket?.destroy();
    this.#resolve(result);
  }

  readonly #fail = (failure: number, details?: HttpDetails): void => this.end({ failure, ...details });

  /** Checks the first address that accepts a connection. @param earlier Result of those that were tried already. */
  check([address, ...others]: readonly string[], earlier?: ProbeResult): void {
    if (this.#isOver) return;
    if (address === undefined) {
      this.end(earlier ?? { failure: failures.name });
      return;
    }
    const socket = this.#dial(address, this.#target.port);
    this.#socket = socket;
    let result: ProbeResult = { failure: failures.timeout };
    const tryNext = (): void => this.check(others, mostInformative(earlier, result));
    socket.on('error', (error) => {
      result = dialFailure(error);
      if (this.#target.kind === 'host' && isRejection(result)) this.#fail(failures.none);
    });
    socket.on('close', tryNext);
    socket.once('connect', () => {
      socket.off('close', tryNext).setTimeout(0);
      this.#talk(socket);
    });
    if (others.length === 0) return;
    // Leave part of the timeout for the other addresses.
    const leftMs = this.#endsAtMs - performance.now();
    socket.setTimeout(Math.max(1, leftMs / (others.length + 1)), () => socket.destroy());
  }

  #talk(socket: Socket): void {
    const { kind, tls } = this.#target;
    if (kind === 'tcp' || kind === 'host') {
      this.#fail(failures.none);
      return;
    }
    let broken: number = tls ? failures.tls : failures.protocol;
    const connection = tls ? secured(socket, this.#target) : socket;
    connection.once('secureConnect', () => {
      broken = failures.protocol;
    });
    connection.on('error', (error) => this.#fail(breakFailure(error, broken)));
    connection.on('close', () => this.#fail(broken));
    (kind === 'http' ? checkHttp : checkGrpc)(connection, this.#target, this.#fail);
  }
}

/** Has no CA certificates: they are slow to load, and probes do not verify certificates. */
let context: SecureContext | undefined;

function secured(socket: Socket, { kind, address, host, tlsName }: ProbeTarget): Duplex {
  const name = tlsName || host || address;
  context ??= createSecureContext({ ca: [] });
  return connectTls({
    socket,
    secureContext: context,
    rejectUnauthorized: false,
    ALPNProtocols: [kind === 'http' ? 'http/1.1' : 'h2'],
    ...(isIP(name) === 0 && { servername: name.replace(/\.$/, '') }),
  });
}
