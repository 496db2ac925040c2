import { rollcall } from '../../gen/rollcall.js';
import { backoffMs } from '../connection/backoff.ts';
import { ClientError } from '../client-error.ts';
import { clientLimits } from '../limits.ts';
import { methods } from '../connection/methods.ts';
import { AckTimer } from './ack-timer.ts';
import { UselessAddresses } from '../connection/useless-addresses.ts';
import type { Watch, WatchFeed } from './watch.ts';
import { type Connection, MemberStream, type MemberStreamOptions } from '../connection/member-stream.ts';

export interface WatchStreamOptions extends MemberStreamOptions {
  readonly failFast: boolean;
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
  readonly #stream: MemberStream;
  #lastId = 0;
  /** Consecutive streams without a message: busy members get more time. */
  #silentStreams = 0;
  /** Rejected watches since the last batch, if there is only one member. */
  #rejections = 0;
  readonly #useless: UselessAddresses;
  #closed = false;

  constructor(options: WatchStreamOptions) {
    this.#options = options;
    this.#useless = new UselessAddresses(options.pool.size, options.failFast);
    this.#stream = new MemberStream(options, {
      open: (member) => ({ stream: member.stream(methods.watch) }),
      opened: () => {
        for (const watch of this.#watches) this.#create(watch);
      },
      received: (connection, bytes) => this.#receive(connection, bytes),
      closed: () => {
        this.#byId.clear();
        this.#idOf.clear();
        this.#acks.clear();
      },
      failed: (error, address) => this.#failed(error, address),
      remainingMs: (connection, silentMs) => this.#silenceMsMax(connection) - silentMs,
      timedOut: ({ hasReceived }) => {
        if (!hasReceived) this.#silentStreams += 1;
      },
    });
    this.#acks = new AckTimer(options.clock, clientLimits.ackIntervalMs, (watch) => this.#ack(watch));
  }

  get watches(): number {
    return this.#watches.size;
  }

  add(watch: Watch): void {
    this.#watches.add(watch);
    if (this.#stream.connection === undefined) return this.#stream.start();
    this.#create(watch);
    // The new watch may need a shorter timeout than the others.
    this.#stream.restartTimeout();
  }

  remove(watch: Watch): void {
    if (!this.#watches.delete(watch)) return;
    this.#cancel(watch);
    if (this.#watches.size === 0) this.#stream.disconnect();
  }

  /** The reader of the watch has applied more: acknowledges that soon, together with other watches. */
  applied(watch: Watch): void {
    if (this.#stream.connection !== undefined) this.#acks.add(watch);
  }

  restart(watch: Watch): void {
    this.#cancel(watch);
    if (this.#stream.connection !== undefined) this.#create(watch);
  }

  /** Ends the stream and all watches. */
  close(): void {
    this.#closed = true;
    for (const watch of this.#watches) watch.close();
    this.#stream.disconnect();
  }

  #create(watch: Watch): void {
    this.#lastId += 1;
    this.#byId.set(this.#lastId, watch);
    this.#idOf.set(watch, this.#lastId);
    this.#send({ create: watch.createMessage(this.#lastId) });
  }

  #cancel(watch: Watch): void {
    const watchId = this.#forget(watch);
    if (watchId !== undefined) this.#send({ cancel: { watchId } });
  }

  /** Removes the watch, so that later messages for it are ignored. */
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
    if (watchId === undefined || revision === undefined) return;
    this.#send({ ack: { watchId, revision } });
  }

  #send(request: rollcall.v1.WatchRequest.$Properties): void {
    this.#stream.send(rollcall.v1.WatchRequest.encode(request));
  }

  #receive(connection: Connection, bytes: Buffer): void {
    const { member } = connection;
    this.#silentStreams = 0;
    let response: rollcall.v1.WatchResponse;
    try {
      response = rollcall.v1.WatchResponse.decode(bytes);
    } catch (cause) {
      this.#stream.fail(connection, ClientError.badAnswer(member.address, 'no WatchResponse', cause));
      return;
    }
    const watch = this.#byId.get(response.watchId);
    if (watch === undefined) return;
    const accepted = watch.accept(response, member.address);
    if (accepted === 'ended') {
      this.#forget(watch);
    } else if (accepted instanceof ClientError) {
      this.#forget(watch);
      this.#rejected(connection, watch, accepted);
    } else {
      this.#rejections = 0;
      this.#useless.clear();
      this.#checkAge(connection, response);
    }
  }

  /** A member without a leader keeps sending progress batches: only their age shows it. */
  #checkAge(connection: Connection, { header }: rollcall.v1.WatchResponse): void {
    const ageMs = header?.ageMs ?? 0;
    if (ageMs <= clientLimits.watchAgeMsMax || this.#options.pool.size === 1) return;
    this.#stream.leave(connection, `has not heard a leader for over ${clientLimits.watchAgeMsMax} ms`);
  }

  /** One watch cannot continue on this member. */
  #rejected(connection: Connection, watch: Watch, error: ClientError): void {
    if (!error.retryable) {
      watch.fail(error);
    } else if (this.#options.pool.size > 1 || error.reason === 'BAD_ANSWER') {
      this.#stream.fail(connection, error);
    } else {
      // There is no other member: retries only this watch.
      watch.interrupted(error);
      this.#rejections += 1;
      const pauseMs = backoffMs(this.#rejections, error.retryAfterMs, this.#options.random);
      this.#options.clock.setTimer(
        pauseMs,
        () => {
          if (this.#stream.connection === connection && this.#watches.has(watch)) this.#create(watch);
        },
        { unref: true },
      );
    }
  }

  #failed(error: ClientError, address: string): void {
    if (!this.#closed) this.#stream.retry(error);
    this.#useless.add(error, address);
    this.#failThoseAtFault(error);
    for (const watch of this.#watches) watch.interrupted(error);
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
  #silenceMsMax({ hasReceived }: Connection): number {
    const { watchSilenceMs, watchFirstWordMs, progressIntervalMs } = clientLimits;
    const watches = [...this.#watches];
    const quietMs = Math.min(...watches.map((watch) => watch.quietMs));
    const usualMs = Math.max(watchSilenceMs, quietMs + watchSilenceMs - progressIntervalMs);
    if (hasReceived || this.#options.pool.size === 1) return usualMs;
    // A new watch gets a snapshot at once; a resumed one gets nothing until something changes.
    const firstMs = Math.min(...watches.map((watch) => (watch.isResumed ? watch.quietMs : 0)));
    const rounds = Math.floor(this.#silentStreams / this.#options.pool.size);
    return Math.min(usualMs, firstMs + watchFirstWordMs * 2 ** Math.min(rounds, 8));
  }
}
