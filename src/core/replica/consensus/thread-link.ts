import { assert, must, unreachable } from '../../../base/assert.ts';
import { ByteBatch } from './byte-batch.ts';
import { fromPlainError, type PlainError, toPlainError } from './plain-error.ts';

/** One end of a channel that carries cloned messages between threads, in order. */
export interface Endpoint {
  /** The receiver owns the buffers afterwards. */
  post(message: unknown, transfer: readonly ArrayBuffer[]): void;
  /** Messages arrive from now on, but never during a call of `post`. Call it only once. */
  onMessage(listener: (message: unknown) => void): void;
  close(): void;
}

type Packet<Request, Notification> =
  | { readonly kind: 'notifications'; readonly notifications: readonly Notification[]; readonly bytes?: ArrayBuffer }
  | { readonly kind: 'request'; readonly id: number; readonly request: Request }
  | { readonly kind: 'response'; readonly id: number; readonly value: unknown }
  | { readonly kind: 'failure'; readonly id: number; readonly error: PlainError }
  /** Requests the next piece of an offered body. The response is bytes, or undefined at the end. */
  | { readonly kind: 'pull'; readonly id: number; readonly source: number }
  | { readonly kind: 'drop'; readonly source: number };

export interface ThreadLinkOptions<RequestIn, NotificationIn> {
  readonly endpoint: Endpoint;
  /** `bytes`: the buffer to which the ranges in the notifications refer. The receiver owns it. */
  readonly onNotifications: (notifications: readonly NotificationIn[], bytes: ArrayBuffer) => void;
  readonly onRequest: (request: RequestIn) => Promise<unknown>;
  /** A handler threw an error: an invariant is broken. */
  readonly onFatal: (error: unknown) => void;
}

const noBytes = new ArrayBuffer(0);

interface Pending {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
}

/**
 * Connects the two sides of a member across threads. It carries notifications (one batch per turn), requests with
 * responses, and streamed bodies, all in order.
 */
export class ThreadLink<RequestOut, NotificationOut, RequestIn, NotificationIn> {
  readonly #options: ThreadLinkOptions<RequestIn, NotificationIn>;
  readonly #bytes = new ByteBatch();
  #notifications: NotificationOut[] = [];
  readonly #pending = new Map<number, Pending>();
  readonly #offered = new Map<number, AsyncIterator<Uint8Array>>();
  #flushDue = false;
  #nextId = 1;
  #closed = false;

