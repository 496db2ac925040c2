import type { Clock } from '../../../../src/base/clock.ts';
import type { Random } from '../../../../src/base/random.ts';
import { type DiskFault, type DiskStep, keepNothing, MemoryDisk, randomCrash } from '../../fakes/memory-disk.ts';
import { MemoryStateEngine } from '../../fakes/memory-state-engine.ts';
import type { MemoryStateMedium } from '../../fakes/memory-state-medium.ts';
import { type CrashPoint, pointAfter, pointBefore } from './crash-points.ts';

/** A failure to inject into the next matching step. */
export interface PlannedFailure {
  readonly step: DiskStep;
  readonly path: RegExp;
  readonly fault: DiskFault;
}

export interface MachineDiskOptions {
  /** The world clock, which schedules the state engine. */
  readonly clock: Clock;
  readonly random: Random;
  /** Milliseconds that a sync takes; 0: none. */
  readonly syncMs: () => number;
  readonly hit: (point: CrashPoint) => void;
}

/** A data directory and its state, which can be moved between machines. */
export interface Directory {
  readonly disk: MemoryDisk;
  readonly engine: MemoryStateEngine;
}

const fullMarginBytes = 4_096;

/** A machine's disk, with fault injection. It survives process restarts. */
export class MachineDisk {
  readonly #options: MachineDiskOptions;
  readonly #failures: PlannedFailure[] = [];
  #directory: Directory;
  /** The clock of the current process. The I/O of a dead process never completes. */
  processClock: Clock | undefined;
  /** On top of `syncMs`, at every sync, ms. */
  slowMs = 0;
  /** Bytes of the file system; what the member may use of it. */
  capacityBytes = Number.MAX_SAFE_INTEGER;
  /** How often a planned failure happened. */
  failed = 0;

  constructor(options: MachineDiskOptions) {
    this.#options = options;
    this.#directory = this.#empty();
  }

  get disk(): MemoryDisk {
    return this.#directory.disk;
  }

  get engine(): MemoryStateEngine {
    return this.#directory.engine;
  }

  /** The process has ended; `power`: so did the machine, which forgets what was not synced. */
  ended(power: boolean): void {
    const { random } = this.#options;
    // Sometimes lose all unsynced data, which best exposes a premature acknowledgement.
    const lost = power && random.below('crash-how', 4) === 0 ? keepNothing : randomCrash(random);
    const disk = power ? this.disk.crash(lost) : this.disk.kill();
    const engine = power ? this.engine.restarted(disk, random) : this.engine.restarted(disk);
    this.#directory = { disk, engine };
  }

  /** An independent copy of what is there now. */
  copy(): Directory {
    const disk = this.disk.fork();
    return { disk, engine: this.engine.restarted(disk) };
  }

  /** Swaps in another directory and returns the old one. No process may be using either. */
  replace(directory: Directory | undefined): Directory {
    const before = this.#directory;
    this.#directory = directory === undefined ? this.#empty() : this.#adopt(directory);
    return before;
  }

  /** Lets `damage` corrupt the directory, and passes it the original. No process may be using it. */
  async damaged(damage: (before: Directory) => Promise<string | undefined>): Promise<string | undefined> {
    return damage(this.copy());
  }

  failNext(failure: PlannedFailure): void {
    this.#failures.push(failure);
  }

  clearFailures(): void {
    this.#failures.length = 0;
  }

  get failuresLeft(): number {
    return this.#failures.length;
  }

  /** Fills the disk except for one page, so that new files fail. */
  async fill(): Promise<void> {
    const used = Number.MAX_SAFE_INTEGER - (await this.#freeWithoutBound());
    this.capacityBytes = used + fullMarginBytes;
  }

  /** The state that is active now, by its directory. */
  async activeMedium(): Promise<MemoryStateMedium | undefined> {
    const names = await this.disk.list('state');
    for (const name of names.toReversed()) {
      const medium = this.engine.medium(`state/${name}`);
      if (medium !== undefined && (await this.disk.exists(`state/${name}/CURRENT`))) return medium;
    }
    return undefined;
  }

  #empty(): Directory {
    return this.#adopt(undefined);
  }

  #adopt(directory: Directory | undefined): Directory {
    const hooks = {
      before: (step: DiskStep, path: string) => this.#before(step, path),
      after: (step: DiskStep, path: string) => {
        const point = pointAfter(step, path);
        if (point !== undefined) this.#options.hit(point);
      },
    };
    const options = { hooks, capacityBytes: () => this.capacityBytes };
    const disk = directory?.disk.moved(options) ?? new MemoryDisk(options);
    const engine =
      directory?.engine.restarted(disk) ?? new MemoryStateEngine({ disk, clock: this.#options.clock, crashable: true });
    return { disk, engine };
  }

  #before(step: DiskStep, path: string): Promise<DiskFault | undefined> | undefined {
    const point = pointBefore(step, path, () => this.disk.unsyncedPages(path).length);
    if (point !== undefined) this.#options.hit(point);
    const at = this.#failures.findIndex((one) => one.step === step && one.path.test(path));
    if (at !== -1) {
      const [failure] = this.#failures.splice(at, 1);
      this.failed++;
      return Promise.resolve(failure?.fault);
    }
    if (step !== 'sync' && step !== 'sync-directory') return undefined;
    const ms = this.#options.syncMs() + this.slowMs;
    const clock = this.processClock;
    if (ms <= 0 || clock === undefined) return undefined;
    return new Promise((resolve) => void clock.setTimer(ms, () => resolve(undefined)));
  }

  async #freeWithoutBound(): Promise<number> {
    this.capacityBytes = Number.MAX_SAFE_INTEGER;
    return this.disk.freeBytes();
  }
}
