import type { ServiceError } from '@grpc/grpc-js';
import type { Clock, Timer } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { rollcall } from '../../gen/rollcall.js';
import { backoffMs, reopenPauseMs } from '../connection/backoff.ts';
import type { ByteStream } from '../connection/channel.ts';
import { ClientError } from '../client-error.ts';
import { clientLimits } from '../limits.ts';
import type { PooledMember, MemberPool } from '../connection/member-pool.ts';
import { asBuffer, methods } from '../connection/methods.ts';
import { AckTimer } from './ack-timer.ts';
import { UselessAddresses } from '../connection/useless-addresses.ts';
import type { Watch, WatchFeed } from './watch.ts';

export interface WatchStreamOptions {
  readonly pool: MemberPool;
  readonly clock: Clock;
  readonly random: Random;
  readonly failFast: boolean;
}

/** One stream to one member. */
interface Connection {
  readonly member: PooledMember;
  readonly stream: ByteStream;
}

/**
 * All watches of a client on one stream, which opens with the first watch and ends with the last. If it breaks, falls
 * silent, or a watch on it cannot continue, it is reopened, on the next member if there is one. Every watch then
 * continues from the last change that it received.
 */
export class WatchStream implements WatchFeed {
  readonly #options: WatchStreamOptions;
  readonly #watches = new Set<Watch>();
  /** By the id on this stream. Ids are never reused, so that late batches of an old watch are ignored. */
  readonly #byId = new Map<number, Watch>();
  readonly #idOf = new Map<Watch, number>();
  readonly #acks: AckTimer<Watch>;
  #lastId = 0;
  #connection: Connection | undefined;
  /** Reopens after a break. */
  #reopenTimer: Timer | undefined;
  #silenceTimer: Timer | undefined;
  /** When the last message arrived, or since when one is expected. */
  #heardMs = 0;
  #openedMs = 0;
  /** The member has sent a message on this stream. */
  #isHeard = false;
  /** Consecutive streams without a message: busy members get more time. */
  #silentStreams = 0;
  /** Consecutive failures of short-lived streams. A batch does not reset it: a broken member may send one. */
  #failures = 0;
  /** Rejected watches since the last batch, if there is only one member. */
  #rejections = 0;
  readonly #useless: UselessAddresses;
  #closed = false;

