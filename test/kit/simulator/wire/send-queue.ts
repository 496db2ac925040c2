import type { Clock } from '../../../../src/base/clock.ts';

/** The default HTTP/2 flow control window of a stream in Node.js. */
export const windowBytes = 65_535;
/** The high-water mark of a Node.js stream in object mode. */
const untakenMax = 16;

interface Message {
  readonly bytes: Buffer;
  readonly onTaken: () => void;
}

/**
 * The outgoing messages of one side of a stream. A message is sent while the window has capacity, and its write
 * completes once all of it fits.
 */
export class SendQueue {
  readonly #clock: Clock;
  readonly #transmit: (bytes: Buffer) => void;
  #room: number;
  #waiting: Message[] = [];
  /** A message that was sent but does not fully fit in the window yet. */
  #last: Message | undefined;
  #taken: (() => void)[] = [];
  #untaken = 0;
  #onEmpty: (() => void) | undefined;
  #closed = false;

  /** @param room The initial window in bytes. */
  constructor(clock: Clock, transmit: (bytes: Buffer) => void, room: number = windowBytes) {
    this.#clock = clock;
    this.#transmit = transmit;
    this.#room = room;
  }

  /** The writer should wait. */
  get isFull(): boolean {
    return this.#untaken >= untakenMax;
  }

  /** All that was pushed has fitted into the window. */
  get isEmpty(): boolean {
    return this.#waiting.length === 0 && this.#last === undefined;
  }

  push(bytes: Buffer, onTaken: () => void): void {
    if (this.#closed) return;
    this.#untaken += 1;
    this.#waiting.push({ bytes, onTaken });
    this.#pump();
  }

  /** Calls back once all messages are sent and their write callbacks have run. */
  whenEmpty(callback: () => void): void {
    if (this.#closed) return;
    this.#onEmpty = callback;
    this.#pump();
  }

  /** The receiver has read this many bytes. */
  credit(bytes: number): void {
    if (this.#closed) return;
    this.#room += bytes;
    this.#pump();
  }

  /** Stops sending and drops the callbacks. */
  close(): void {
    this.#closed = true;
    this.#waiting = [];
    this.#taken = [];
    this.#last = undefined;
  }

  #pump(): void {
    if (this.#last !== undefined) {
      if (this.#room < 0) return;
      this.#take(this.#last);
      this.#last = undefined;
    }
    while (this.#room > 0) {
      const message = this.#waiting.shift();
      if (message === undefined) break;
      // Each gRPC message has a 5-byte prefix.
      this.#room -= message.bytes.length + 5;
      this.#transmit(message.bytes);
      if (this.#room < 0) this.#last = message;
      else this.#take(message);
      if (this.#last !== undefined) return;
    }
    if (this.#untaken > 0 || this.#onEmpty === undefined) return;
    const onEmpty = this.#onEmpty;
    this.#onEmpty = undefined;
    onEmpty();
  }

  /** Runs the write callback after this turn, never synchronously. */
  #take({ onTaken }: Message): void {
    this.#taken.push(onTaken);
    if (this.#taken.length > 1) return;
    this.#clock.nextTurn(() => {
      const taken = this.#taken;
      this.#taken = [];
      for (const tell of taken) {
        if (this.#closed) return;
        this.#untaken -= 1;
        tell();
      }
      this.#pump();
    });
  }
}
