import { readFileSync } from 'node:fs';
import type { Clock } from '../../base/clock.ts';
import { memoryThresholds } from '../../base/limits/memory-limits.ts';
import type { MemoryGauge } from '../../core/replica/serving/memory-guard.ts';
import type { LogLine } from '../replica-log.ts';
import { chooseBudget, containerLimit, type MemorySetting } from './budget.ts';
import { type Heap, HeapLimiter, threadHeap } from './heap-limiter.ts';
import { memoryShares } from './shares.ts';

/** Measured: the most that a busy member needs beside the live objects and buffers of its serving thread. */
const overhead = { fixedBytes: 150 * 1024 * 1024, factor: 1.25 } as const;

/** Chooses and logs the budget of this process. */
export function openMemory(setting: MemorySetting, clock: Clock, log: (line: LogLine) => void): ProcessMemory {
  const { bytes, line } = chooseBudget(setting, containerLimit());
  log(line);
  return new ProcessMemory(bytes, clock);
}

/** Measures the member's memory against its budget, and limits the garbage of the serving thread. */
export class ProcessMemory implements MemoryGauge {
  readonly budgetBytes: number;
  readonly #limiter: HeapLimiter;
  readonly #resident: () => number;
  #usedBytes: number;

  constructor(budgetBytes: number, clock: Clock, heap: Heap = threadHeap, resident: () => number = residentBytes) {
    this.budgetBytes = budgetBytes;
    this.#limiter = new HeapLimiter(clock, memoryShares(budgetBytes).garbage, heap);
    this.#resident = resident;
    this.#usedBytes = resident();
  }

  /**
   * Resident memory, but no more than the live data can explain. The allocator keeps freed memory for reuse, so by
   * resident memory alone, a member would stay full after removals.
   */
  get usedBytes(): number {
    return this.#usedBytes;
  }

  measure(): void {
    const resident = this.#resident();
    // Unlike V8's own collections, forced ones pause the thread, so avoid them while memory is plentiful.
    if (resident < this.budgetBytes / 2) {
      this.#usedBytes = resident;
      return;
    }
    const { marginBytes, warnBytes } = memoryThresholds(this.budgetBytes);
    this.#limiter.check(this.#usedBytes >= warnBytes - marginBytes);
    const heapBytes = this.#limiter.liveBytes + memoryShares(this.budgetBytes).garbage;
    this.#usedBytes = Math.min(resident, Math.round(overhead.fixedBytes + overhead.factor * heapBytes));
  }
}

/** On Linux, without mapped files such as LevelDB's tables: the kernel drops those before it kills a process. */
function residentBytes(): number {
  try {
    const kib = /^RssAnon:\s+(\d+)/m.exec(
      process.platform === 'linux' ? readFileSync('/proc/self/status', 'latin1') : '',
    );
    return kib === null ? process.memoryUsage.rss() : Number(kib[1]) * 1024;
  } catch {
    // Both need a free file descriptor. The peak does not.
    return process.resourceUsage().maxRSS * 1024;
  }
}