  constructor(options: ThreadLinkOptions<RequestIn, NotificationIn>) {
    this.#options = options;
    options.endpoint.onMessage((message) => {
      // Both sides are from the same build, so the message comes from this class.
      if (!this.#closed) this.#received(message as Packet<RequestIn, NotificationIn>);
    });
  }

  /** Sends a message at the end of the current microtask, together with others. */
  notify(make: (bytes: ByteBatch) => NotificationOut): void {
    if (this.#closed) return;
    this.notifyLater(make);
    if (this.#flushDue) return;
    this.#flushDue = true;
    queueMicrotask(() => this.flush());
  }

  /** Sends the message together with the next one, since each batch wakes the other thread. */
  notifyLater(make: (bytes: ByteBatch) => NotificationOut): void {
    if (!this.#closed) this.#notifications.push(make(this.#bytes));
  }

  /** Sends waiting messages at once. */
  flush(): void {
    this.#flushDue = false;
    if (this.#notifications.length === 0 || this.#closed) return;
    const notifications = this.#notifications;
    this.#notifications = [];
    // Most batches have no bytes, and even an empty buffer takes time to transfer.
    if (this.#bytes.isEmpty) return this.#post({ kind: 'notifications', notifications }, []);
    const bytes = this.#bytes.finish();
    this.#post({ kind: 'notifications', notifications, bytes }, [bytes]);
  }

  /** Rejects with the error of the other side, or with an Error once the link is closed. */
  request(request: RequestOut): Promise<unknown> {
    return this.#sendRequest((id) => ({ kind: 'request', id, request }));
  }

  /** Offers a body to the other side. Returns the number by which it can be read. */
  offer(body: AsyncIterable<Uint8Array>): number {
    const source = this.#nextId++;
    this.#offered.set(source, body[Symbol.asyncIterator]());
    return source;
  }

  /** The other side no longer needs the body. Does nothing if it has read everything. */
  withdraw(source: number): void {
    this.#drop(source);
  }

  /**
   * Reads a body that the other side has offered. Call it only once. If the reader stops early, the other side drops
   * the body.
   */
  async *body(source: number): AsyncGenerator<Uint8Array, void, undefined> {
    let open = true;
    try {
      for (;;) {
        const piece = (await this.#sendRequest((id) => ({ kind: 'pull', id, source }))) as ArrayBuffer | undefined;
        if (piece === undefined) break;
        yield new Uint8Array(piece);
      }
      open = false;
    } finally {
      if (open) this.#post({ kind: 'drop', source }, []);
    }
  }

  /** Closes the link. Pending requests reject with `error`. */
  close(error: Error = new Error('the other thread is gone')): void {
    if (this.#closed) return;
    this.flush();
    this.#closed = true;
    for (const pending of this.#pending.values()) pending.reject(error);
    this.#pending.clear();
    this.#options.endpoint.close();
  }

  #sendRequest(packet: (id: number) => Packet<RequestOut, NotificationOut>): Promise<unknown> {
    if (this.#closed) return Promise.reject(new Error('the other thread is gone'));
    const id = this.#nextId++;
    return new Promise((resolve, reject) => {
      this.#pending.set(id, { resolve, reject });
      this.#post(packet(id), []);
    });
  }

  #post(packet: Packet<RequestOut, NotificationOut>, transfer: readonly ArrayBuffer[]): void {
    if (this.#closed) return;
    // Earlier messages go first.
    if (packet.kind !== 'notifications') this.flush();
    this.#options.endpoint.post(packet, transfer);
  }

  #received(packet: Packet<RequestIn, NotificationIn>): void {
    try {
      this.#handle(packet);
    } catch (error) {
      this.#options.onFatal(error);
    }
  }

  #handle(packet: Packet<RequestIn, NotificationIn>): void {
    switch (packet.kind) {
      case 'notifications':
        return this.#options.onNotifications(packet.notifications, packet.bytes ?? noBytes);
      case 'request':
        return this.#respond(packet.id, this.#options.onRequest(packet.request), () => []);
      case 'pull':
        return this.#respond(packet.id, this.#nextPiece(packet.source), (piece) =>
          piece === undefined ? [] : [piece],
        );
      case 'response':
        return this.#taken(packet.id)?.resolve(packet.value);
      case 'failure':
        return this.#taken(packet.id)?.reject(fromPlainError(packet.error));
      case 'drop':
        return this.#drop(packet.source);
      default:
        return unreachable(packet);
    }
  }

  #respond<T>(id: number, work: Promise<T>, transfer: (value: T) => readonly ArrayBuffer[]): void {
    work.then(
      (value) => this.#post({ kind: 'response', id, value }, transfer(value)),
      (error: unknown) => this.#post({ kind: 'failure', id, error: toPlainError(error) }, []),
    );
  }

  #taken(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    assert(pending !== undefined || this.#closed, () => `response to unknown request ${id}`);
    this.#pending.delete(id);
    return pending;
  }

  async #nextPiece(source: number): Promise<ArrayBuffer | undefined> {
    const iterator = must(this.#offered.get(source), `body ${source}`);
    try {
      const piece = await iterator.next();
      // A copy, since the piece may be a view of a buffer in use.
      if (piece.done !== true) return new Uint8Array(piece.value).buffer;
    } catch (error) {
      this.#offered.delete(source);
      throw error;
    }
    this.#offered.delete(source);
    return undefined;
  }

  #drop(source: number): void {
    const iterator = this.#offered.get(source);
    this.#offered.delete(source);
    // Nobody waits for the source of an abandoned body.
    iterator?.return?.().catch(() => undefined);
  }
}
