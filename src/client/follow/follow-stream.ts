import type { Timer } from '../../base/clock.ts';
import { rollcall } from '../../gen/rollcall.js';
import { ClientError } from '../client-error.ts';
import { backoffMs, reopenPauseMs } from '../connection/backoff.ts';
import type { ByteStream } from '../connection/channel.ts';
import type { PooledMember } from '../connection/member-pool.ts';
import { asBuffer, methods } from '../connection/methods.ts';
import { UselessAddresses } from '../connection/useless-addresses.ts';
import { fromHeader } from '../convert.ts';
import { clientLimits } from '../limits.ts';
import type { Header } from '../types.ts';
import type { WatchStreamOptions } from '../watch/watch-stream.ts';
import { fromFollowResponse, type RoutingAnswer } from './routing-answer.ts';

/**
 * The receiver of one follow.
 * @internal
 */
export interface Follower {
  request(): rollcall.v1.FollowOpen.$Properties;
  /** The answer is acknowledged when this returns, so no new call may use the former one after that. */
  answered(answer: RoutingAnswer, ageMs: number): void;
  /** The last answer was still valid at this revision and time of the monotonic clock. */
  confirmed(revision: number, atMs: number): void;
  /** The follow will be opened again. */
  interrupted(error: ClientError): void;
  /** The member lacks `Follow`. The follow will be tried again later. */
  unsupported(): void;
  /** The follow cannot continue; CLOSED if the client was closed. It is reopened unless the follower removes itself. */
  failed(error: ClientError): void;
}

interface Follow {
  readonly follower: Follower;
  /** `changed`: it has had an answer since the last heartbeat. */
  state: 'opening' | 'rejected' | 'changed' | 'unchanged';
}

/** One stream to one member. */
interface Connection {
  readonly member: PooledMember;
  readonly stream: ByteStream;
  readonly openedMs: number;
  readonly follows: Map<number, Follow>;
  heardMs?: number;
  heartbeat?: { readonly revision: number; readonly atMs: number };
  silenceTimer?: Timer;
  retryTimer?: Timer | undefined;
}

/**
 * All follows of a client on one stream. If it breaks, falls silent or its member has no leader, they are opened again
 * at the next member.
 * @internal
 */
export class FollowStream {
  readonly #options: WatchStreamOptions;
  /** Each with its latest follow id. */
  readonly #followers = new Map<Follower, number>();
  readonly #useless: UselessAddresses;
  #lastId = 0;
  #connection: Connection | undefined;
  #reopenTimer: Timer | undefined;
  /** The stream waits for its next attempt at a member without `Follow`. */
  #isUnsupported = false;
  /** Consecutive failures of short-lived streams, and rejections. */
  #failures = 0;
  /** Streams that timed out since the last answer: slow links and busy members get more time. */
  #timeouts = 0;
  #isClosed = false;

