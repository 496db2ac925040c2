import type { ServiceSet } from '../../../registry/api/traffic/service-sets.ts';
import type { Clock } from '../../../base/clock.ts';
import type { ResponseWork } from './response-work.ts';

/** The queries that one change wakes arrive within this time. */
const keptMs = 1_000;

interface Shared {
  /** The instances from which it was computed. */
  readonly set: ServiceSet;
  readonly chunks: Promise<readonly string[]>;
  /** Outlives the first reader, whose client may leave. */
  readonly work: ResponseWork;
  /** Its readers, and one more during `keptMs`. */
  users: number;
}

/** Computes a response once for all equal queries that a change wakes. */
export class SharedResponses {
  readonly #clock: Clock;
  readonly #shared = new Map<string, Shared>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @param key Equal keys and sets must have equal responses. */
  async *of(
    key: string,
    set: ServiceSet,
    reader: ResponseWork,
    compute: (work: ResponseWork) => AsyncIterable<string>,
  ): AsyncGenerator<string> {
    const known = this.#shared.get(key);
    const isUsable = known?.set === set && !known.work.signal.aborted;
    const shared = isUsable ? known : this.#start(key, set, reader.detached(), compute);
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
    set: ServiceSet,
    work: ResponseWork,
    compute: (work: ResponseWork) => AsyncIterable<string>,
  ): Shared {
    const shared: Shared = { set, work, chunks: collected(compute(work), work), users: 1 };
    this.#shared.set(key, shared);
    this.#clock.setTimer(keptMs, () => {
      // The set does not cover the records of nodes, so a response must not be reused for long.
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
