// Sends and receives snapshots between members.
import { assert } from '../../base/assert.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { RollcallError } from '../../domain/errors.ts';
import { WireError } from '../../base/encoding/wire-reader.ts';
import type { TransportLimits } from './transport-limits.ts';
import {
  decodeSnapshotResponse,
  decodeSnapshotBody,
  encodeSnapshotBody,
  encodeSnapshotHead,
  type SnapshotHead,
  snapshotEnd,
} from './peer-codec.ts';
import type { OutgoingSnapshot } from './peer-wire.ts';
import { PeerRejection } from './peer-rejection.ts';

const retryAfterMs = 500;

/** UNAVAILABLE, for the owner of the transport. */
export function unavailable(message: string, cause?: unknown): RollcallError {
  return new RollcallError('NOT_SERVING', message, cause === undefined ? { retryAfterMs } : { retryAfterMs, cause });
}

/**
 * Sends one snapshot. Resolves with the index that the receiver has then reached. Rejects with RollcallError
 * UNAVAILABLE if the peer or the connection fails. Errors of `body` are passed on unchanged.
 */
export async function sendSnapshot(
  stream: OutgoingSnapshot,
  head: SnapshotHead,
  body: AsyncIterable<Uint8Array>,
  clock: Clock,
  limits: TransportLimits,
): Promise<number> {
  const watch = new StallWatch(clock, (reason) => stream.abort(reason));
  // A pending call on the stream reports the failure, or else the next write.
  stream.failed.catch(() => {});
  const iterator = body[Symbol.asyncIterator]();
  try {
    watch.expect('snapshot stalled', limits.snapshotStallMsMax);
    await stream.write(encodeSnapshotHead(head));
    for (;;) {
      const next = nextPiece(iterator);
      // `failed` keeps the result of every race until the end, so that must not be the piece.
      await Promise.race([next.then(() => undefined), stream.failed]);
      const piece = await next;
      if (piece.done === true) break;
      for (let at = 0; at < piece.value.length; at += limits.snapshotChunkBytesMax) {
        await stream.write(encodeSnapshotBody(piece.value.subarray(at, at + limits.snapshotChunkBytesMax)));
        watch.expect('snapshot stalled', limits.snapshotStallMsMax);
      }
    }
    await stream.write(snapshotEnd);
    watch.expect('no answer to the snapshot', limits.snapshotResponseMsMax);
    return decodeSnapshotResponse(await stream.finish());
  } catch (error) {
    stream.abort('aborted by the sender');
    if (error instanceof SourceFailure) throw error.cause;
    throw unavailable(`snapshot not installed: ${messageOf(error)}`, error);
  } finally {
    watch.end();
    // If the transfer stopped early, the source may still hold a database iterator open.
    iterator.return?.().catch(() => {});
  }
}

/** Marks an error of the owner's body, as opposed to one of the peer or the connection. */
class SourceFailure extends Error {
  override readonly name = 'SourceFailure';
}

async function nextPiece(iterator: AsyncIterator<Uint8Array>): Promise<IteratorResult<Uint8Array>> {
  try {
    return await iterator.next();
  } catch (cause) {
    throw new SourceFailure('body of a snapshot', { cause });
  }
}

/**
 * Reads the chunks of an incoming snapshot, each within a time limit. It also ends if the sender falls silent, since
 * this member receives only one snapshot at a time.
 */
export class SnapshotChunks {
  readonly #iterator: AsyncIterator<Uint8Array>;
  readonly #clock: Clock;
  readonly #limits: TransportLimits;
  #whole = false;

  constructor(chunks: AsyncIterable<Uint8Array>, clock: Clock, limits: TransportLimits) {
    this.#iterator = chunks[Symbol.asyncIterator]();
    this.#clock = clock;
    this.#limits = limits;
  }

  /** Returns the bytes of the next chunk. Throws PeerRejection, or what the stream throws. */
  async next(withinMs: number): Promise<Uint8Array> {
    let timer: Timer | undefined;
    const late = new Promise<never>((_resolve, reject) => {
      timer = this.#clock.setTimer(withinMs, () => {
        reject(new PeerRejection('no-first-batch', `no chunk of the snapshot within ${withinMs} ms`));
      });
    });
    try {
      const chunk = await Promise.race([this.#iterator.next(), late]);
      if (chunk.done === true) throw unavailable('snapshot ended before it was complete');
      return chunk.value;
    } finally {
      timer?.cancel();
    }
  }

  /** Returns the bodies after the head, for the owner. */
  async *bodies(): AsyncGenerator<Uint8Array, void, undefined> {
    assert(!this.#whole, 'body of a snapshot read twice');
    for (;;) {
      const body = await this.#nextBody();
      if (body === undefined) break;
      yield body;
    }
    this.#whole = true;
  }

  async #nextBody(): Promise<Uint8Array | undefined> {
    try {
      return decodeSnapshotBody(await this.next(this.#limits.snapshotStallMsMax));
    } catch (error) {
      if (error instanceof RollcallError) throw error;
      if (error instanceof WireError) throw new PeerRejection('malformed', error.message);
      throw unavailable(`snapshot interrupted: ${messageOf(error)}`, error);
    }
  }
}

/** A timer that each step restarts. */
class StallWatch {
  readonly #clock: Clock;
  readonly #onStall: (reason: string) => void;
  #timer: Timer | undefined;

  constructor(clock: Clock, onStall: (reason: string) => void) {
    this.#clock = clock;
    this.#onStall = onStall;
  }

  expect(what: string, withinMs: number): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(withinMs, () => this.#onStall(`${what}: nothing for ${withinMs} ms`));
  }

  end(): void {
    this.#timer?.cancel();
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
