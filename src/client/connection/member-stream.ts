import { must } from '../../base/assert.ts';
import type { Clock, Timer, TimerOptions } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import type { Encoded } from '../calls/answers.ts';
import { ClientError } from '../client-error.ts';
import { clientLimits } from '../limits.ts';
import { reopenPauseMs } from './backoff.ts';
import type { ByteStream } from './channel.ts';
import type { MemberPool, PooledMember } from './member-pool.ts';
import { asBuffer } from './methods.ts';

export interface MemberStreamOptions {
  readonly pool: MemberPool;
  readonly clock: Clock;
  readonly random: Random;
}

/** One stream to one member. */
export interface Connection {
  readonly member: PooledMember;
  readonly stream: ByteStream;
  readonly release?: () => void;
  readonly openedMs: number;
  hasReceived: boolean;
}

/** The protocol that runs on a MemberStream. It gets no events of former connections. */
export interface StreamHandler {
  open(member: PooledMember): Pick<Connection, 'release' | 'stream'>;
  /** Sends the first requests. */
  opened(connection: Connection): void;
  received(connection: Connection, bytes: Buffer): void;
  /** Drops the state of a connection, however it has ended. */
  closed?(): void;
  /** Called after `closed`. The stream stays closed unless the handler calls `retry`. */
  failed(error: ClientError, address: string): void;
  /** The time left until the connection fails. Infinity: no message is expected. */
  remainingMs(connection: Connection, silentMs: number): number;
  /** May return a description to replace "sent nothing for ... ms". */
  timedOut?(connection: Connection): string | void;
  /** A preferred member is available again. Default: reconnect at once. */
  preferredReturned?(): void;
  /** A connection that lasts this long resets the backoff. Default `streamLastedMsMin`. */
  readonly stableAfterMs?: number;
}

/** A stream that moves to the next member when it breaks or times out, and returns to a preferred one. */
export class MemberStream {
  readonly #options: MemberStreamOptions;
  readonly #handler: StreamHandler;
  #connection: Connection | undefined;
  /** The latest connection, which `retry` needs even after it has ended. */
  #latest: Connection | undefined;
  #silentSinceMs = 0;
  #timeoutTimer: Timer | undefined;
  #reopenTimer: Timer | undefined;
  #removeReturnListener: (() => void) | undefined;
  /** Consecutive failures. A message does not reset it: a broken member may send one. */
  #failures = 0;

  constructor(options: MemberStreamOptions, handler: StreamHandler) {
    this.#options = options;
    this.#handler = handler;
  }

  get connection(): Connection | undefined {
    return this.#connection;
  }

  /** Connects, unless the stream is open or waits for its next attempt. */
  start(): void {
    if (this.#connection === undefined && this.#reopenTimer === undefined) this.connect();
  }

  /** Replaces the connection, without waiting for the end of a backoff. */
  connect(): void {
    this.disconnect();
    const { clock, pool } = this.#options;
    const handler = this.#handler;
    const member = pool.current;
    const openedMs = clock.monotonicMs();
    const connection: Connection = { member, openedMs, hasReceived: false, ...handler.open(member) };
    this.#connection = this.#latest = connection;
    const { stream } = connection;
    stream.on('data', (bytes) => {
      if (connection !== this.#connection) return;
      connection.hasReceived = true;
      this.#silentSinceMs = clock.monotonicMs();
      handler.received(connection, bytes);
    });
    stream.on('error', (error) => this.fail(connection, ClientError.ofCall(error, member.address)));
    stream.on('status', () => this.leave(connection, 'ended the stream'));
    if (pool.isFallback(member)) {
      this.#removeReturnListener = pool.onReturn(() =>
        handler.preferredReturned === undefined ? this.connect() : handler.preferredReturned(),
      );
    }
    this.restartTimeout();
    handler.opened(connection);
  }

  /** Closes the connection, or cancels the next attempt. */
  disconnect(): void {
    const connection = this.#connection;
    this.#connection = undefined;
    this.#reopenTimer?.cancel();
    this.#reopenTimer = undefined;
    if (connection === undefined) return;
    this.#timeoutTimer?.cancel();
    this.#removeReturnListener?.();
    connection.stream.cancel();
    connection.release?.();
    this.#handler.closed?.();
  }

  /** Does nothing without a connection. */
  send(request: Encoded): void {
    this.#connection?.stream.write(asBuffer(request.finish()));
  }

  /** Does nothing if the connection has already ended, which any callback of the program may cause. */
  fail(connection: Connection, error: ClientError): void {
    if (connection !== this.#connection) return;
    this.disconnect();
    this.#handler.failed(error, connection.member.address);
  }

  /** Fails with BROKEN. The problem follows the member's address in the message. */
  leave(connection: Connection, problem: string): void {
    const { address } = connection.member;
    this.fail(connection, new ClientError('UNAVAILABLE', 'BROKEN', `${address} ${problem}`, { address }));
  }

  /** Connects to the next member after a backoff. */
  retry(error: ClientError): void {
    const { clock, pool, random } = this.#options;
    const { stableAfterMs = clientLimits.streamLastedMsMin } = this.#handler;
    const { member, openedMs } = must(this.#latest, 'a failed connection');
    pool.moveOn(member);
    if (clock.monotonicMs() - openedMs >= stableAfterMs) this.resetBackoff();
    this.connectAfter(reopenPauseMs(this.countFailure(), pool.size, error, random));
  }

  connectAfter(ms: number, options?: TimerOptions): void {
    this.#reopenTimer = this.#options.clock.setTimer(ms, () => this.connect(), options);
  }

  /** Returns the number of consecutive failures. */
  countFailure(): number {
    return ++this.#failures;
  }

  resetBackoff(): void {
    this.#failures = 0;
  }

  /** Restarts the idle timeout. Call it when the timeout may have become shorter. */
  restartTimeout(): void {
    const connection = this.#connection;
    if (connection === undefined) return;
    this.#silentSinceMs = this.#options.clock.monotonicMs();
    this.#checkAfter(connection, this.#handler.remainingMs(connection, 0));
  }

  #checkAfter(connection: Connection, ms: number): void {
    const { clock } = this.#options;
    this.#timeoutTimer?.cancel();
    if (ms === Infinity) return;
    // After a stall, timers run before the sockets are read, and one of them may have a message.
    const check = (): unknown => clock.nextTurn(() => this.#checkTimeout(connection));
    this.#timeoutTimer = clock.setTimer(Math.max(0, ms), check, { unref: true });
  }

  #checkTimeout(connection: Connection): void {
    if (connection !== this.#connection) return;
    const silentMs = this.#options.clock.monotonicMs() - this.#silentSinceMs;
    const remainingMs = this.#handler.remainingMs(connection, silentMs);
    if (remainingMs > 0) this.#checkAfter(connection, remainingMs);
    else this.leave(connection, this.#handler.timedOut?.(connection) ?? `sent nothing for ${Math.round(silentMs)} ms`);
  }
}