  constructor(options: WatchStreamOptions) {
    this.#options = options;
    this.#useless = new UselessAddresses(options.pool.size, options.failFast);
    options.pool.onReturn(() => {
      if (!options.pool.isFallback(this.#connection?.member)) return;
      this.#disconnect();
      this.#open();
    });
    this.#acks = new AckTimer(options.clock, clientLimits.ackIntervalMs, (watch) => this.#ack(watch));
  }

  get watches(): number {
    return this.#watches.size;
  }

  add(watch: Watch): void {
    this.#watches.add(watch);
    const connection = this.#connection;
    if (connection !== undefined) {
      this.#create(connection, watch);
      // It may expect a message sooner than the other watches.
      this.#heardMs = this.#options.clock.monotonicMs();
      this.#watchSilence(connection);
    } else if (this.#reopenTimer === undefined) {
      this.#open();
    }
  }

  remove(watch: Watch): void {
    if (!this.#watches.delete(watch)) return;
    this.#cancel(watch);
    if (this.#watches.size === 0) this.#disconnect();
  }

  /** The reader of the watch has applied more: acknowledges that soon, together with other watches. */
  applied(watch: Watch): void {
    if (this.#connection !== undefined) this.#acks.add(watch);
  }

  restart(watch: Watch): void {
    this.#cancel(watch);
    if (this.#connection !== undefined) this.#create(this.#connection, watch);
  }

  /** Ends the stream and all watches. */
  close(): void {
    this.#closed = true;
    for (const watch of this.#watches) watch.close();
    this.#disconnect();
  }

  #open(): void {
    const { pool, clock } = this.#options;
    const member = pool.current;
    const connection: Connection = { member, stream: member.stream(methods.watch) };
    this.#connection = connection;
    const { stream } = connection;
    stream.on('data', (bytes: Buffer) => this.#receive(connection, bytes));
    stream.on('error', (error: ServiceError) => this.#broken(connection, ClientError.ofCall(error, member.address)));
    stream.on('status', () => this.#broken(connection, brokenBy(member, 'ended the stream')));
    this.#heardMs = this.#openedMs = clock.monotonicMs();
    this.#isHeard = false;
    this.#watchSilence(connection);
    for (const watch of this.#watches) this.#create(connection, watch);
  }

  /** Forgets the stream and everything on it. Later messages are ignored. */
  #disconnect(): void {
    const { stream } = this.#connection ?? {};
    this.#connection = undefined;
    this.#byId.clear();
    this.#idOf.clear();
    this.#acks.clear();
    this.#silenceTimer?.cancel();
    this.#reopenTimer?.cancel();
    this.#reopenTimer = undefined;
    stream?.cancel();
  }

  #create({ stream }: Connection, watch: Watch): void {
    this.#lastId += 1;
    this.#byId.set(this.#lastId, watch);
    this.#idOf.set(watch, this.#lastId);
    this.#send(stream, { create: watch.createMessage(this.#lastId) });
  }

  #cancel(watch: Watch): void {
    const watchId = this.#forget(watch);
    if (watchId !== undefined && this.#connection !== undefined)
      this.#send(this.#connection.stream, { cancel: { watchId } });
  }

  /** Later messages for it are ignored. */
  #forget(watch: Watch): number | undefined {
    const watchId = this.#idOf.get(watch);
    if (watchId === undefined) return undefined;
    this.#idOf.delete(watch);
    this.#byId.delete(watchId);
    return watchId;
  }

  #ack(watch: Watch): void {
    const watchId = this.#idOf.get(watch);
    const revision = watchId === undefined ? undefined : watch.takeAck();
    if (watchId === undefined || revision === undefined || this.#connection === undefined) return;
    this.#send(this.#connection.stream, { ack: { watchId, revision } });
  }

  #send(stream: ByteStream, request: rollcall.v1.WatchRequest.$Properties): void {
    stream.write(asBuffer(rollcall.v1.WatchRequest.encode(request).finish()));
  }

  #receive(connection: Connection, bytes: Buffer): void {
    if (connection !== this.#connection) return;
    const { member } = connection;
    this.#heardMs = this.#options.clock.monotonicMs();
    this.#isHeard = true;
    this.#silentStreams = 0;
    let response: rollcall.v1.WatchResponse;
    try {
      response = rollcall.v1.WatchResponse.decode(bytes);
    } catch (cause) {
      this.#broken(connection, ClientError.badAnswer(member.address, 'no WatchResponse', cause));
      return;
    }
    const watch = this.#byId.get(response.watchId);
    if (watch === undefined) return;
    const accepted = watch.accept(response, member.address);
    if (accepted === 'ended') {
      this.#forget(watch);
    } else if (accepted instanceof ClientError) {
      this.#forget(watch);
      this.#refused(connection, watch, accepted);
    } else {
      this.#rejections = 0;
      this.#useless.clear();
      this.#judgeAge(connection, response);
    }
  }

  /** A member without a leader keeps sending progress batches: only their age shows it. */
  #judgeAge(connection: Connection, { header }: rollcall.v1.WatchResponse): void {
    const ageMs = header?.ageMs ?? 0;
    if (ageMs <= clientLimits.watchAgeMsMax || this.#options.pool.size === 1) return;
    this.#broken(
      connection,
      brokenBy(connection.member, `has not heard a leader for over ${clientLimits.watchAgeMsMax} ms`),
    );
  }

  /** One watch cannot continue on this member. */
  #refused(connection: Connection, watch: Watch, error: ClientError): void {
    if (!error.retryable) {
      watch.fail(error);
    } else if (this.#options.pool.size > 1 || error.reason === 'BAD_ANSWER') {
      this.#broken(connection, error);
    } else {
      // There is no other member: retries only this watch.
      watch.interrupted(error);
      this.#rejections += 1;
      const pauseMs = backoffMs(this.#rejections, error.retryAfterMs, this.#options.random);
      this.#options.clock.setTimer(
        pauseMs,
        () => {
          if (this.#connection === connection && this.#watches.has(watch)) this.#create(connection, watch);
        },
        { unref: true },
      );
    }
  }

  #broken(connection: Connection, error: ClientError): void {
    if (connection !== this.#connection) return;
    this.#disconnect();
    const { pool, random, clock } = this.#options;
    pool.moveOn(connection.member);
    this.#useless.add(error, connection.member.address);
    this.#failThoseAtFault(error);
    for (const watch of this.#watches) watch.interrupted(error);
    if (this.#closed || this.#watches.size === 0) return;
    const lastedMs = clock.monotonicMs() - this.#openedMs;
    this.#failures = lastedMs < clientLimits.streamLastedMsMin ? this.#failures + 1 : 1;
    const pauseMs = reopenPauseMs(this.#failures, pool.size, error, random);
    this.#reopenTimer = clock.setTimer(pauseMs, () => {
      this.#reopenTimer = undefined;
      this.#open();
    });
  }

  /**
   * Ends watches after an error that a retry cannot fix: those without a batch so far, because one of them must have
   * caused it, or else all. With `failFast`, also if no member can be reached.
   */
  #failThoseAtFault(error: ClientError): void {
    if ((error.retryable || error.isForeign) && !this.#useless.areAll) return;
    const all = [...this.#watches];
    const { field = '' } = error;
    const suspects = all.filter((watch) => watch.unconfirmed && (watch.hasFilter || !field.includes('filter')));
    for (const watch of suspects.length > 0 || error.retryable ? suspects : all) {
      watch.fail(this.#useless.explain(error));
    }
  }

  /** The stream's idle timeout. */
  get #silenceMsMax(): number {
    const { watchSilenceMs, watchFirstWordMs, progressIntervalMs } = clientLimits;
    const watches = [...this.#watches];
    const quietMs = Math.min(...watches.map((watch) => watch.quietMs));
    const usualMs = Math.max(watchSilenceMs, quietMs + watchSilenceMs - progressIntervalMs);
    if (this.#isHeard || this.#options.pool.size === 1) return usualMs;
    // A new watch gets a snapshot at once; a resumed one gets nothing until something changes.
    const firstMs = Math.min(...watches.map((watch) => (watch.isResumed ? watch.quietMs : 0)));
    const rounds = Math.floor(this.#silentStreams / this.#options.pool.size);
    return Math.min(usualMs, firstMs + watchFirstWordMs * 2 ** Math.min(rounds, 8));
  }

  #watchSilence(connection: Connection): void {
    if (connection !== this.#connection) return;
    this.#silenceTimer?.cancel();
    const silentMs = this.#options.clock.monotonicMs() - this.#heardMs;
    const leftMs = this.#silenceMsMax - silentMs;
    if (leftMs > 0) {
      const { clock } = this.#options;
      // After a stall, timers run before the sockets are read, and one of them may have a message.
      const look = (): unknown => clock.nextTurn(() => this.#watchSilence(connection));
      this.#silenceTimer = clock.setTimer(leftMs, look, { unref: true });
      return;
    }
    if (!this.#isHeard) this.#silentStreams += 1;
    this.#broken(connection, brokenBy(connection.member, `sent nothing for ${Math.round(silentMs)} ms`));
  }
}

function brokenBy(member: PooledMember, what: string): ClientError {
  return new ClientError('UNAVAILABLE', 'BROKEN', `${member.address} ${what}`, { address: member.address });
}
