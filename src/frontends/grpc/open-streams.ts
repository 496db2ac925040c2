import { assert } from '../../base/assert.ts';
import type { Caller } from '../../registry/api/types.ts';
import type { RollcallError } from '../../domain/errors.ts';

/** A stream that a member can end by itself. */
export interface EndableStream {
  /** The caller whose permissions are rechecked; undefined for a public stream. */
  readonly caller: Caller | undefined;
  endWith(error: RollcallError): void;
}

/** A stream whose client can continue on another member. */
export interface MovableStream extends EndableStream {
  /** Asks the client to move, and serves it until it has. */
  sendAway(): void;
}

/** The open streams of one method, so that they can be counted, and ended when the member stops. */
export class OpenStreams<Stream extends EndableStream = EndableStream> {
  readonly #open = new Set<Stream>();
  readonly #onChanged: (open: number) => void;

  constructor(onChanged: (open: number) => void) {
    this.#onChanged = onChanged;
  }

  get size(): number {
    return this.#open.size;
  }

  add(stream: Stream): void {
    assert(!this.#open.has(stream), 'a stream is opened once');
    this.#open.add(stream);
    this.#onChanged(this.#open.size);
  }

  remove(stream: Stream): void {
    if (this.#open.delete(stream)) this.#onChanged(this.#open.size);
  }

  forEach(notify: (stream: Stream) => void): void {
    for (const stream of this.#open) notify(stream);
  }

  endAll(error: RollcallError): void {
    for (const stream of this.#open) stream.endWith(error);
  }
}
