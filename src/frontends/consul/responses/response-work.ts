import { RollcallError } from '../../../domain/errors.ts';
import type { Holding, SharedQuota } from '../../../domain/limits/shared-quota.ts';
import type { TimeSlices } from '../../../base/time-slices.ts';

export const consulResponseLimits = {
  /** The memory that all responses of a member hold until their clients have read them. */
  retainedBytesMax: 512 * 1024 * 1024,
  /** A response below this size does not count against the limit, so it is never rejected. */
  freeBytes: 64 * 1024,
} as const;

export interface ResponseResources {
  readonly memory: SharedQuota;
  readonly slices: TimeSlices;
}

/** A response with this few steps never waits for a time slice. */
const freeSteps = 8;
const ended = new Error('the response has ended');

/** The processor time and memory that one response uses, from its request until its last byte. */
export class ResponseWork {
  readonly #resources: ResponseResources;
  readonly #user: string;
  readonly #end = new AbortController();
  readonly #listeners = new Set<(reason: Error) => void>();
  #holding: Holding | undefined;
  #bytes = 0;
  #steps = 0;
  #slices = 0;

  /** @param user See `quotaKeyOf`. */
  constructor(resources: ResponseResources, user: string) {
    this.#resources = resources;
    this.#user = user;
  }

  /** Aborted when the response is sent, its client has left, or another caller needs its memory. */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  /** Work for the same caller that does not end with this response. */
  detached(): ResponseWork {
    return new ResponseWork(this.#resources, this.#user);
  }

  /** Call it after each small step, and `pause` if it returns true. */
  mustPause(): boolean {
    return ++this.#steps > freeSteps && this.#resources.slices.isUsedUp;
  }

  /** Waits for the next time slice. Rejects if the response has ended. */
  async pause(): Promise<void> {
    await this.#resources.slices.next(this.#slices++);
    this.signal.throwIfAborted();
  }

  async forEach<T>(items: Iterable<T>, step: (item: T) => void): Promise<void> {
    for (const item of items) {
      step(item);
      if (this.mustPause()) await this.pause();
    }
  }

  /** Counts memory that the response holds until it ends. Throws OVERLOADED if the caller gets no more. */
  retain(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes <= consulResponseLimits.freeBytes) return;
    this.signal.throwIfAborted();
    this.#holding ??= this.#resources.memory.acquire(this.#user, () => this.end(outOfMemory()), 0);
    if (this.#holding?.grow(bytes) === true) return;
    this.end(outOfMemory());
    this.signal.throwIfAborted();
  }

  /** Gets time and memory for a single step that processes this many bytes. */
  async reserve(bytes: number): Promise<void> {
    if (bytes > consulResponseLimits.freeBytes && this.#resources.slices.isUsedUp) await this.pause();
    this.retain(bytes);
  }

  /** Calls the listener at once if the response has ended. Returns a function that removes it. */
  onEnd(listener: (reason: Error) => void): () => void {
    if (this.signal.aborted) listener(this.signal.reason as Error);
    else this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  end(reason: Error = ended): void {
    if (this.signal.aborted) return;
    this.#end.abort(reason);
    this.#holding?.release();
    for (const listener of this.#listeners) listener(reason);
    this.#resources.slices.passOn();
  }
}

function outOfMemory(): RollcallError {
  const message = 'this member has no memory for more large responses; retry later, or request less at once';
  return new RollcallError('OVERLOADED', message, { retryAfterMs: 1_000 });
}
