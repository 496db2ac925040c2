import type { Clock, Timer } from '../../base/clock.ts';
import { connectFailure } from '../../base/net/connect-failure.ts';
import type { ByteStream, Channel } from '../../client/connection/channel.ts';
import { asBuffer, methods } from '../../client/connection/methods.ts';
import { rollcall } from '../../gen/rollcall.js';
import { remoteLimits } from './limits.ts';

const { v1 } = rollcall;

export interface RemoteConnectionListener {
  isOwn(clusterId: string): boolean;
  /** Whether it needs the stream of watches. */
  isFollowing(): boolean;
  /** A new stream is open and has no watches yet. */
  opened(): void;
  received(response: rollcall.v1.WatchResponse): void;
  /** A ping has succeeded or failed; see `problem`. */
  requested(): void;
}

export interface RemoteChannel {
  readonly channel: Channel;
  /** Set if the channel has no token, because this file does not exist. */
  readonly missingTokenFile?: string;
}

export interface RemoteConnectionOptions {
  readonly servers: readonly string[];
  /** Rejects if the files of this member cannot be used. */
  readonly connect: (address: string) => Promise<RemoteChannel>;
  readonly clock: Clock;
  readonly listener: RemoteConnectionListener;
}

/** gRPC's status code. */
const unauthenticated = 16;
export const ownClusterProblem = 'its servers are members of this cluster';
/** Limits text from the remote cluster, which is shown to users. */
const textLengthMax = 300;
const pauseMs = 250;

/**
 * The connection to one member of a remote cluster, with failover to the next. It pings periodically, because a network
 * partition causes no error by itself.
 */
export class RemoteConnection {
  /** The connection error; '' if it works or was not tried yet. */
  problem = '';
  /** The monotonic time of the last successful ping. */
  heardMs = Number.NEGATIVE_INFINITY;
  /** This member's identity in the remote cluster. */
  known = { identity: '', tokenExpiresMs: 0 };
  /** The cluster id in the last response; '': unknown. */
  clusterId = '';
  readonly #options: RemoteConnectionOptions;
  #at = 0;
  #channel: Channel | undefined;
  #stream: ByteStream | undefined;
  #timer: Timer | undefined;
  #isRequesting = false;
  #isClosed = false;
  #budget = { bytes: remoteLimits.bytesMax, atMs: 0 };

  constructor(options: RemoteConnectionOptions) {
    this.#options = options;
    this.#later(0);
  }

  get isOpen(): boolean {
    return this.#stream !== undefined;
  }

  /** Does nothing without a stream. */
  send(request: rollcall.v1.WatchRequest.$Properties): void {
    this.#stream?.write(asBuffer(v1.WatchRequest.encode(request).finish()));
  }

