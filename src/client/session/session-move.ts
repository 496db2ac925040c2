import type { Clock, Timer } from '../../base/clock.ts';
import type { OpenSlot, OpenSlots } from './open-slots.ts';
import type { SessionStream } from './session-stream.ts';

export interface SessionMoveOptions {
  readonly clock: Clock;
  readonly streamTo: (route: number) => SessionStream;
  /** The stream was created: `dueMs` may have changed. */
  readonly onBegun: () => void;
  /** Called when opening times out. The move is still in progress. */
  readonly onLate: (stream: SessionStream) => void;
}

/** Opens a stream of one session to another member while the current one still works; one at a time. */
export class SessionMove {
  readonly #options: SessionMoveOptions;
  #stream: SessionStream | undefined;
  #slot: OpenSlot | undefined;
  #timeoutMs = 0;
  #timeoutCheck: Timer | undefined;

  constructor(options: SessionMoveOptions) {
    this.#options = options;
  }

  /** Also undefined while the move waits for its slot. */
  get stream(): SessionStream | undefined {
    return this.#stream;
  }

  get isUnderWay(): boolean {
    return this.#stream !== undefined || this.#slot !== undefined;
  }

  /** When to call `look`. */
  get dueMs(): number {
    if (this.#stream === undefined || this.#timeoutCheck !== undefined) return Number.POSITIVE_INFINITY;
    return this.#stream.startedMs + this.#timeoutMs;
  }

  /** @param timeoutMs The timeout for opening the stream. */
  begin(route: number, slots: OpenSlots, timeoutMs: number): void {
    this.#timeoutMs = timeoutMs;
    this.#slot = slots.enter(() => {
      this.#stream = this.#options.streamTo(route);
      this.#options.onBegun();
    });
  }

  /** Checks whether opening has timed out. */
  look(): void {
    const stream = this.#stream;
    const { clock, onLate } = this.#options;
    if (stream === undefined || this.dueMs > clock.monotonicMs()) return;
    // After a stall, timers run before the sockets are read, and one of them may have the response.
    this.#timeoutCheck = clock.nextTurn(() => {
      this.#timeoutCheck = undefined;
      onLate(stream);
    });
  }

  /** The session moves to the stream: stream and slot now belong to the caller. */
  take(): OpenSlot | undefined {
    const slot = this.#slot;
    this.#forget();
    return slot;
  }

  drop(): void {
    const stream = this.#stream;
    const slot = this.#slot;
    this.#forget();
    slot?.leave();
    stream?.leave();
  }

  #forget(): void {
    this.#stream = undefined;
    this.#slot = undefined;
    this.#timeoutCheck?.cancel();
    this.#timeoutCheck = undefined;
  }
}
