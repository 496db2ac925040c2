import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { resourceLimits } from 'node:worker_threads';
import type { Clock } from '../../base/clock.ts';
import { isInExecutable } from '../../base/system-files.ts';

const mib = 1024 * 1024;

/** The heap of one thread. */
export interface Heap {
  /** Objects and buffers, including garbage. */
  bytes(): number;
  /** Objects alone, and the size at which V8 ends the thread. */
  objectBytes(): number;
  objectBytesMax(): number;
  /** `release` also returns free pages to the system, which V8 keeps otherwise. */
  collect(kind: 'young' | 'all' | 'release'): void;
}

let collectGarbage: ((...options: readonly unknown[]) => void) | undefined;
/** The arguments of V8's `gc`. */
const gcArguments = {
  young: [{ type: 'minor' }],
  all: [],
  release: [{ type: 'major', flavor: 'last-resort' }],
} as const;

export const threadHeap: Heap = {
  bytes: () => {
    const { used_heap_size: objects, external_memory: buffers } = getHeapStatistics();
    return objects + buffers;
  },
  objectBytes: () => getHeapStatistics().used_heap_size,
  objectBytesMax: () => {
    // V8's figure includes the young generation, which can be larger than a small limit that a user has set.
    const limitMib = getHeapStatistics().heap_size_limit / mib - (resourceLimits.maxYoungGenerationSizeMb ?? 0);
    const fromEnvironment = isInExecutable(import.meta.dirname) ? '' : process.env['NODE_OPTIONS'];
    const flags = [fromEnvironment, ...process.execArgv].join(' ');
    const [, flagMib = Infinity] = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=([1-9]\d*)/g)].at(-1) ?? [];
    return Math.min(limitMib, Number(flagMib)) * mib;
  },
  collect: (kind) => {
    if (collectGarbage === undefined) {
      // Not at startup: V8 rejects the code caches once a flag has changed.
      setFlagsFromString('--expose-gc');
      collectGarbage = runInNewContext('gc') as () => void;
    }
    collectGarbage(...gcArguments[kind]);
  },
};

/** After a collection, the next one waits for this multiple of its duration. */
const restFactor = 4;

/**
 * Collects garbage earlier than V8, which lets a heap grow to four times its content, and buffers by 64 MiB. V8's own
 * heap limit is no alternative: reaching it ends the process.
 */
export class HeapLimiter {
  readonly #clock: Clock;
  readonly #garbageBytesMax: number;
  readonly #heap: Heap;
  #liveBytes: number;
  /** The largest heap size after a full collection, since the last release. */
  #peakObjectBytes = 0;
  #collectedMs = -Infinity;
  #pauseMs = 0;
  #hasTriedYoung = false;

  constructor(clock: Clock, garbageBytesMax: number, heap: Heap = threadHeap) {
    this.#clock = clock;
    this.#garbageBytesMax = garbageBytesMax;
    this.#heap = heap;
    this.#liveBytes = heap.bytes();
  }

  /** The smallest size since the last collection. V8 frees buffers in the background, a little later. */
  get liveBytes(): number {
    return this.#liveBytes;
  }

  /**
   * @param pressure `short`: also collect now and then without growth, to find what removals have freed. `critical`: the
   * process is about to be killed, so pauses do not matter.
   */
  check(pressure?: 'short' | 'critical'): void {
    const bytes = this.#heap.bytes();
    this.#liveBytes = Math.min(this.#liveBytes, bytes);
    const startMs = this.#clock.monotonicMs();
    const restedMs = startMs - this.#collectedMs;
    const garbageBytesMax = pressure === undefined ? this.#garbageBytesMax : this.#garbageBytesMax / 2;
    const hasGrown = bytes - this.#liveBytes > garbageBytesMax;
    const mayPause = restedMs >= (pressure === 'critical' ? 1 : restFactor) * this.#pauseMs;
    // Most garbage is young, and far cheaper to collect. The next check shows whether that was enough.
    this.#hasTriedYoung = hasGrown && !(this.#hasTriedYoung && mayPause);
    if (this.#hasTriedYoung) return this.#heap.collect('young');
    if (!hasGrown && !(pressure !== undefined && restedMs >= Math.max(2_000, 50 * this.#pauseMs))) return;
    this.#heap.collect('all');
    const objectBytes = this.#heap.objectBytes();
    // A release takes about three times as long, so it waits until removals have made it worthwhile.
    const releases = pressure !== undefined && this.#peakObjectBytes - objectBytes > garbageBytesMax;
    if (releases) this.#heap.collect('release');
    this.#peakObjectBytes = releases ? objectBytes : Math.max(this.#peakObjectBytes, objectBytes);
    this.#collectedMs = this.#clock.monotonicMs();
    this.#pauseMs = this.#collectedMs - startMs;
    this.#liveBytes = this.#heap.bytes();
  }
}
