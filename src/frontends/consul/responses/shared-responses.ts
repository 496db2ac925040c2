import type { Clock } from '../../../base/clock.ts';
import type { ResponseWork } from './response-work.ts';

/** The queries that one change wakes arrive within this time. */
const keptMs = 1_000;

interface Shared {
  /** Identifies the state from which it was computed. */
  readonly version: unknown;
  readonly chunks: Promise<readonly string[]>;
  /** Outlives the first reader, whose client may leave. */
  readonly work: ResponseWork;
  /** The reference count: one per reader, plus one during `keptMs`. */
  users: number;
}

/** Computes a response once for all equal queries that a change wakes. */
export class SharedResponses {
  readonly #clock: Clock;
  readonly #shared = new Map<string, Shared>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param key Equal keys and versions must have equal responses. */
  async *of(
    key: string,
    version: unknown,
    reader: ResponseWork,
    compute: (work: ResponseWork) => AsyncIterable<string>,
  ): AsyncGenerator<string> {
    const known = this.#shared.get(key);
    const isUsable = known !== undefined && known.version === version && !known.work.signal.aborted;
    const shared = isUsable ? known : this.#start(key, version, reader.detached(), compute);
    shared.users += 1;
    const stop = shared.work.onEnd((reason) => reader.end(reason));
    reader.onEnd(() => {
      stop();
      this.#leave(shared);
    });
    for (const chunk of await shared.chunks) {
      yield chunk;
      if (reader.mustPause()) await reader.pause();
    }
  }

  #start(
    key: string,
    version: unknown,
    work: ResponseWork,
    compute: (work: ResponseWork) => AsyncIterable<string>,
  ): Shared {
    const shared: Shared = { version, work, chunks: collected(compute(work), work), users: 1 };
    this.#shared.set(key, shared);
    this.#clock.setTimer(keptMs, () => {
      if (this.#shared.get(key) === shared) this.#shared.delete(key);
      this.#leave(shared);
    });
    return shared;
  }

  #leave(shared: Shared): void {
    if (--shared.users === 0) shared.work.end();
  }
}

async function collected(chunks: AsyncIterable<string>, work: ResponseWork): Promise<readonly string[]> {
  const all: string[] = [];
  for await (const chunk of chunks) {
    work.retain(chunk.length);
    all.push(chunk);
  }
  return all;
}