  constructor(options: WatchStreamOptions) {
    this.#options = options;
    this.#useless = new UselessAddresses(options.pool.size, options.failFast);
    options.pool.onReturn(() => {
      if (options.pool.isFallback(this.#connection?.member)) this.#connect();
    });
  }

  /** @throws ClientError CLOSED or TOO_MANY */
  add(follower: Follower): void {
    if (this.#isClosed) throw ClientError.closed('the client');
    const max = clientLimits.watchesMax;
    if (this.#followers.size >= max) {
      throw new ClientError('RESOURCE_EXHAUSTED', 'TOO_MANY', `${max} resolvers are open, at most ${max} are allowed`);
    }
    this.#followers.set(follower, 0);
    if (this.#isUnsupported) follower.unsupported();
    else if (this.#connection !== undefined) this.#open(this.#connection, follower);
    else if (this.#reopenTimer === undefined) this.#connect();
  }

  remove(follower: Follower): void {
    this.#cancel(follower);
    this.#followers.delete(follower);
    if (this.#followers.size === 0) this.#disconnect();
  }

  /** Sends the follower's request again, without waiting for the end of a backoff. */
  restart(follower: Follower): void {
    if (this.#isUnsupported || !this.#followers.has(follower)) return;
    this.#cancel(follower);
    this.#failures = 0;
    if (this.#connection === undefined) this.#connect();
    else this.#open(this.#connection, follower);
  }

  close(): void {
    this.#isClosed = true;
    this.#disconnect();
    this.#notify((follower) => follower.failed(ClientError.closed('the client')));
  }

  /** Callbacks may add and remove followers. */
  #notify(call: (follower: Follower) => void): void {
    for (const follower of Array.from(this.#followers.keys())) if (this.#followers.has(follower)) call(follower);
  }

  #connect(): void {
    this.#disconnect();
    const { clock, pool } = this.#options;
    const member = pool.current;
    const stream = member.stream(methods.follow);
    const connection: Connection = { member, stream, openedMs: clock.monotonicMs(), follows: new Map() };
    this.#connection = connection;
    stream.on('data', (bytes) => this.#receive(connection, bytes));
    stream.on('error', (error) => this.#broken(connection, ClientError.ofCall(error, member.address)));
    stream.on('status', () => this.#leave(connection, 'ended the stream'));
    this.#checkSilence(connection);
    for (const follower of this.#followers.keys()) this.#open(connection, follower);
  }

  #disconnect(): void {
    const connection = this.#connection;
    for (const timer of [this.#reopenTimer, connection?.silenceTimer, connection?.retryTimer]) timer?.cancel();
    this.#connection = this.#reopenTimer = undefined;
    this.#isUnsupported = false;
    connection?.stream.cancel();
  }

  #open({ follows }: Connection, follower: Follower): void {
    const followId = ++this.#lastId;
    follows.delete(this.#followers.get(follower) ?? 0);
    follows.set(followId, { follower, state: 'opening' });
    this.#followers.set(follower, followId);
    this.#send({ followId, open: follower.request() });
  }

  #cancel(follower: Follower): void {
    const followId = this.#followers.get(follower) ?? 0;
    if (this.#connection?.follows.delete(followId)) this.#send({ followId, cancel: true });
  }

  #send(request: rollcall.v1.FollowRequest.$Properties): void {
    this.#connection?.stream.write(asBuffer(rollcall.v1.FollowRequest.encode(request).finish()));
  }

  #receive(connection: Connection, bytes: Buffer): void {
    if (connection !== this.#connection) return;
    const { address } = connection.member;
    connection.heardMs = this.#options.clock.monotonicMs();
    this.#useless.clear();
    let response: rollcall.v1.FollowResponse;
    try {
      response = rollcall.v1.FollowResponse.decode(bytes);
    } catch (cause) {
      return this.#broken(connection, ClientError.badAnswer(address, 'no FollowResponse', cause));
    }
    const { errorStatus, followId, sequence } = response;
    const header = fromHeader(response.header);
    if (followId === 0) return this.#heartbeat(connection, header);
    const follow = connection.follows.get(followId);
    if (follow === undefined) return;
    if (errorStatus.length > 0) return this.#rejected(connection, follow, ClientError.ofStatus(errorStatus, address));
    this.#timeouts = 0;
    follow.state = 'changed';
    try {
      follow.follower.answered(fromFollowResponse(response), header.ageMs);
    } finally {
      if (this.#connection?.follows.has(followId)) this.#send({ followId, ack: sequence });
    }
  }

  /** A heartbeat can overtake an answer that is due, so only the next one confirms its revision. */
  #heartbeat(connection: Connection, { ageMs, revision }: Header): void {
    const { clock, pool } = this.#options;
    const previous = connection.heartbeat;
    connection.heartbeat = { revision, atMs: clock.monotonicMs() - ageMs };
    for (const follow of connection.follows.values()) {
      if (follow.state === 'changed') follow.state = 'unchanged';
      else if (follow.state === 'unchanged' && previous) follow.follower.confirmed(previous.revision, previous.atMs);
    }
    if (ageMs > clientLimits.followAgeMsMax && pool.size > 1)
      this.#leave(connection, `has had no leader for ${ageMs} ms`);
  }

  #rejected(connection: Connection, follow: Follow, error: ClientError): void {
    const { clock, pool, random } = this.#options;
    follow.state = 'rejected';
    if (!error.retryable) return follow.follower.failed(error);
    follow.follower.interrupted(error);
    // An unreachable remote cluster is no reason to interrupt the other follows.
    const moves = pool.size > 1 && error.reason !== 'REMOTE_UNAVAILABLE';
    const retry = (): void => {
      connection.retryTimer = undefined;
      const rejected = [...connection.follows.values()].filter(({ state }) => state === 'rejected');
      if (moves && rejected.length > 0) this.#broken(connection, error);
      else for (const { follower } of rejected) this.#open(connection, follower);
    };
    connection.retryTimer ??= clock.setTimer(
      moves ? clientLimits.followMoveAfterMs : backoffMs(++this.#failures, error.retryAfterMs, random),
      retry,
    );
  }

  #leave(connection: Connection, problem: string): void {
    const { address } = connection.member;
    this.#broken(connection, new ClientError('UNAVAILABLE', 'BROKEN', `${address} ${problem}`, { address }));
  }

  #broken(connection: Connection, error: ClientError): void {
    if (connection !== this.#connection) return;
    const { clock, pool, random } = this.#options;
    this.#disconnect();
    if (error.isForeign) {
      this.#isUnsupported = true;
      this.#reopenTimer = clock.setTimer(clientLimits.followProbeMs, () => this.#connect(), { unref: true });
      return this.#notify((follower) => follower.unsupported());
    }
    pool.moveOn(connection.member);
    this.#useless.add(error, connection.member.address);
    const wasShort = clock.monotonicMs() - connection.openedMs < clientLimits.streamLastedMsMin;
    this.#failures = wasShort ? this.#failures + 1 : 1;
    this.#reopenTimer = clock.setTimer(reopenPauseMs(this.#failures, pool.size, error, random), () => this.#connect());
    if (error.retryable && !this.#useless.areAll) this.#notify((follower) => follower.interrupted(error));
    else this.#notify((follower) => follower.failed(this.#useless.explain(error)));
  }

  #checkSilence(connection: Connection): void {
    if (connection !== this.#connection) return;
    const { clock, pool } = this.#options;
    const { heardMs, openedMs } = connection;
    const baseMs =
      heardMs === undefined && pool.size > 1 ? clientLimits.watchFirstWordMs : clientLimits.followSilenceMs;
    const silentMs = clock.monotonicMs() - (heardMs ?? openedMs);
    const leftMs = baseMs * 2 ** Math.min(2, Math.floor(this.#timeouts / pool.size)) - silentMs;
    if (leftMs > 0) {
      // After a stall, timers run before the sockets are read, and one of them may have a message.
      const check = (): unknown => clock.nextTurn(() => this.#checkSilence(connection));
      connection.silenceTimer = clock.setTimer(leftMs, check, { unref: true });
      return;
    }
    this.#timeouts += 1;
    this.#leave(connection, `sent nothing for ${Math.round(silentMs)} ms`);
  }
}
