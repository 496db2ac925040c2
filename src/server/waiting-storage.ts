// Another program can fill the disk just after a member has checked it. A running member must survive that, whereas a
// command such as `snapshot restore` should fail.
import type { Clock } from '../base/clock.ts';
import { isDiskFullError } from '../core/storage/disk/disk-space.ts';
import { diskWith } from '../core/storage/disk/disk-with.ts';
import type { Disk } from '../core/storage/disk/disk.ts';
import type { StateEngine } from '../core/storage/state/state-engine.ts';
import { RollcallError } from '../domain/errors.ts';

const retryMs = 500;

/** Waits for space to replace a small file. A retry is safe: it writes the whole temporary file again. */
export function waitingDisk(disk: Disk, clock: Clock): Disk {
  return diskWith(disk, {
    writeWhole: (path, content) => retryWhileFull(clock, () => disk.writeWhole(path, content)),
    rename: (from, to) => retryWhileFull(clock, () => disk.rename(from, to)),
  });
}

/**
 * Waits for space to create or activate a new state. Writes in between reject with RollcallError instead, since LevelDB
 * cannot continue after them. The snapshot is then discarded, and its sender retries.
 */
export function waitingEngine(engine: StateEngine, clock: Clock): StateEngine {
  let stagedPath: string | undefined;
  return {
    findCopy: async (path) => engine.findCopy?.(path),
    remove: (path) => engine.remove(path),
    create: async (path) => {
      const state = await retryWhileFull(
        clock,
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
      return retryWhileFull(clock, () => engine.open(path));
    },
  };
}

function rejectSnapshot(error: unknown): never {
  if (!isDiskFullError(error)) throw error;
  const text = 'the disk has no space for a new state; free space there, or enlarge it';
  throw new RollcallError('OVERLOADED', text, { retryAfterMs: retryMs });
}

async function retryWhileFull<T>(clock: Clock, work: () => Promise<T>, cleanUp?: () => Promise<void>): Promise<T> {
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!isDiskFullError(error)) throw error;
    }
    await cleanUp?.();
    await new Promise<void>((resolve) => void clock.setTimer(retryMs, resolve));
  }
}
