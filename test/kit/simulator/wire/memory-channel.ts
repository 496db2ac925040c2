import type { AnswerCallback } from '../../../../src/client/connection/channel.ts';
import type { PendingCall } from './client-calls.ts';
import { MemoryClientCall, MemoryClientStream, unavailable } from './client-calls.ts';
import type { CallExtras, RawChannel } from './client-wire.ts';
import type { ConnectionOptions, MemoryConnection } from './memory-connection.ts';
import type { HostClock } from './pipe.ts';

/** The values that the client configures for grpc-js. */
const reconnectMsMin = 100;
const reconnectMsMax = 1_000;
const reconnectFactor = 1.6;

type Events = 'onReady' | 'onRejected' | 'onGoingAway' | 'onLost';

export interface MemoryChannelOptions {
  readonly clock: HostClock;
  /** `host:port`, for messages. */
  readonly address: string;
  /** See Reading. */
  readonly pauseMs: (path: string) => number;
  readonly dial: (events: Pick<ConnectionOptions, Events>) => MemoryConnection;
}

/**
 * A client channel to one address that behaves like grpc-js: it connects on the first call and reconnects when needed.
 * During the backoff, calls fail immediately with the last connection error.
 */
export class MemoryChannel implements RawChannel {
  readonly #options: MemoryChannelOptions;
  #connection: MemoryConnection | undefined;
  /** Connections that received GOAWAY and still have calls. */
  readonly #leaving = new Set<MemoryConnection>();
  #waiting: PendingCall[] = [];
  #failures = 0;
  #failure = '';
  #retryAtMs = 0;
  #closed = false;

  constructor(options: MemoryChannelOptions) {
    this.#options = options;
  }

  call(path: string, request: Buffer, callback: AnswerCallback, { timeoutMs }: CallExtras = {}): MemoryClientCall {
    const call = new MemoryClientCall(this.#options.clock, path, request, callback, timeoutMs);
    this.#begin(call);
    return call;
  }

  stream(path: string, { timeoutMs }: CallExtras = {}): MemoryClientStream {
    const stream = new MemoryClientStream(this.#options.clock, path, timeoutMs, this.#options.pauseMs);
    this.#begin(stream);
    return stream;
  }

  close(): void {
    this.#closed = true;
    this.#failWaiting('Channel closed before call started');
    this.#connection?.leave();
  }

  /** The client's process is gone. */
  kill(): void {
    this.#closed = true;
    this.#waiting = [];
    this.#connection?.killClient();
    for (const connection of this.#leaving) connection.killClient();
    this.#leaving.clear();
  }

  #begin(call: PendingCall): void {
    if (this.#closed) {
      call.finish(unavailable('Channel has been shut down'));
    } else if (this.#connection?.isReady === true) {
      this.#connection.begin(call);
    } else if (this.#connection === undefined && this.#options.clock.monotonicMs() < this.#retryAtMs) {
      call.finish(unavailable(this.#failure));
    } else {
      this.#waiting.push(call);
      this.#connection ??= this.#dial();
    }
  }

  #dial(): MemoryConnection {
    const connection: MemoryConnection = this.#options.dial({
      onReady: () => this.#ready(connection),
      onRejected: (cause) => this.#refused(cause),
      onGoingAway: () => this.#goingAway(connection),
      onLost: () => this.#lost(connection),
    });
    return connection;
  }

  #ready(connection: MemoryConnection): void {
    this.#failures = 0;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const call of waiting) if (!call.isOver) connection.begin(call);
    if (this.#closed) connection.leave();
  }

  #refused(cause: string): void {
    const { address, clock } = this.#options;
    this.#connection = undefined;
    this.#failure = `No connection established. Last error: Error: ${cause} ${address}. Resolution note: `;
    this.#retryAtMs =
      clock.monotonicMs() + Math.min(reconnectMsMax, reconnectMsMin * reconnectFactor ** this.#failures);
    this.#failures += 1;
    this.#failWaiting(this.#failure);
  }

  #goingAway(connection: MemoryConnection): void {
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    this.#leaving.add(connection);
    connection.leave();
  }

  #lost(connection: MemoryConnection): void {
    this.#leaving.delete(connection);
    if (this.#connection === connection) this.#connection = undefined;
  }

  #failWaiting(details: string): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const call of waiting) if (!call.isOver) call.finish(unavailable(details));
  }
}
