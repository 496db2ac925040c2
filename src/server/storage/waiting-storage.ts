// Another program can fill the disk just after a member has checked it. A running member must survive that, whereas a
// command such as `snapshot restore` should fail.
import type { Clock } from '../../base/clock.ts';
import { DiskSpace, isDiskFullError } from '../../core/storage/disk/disk-space.ts';
import { diskWith } from '../../core/storage/disk/disk-with.ts';
import type { Disk } from '../../core/storage/disk/disk.ts';
import type { StateEngine } from '../../core/storage/state/state-engine.ts';
import { RollcallError } from '../../domain/errors.ts';

const retryMs = 500;
/** The retry limit if the disk is not nearly full, as when inodes run out. No warning would explain a longer wait. */
const unreportedRetriesMax = 10;

export interface WaitOptions {
  readonly clock: Clock;
  readonly disk: Disk;
  /** False during the start, which has its own wait in startup-space.ts, and during the stop. */
  readonly mayWait: () => boolean;
}

/** Waits for space to replace a small file. A retry is safe: it writes the whole temporary file again. */
export function waitingDisk(options: WaitOptions): Disk {
  const { disk } = options;
  return diskWith(disk, {
    writeWhole: (path, content) => retryWhileFull(options, () => disk.writeWhole(path, content)),
    rename: (from, to) => retryWhileFull(options, () => disk.rename(from, to)),
  });
}

/**
 * Waits for space to create or activate a new state. Writes in between reject with RollcallError instead, since LevelDB
 * cannot continue after them. The snapshot is then discarded, and its sender retries.
 */
export function waitingEngine(engine: StateEngine, options: WaitOptions): StateEngine {
  let stagedPath: string | undefined;
  return {
    findCopy: async (path) => engine.findCopy?.(path),
    remove: (path) => engine.remove(path),
    create: async (path) => {
      const state = await retryWhileFull(
        options,
        () => engine.create(path),
        () => engine.remove(path),
      );
      stagedPath = path;
      return {
        add: (changes) => state.add(changes).catch(rejectSnapshot),
        seal: (checkpoint) => state.seal(checkpoint).catch(rejectSnapshot),
        close: () => state.close(),
      };
    },
    open: (path) => {
      // The flusher reopens the active state, and retries by itself.
      if (path !== stagedPath) return engine.open(path);
      stagedPath = undefined;
      return retryWhileFull(options, () => engine.open(path));
    },
  };
}

function rejectSnapshot(error: unknown): never {
  if (!isDiskFullError(error)) throw error;
  const text = 'the disk has no space for a new state; free space there, or enlarge it';
  throw new RollcallError('OVERLOADED', text, { retryAfterMs: retryMs });
}

async function retryWhileFull<T>(
  { clock, disk, mayWait }: WaitOptions,
  work: () => Promise<T>,
  cleanUp?: () => Promise<void>,
): Promise<T> {
  let unreported = 0;
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!isDiskFullError(error) || !mayWait() || unreported === unreportedRetriesMax) throw error;
    }
    await cleanUp?.();
    const { freeBytes, limitBytes, reservedBytes } = await new DiskSpace(disk).read();
    unreported = freeBytes + reservedBytes < limitBytes ? 0 : unreported + 1;
    await new Promise<void>((resolve) => void clock.setTimer(retryMs, resolve));
  }
}