  /** There is something to follow: opens the stream soon. */
  wake(): void {
    if (!this.#isRequesting && this.#stream === undefined && this.problem === '') this.#later(0);
  }

  /** Gives up this connection, and tries the next member. */
  fail(problem: string, waitMs: number = pauseMs): void {
    const { listener, servers } = this.#options;
    this.problem = `${servers[this.#at]}: ${shortened(problem)}`;
    this.#at = (this.#at + 1) % servers.length;
    this.#drop();
    this.#later(listener.isFollowing() ? waitMs : Math.max(waitMs, remoteLimits.againMs));
    listener.requested();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#drop();
  }

  #drop(): void {
    const [stream, channel] = [this.#stream, this.#channel];
    this.#stream = this.#channel = undefined;
    stream?.cancel();
    channel?.close();
  }

  #later(ms: number): void {
    this.#timer?.cancel();
    if (!this.#isClosed) this.#timer = this.#options.clock.setTimer(ms, () => void this.#request(), { unref: true });
  }

  async #request(): Promise<void> {
    const { clock, connect, listener, servers } = this.#options;
    if (this.#isRequesting) return this.#later(pauseMs);
    this.#isRequesting = true;
    const startMs = clock.monotonicMs();
    let channel = this.#channel;
    let missingTokenFile: string | undefined;
    try {
      if (channel === undefined) ({ channel, missingTokenFile } = await connect(servers[this.#at] ?? ''));
      this.#channel = channel;
      if (this.#isClosed) return this.#drop();
      const { clusterId, expiresMs, identity, problem } = v1.WhoAmIResponse.decode(await this.#whoAmI(channel));
      if (channel !== this.#channel) return;
      this.clusterId = /^[0-9a-f]{32}$/.test(clusterId) ? clusterId : '';
      if (listener.isOwn(this.clusterId)) throw new Error(ownClusterProblem);
      if (problem !== '') throw new Error(problem);
      this.known = {
        identity: shortened(identity),
        tokenExpiresMs: Number.isNaN(new Date(expiresMs).getTime()) ? 0 : expiresMs,
      };
    } catch (error) {
      // The remote would advise a certificate, which members do not show.
      const lacksToken = missingTokenFile !== undefined && (error as { code?: unknown }).code === unauthenticated;
      const advice = `it needs a token: run \`rollcall token create NAME\` there, and save it here as ${missingTokenFile}`;
      if (channel === this.#channel) this.fail(lacksToken ? advice : connectFailure(textOf(error)));
      return;
    } finally {
      this.#isRequesting = false;
    }
    this.heardMs = startMs;
    this.problem = '';
    if (this.#stream === undefined && listener.isFollowing()) this.#open(channel);
    this.#later(listener.isFollowing() ? remoteLimits.pollEveryMs : remoteLimits.idlePollEveryMs);
    listener.requested();
  }

  /** Succeeds only if the remote cluster has a leader. */
  #whoAmI(channel: Channel): Promise<Buffer> {
    const { responseMsMax } = remoteLimits;
    return new Promise((resolve, reject) => {
      const late = (): void => {
        reject(new Error(`no response within ${responseMsMax} ms`));
        call.cancel();
      };
      const timer = this.#options.clock.setTimer(responseMsMax, late, { unref: true });
      const call = channel.call(methods.whoAmI, Buffer.alloc(0), (error, response = Buffer.alloc(0)) => {
        timer.cancel();
        if (error === null) resolve(response);
        else reject(error);
      });
    });
  }

  #open(channel: Channel): void {
    const stream = (this.#stream = channel.stream(methods.watch));
    const isPresent = (): boolean => stream === this.#stream;
    stream.on('error', (error) => isPresent() && this.fail(connectFailure(textOf(error))));
    stream.on('end', () => isPresent() && this.fail('it has ended the stream'));
    stream.on('data', (bytes) => isPresent() && this.#receive(bytes));
    this.#options.listener.opened();
  }

  #receive(bytes: Buffer): void {
    const { againMs, bytesMax, bytesPerSecondMax } = remoteLimits;
    const nowMs = this.#options.clock.monotonicMs();
    const saved = Math.min(bytesMax, this.#budget.bytes + ((nowMs - this.#budget.atMs) / 1_000) * bytesPerSecondMax);
    // A small message costs more than its bytes.
    this.#budget = { bytes: saved - bytes.length - 256, atMs: nowMs };
    if (this.#budget.bytes < 0) return this.fail(`it sends more than ${bytesPerSecondMax} bytes a second`, againMs);
    let response: rollcall.v1.WatchResponse;
    try {
      response = v1.WatchResponse.decode(bytes);
    } catch {
      return this.fail('it sends a message that cannot be read', againMs);
    }
    this.#options.listener.received(response);
  }
}

export function textOf(error: unknown): string {
  const { details, message } = error as { readonly details?: string; readonly message?: string };
  return shortened(details ?? message ?? String(error));
}

/** Truncation may leave a lone surrogate, which cannot be encoded. */
function shortened(text: string): string {
  return Buffer.from(text.slice(0, textLengthMax)).toString();
}
