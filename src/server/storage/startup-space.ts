import type { Clock } from '../../base/clock.ts';
import { compactionBytes, DiskSpace } from '../../core/storage/disk/disk-space.ts';
import type { Disk } from '../../core/storage/disk/disk.ts';
import { readPointer, stateName } from '../../core/storage/state/state-pointer.ts';
import { StorageError } from '../../domain/errors.ts';

const lookAgainMs = 1_000;

export interface StartupSpaceOptions {
  readonly disk: Disk;
  /** An open member passes its own, which caches the size of the reserve. */
  readonly space?: DiskSpace;
  /** How often the state has failed to open for lack of space. Each failure adds the space for a compaction. */
  readonly failures?: number;
  readonly clock: Clock;
  /** Called once, if the start has to wait. */
  readonly onWait: (facts: { readonly freeBytes: number; readonly neededBytes: number }) => Promise<void>;
  /** True once the member is stopping, which cancels the wait. */
  readonly isOver: () => boolean;
}

export type SpaceWait = Pick<StartupSpaceOptions, 'failures' | 'isOver' | 'space'>;

/** Resolves once there is enough free disk space to start. Releases the reserve before it waits. */
export async function awaitStartupSpace(options: StartupSpaceOptions): Promise<void> {
  const { disk, clock, failures = 0, onWait, isOver, space = new DiskSpace(disk) } = options;
  const extraBytes = failures === 0 ? 0 : failures * compactionBytes(await activeStateBytes(disk));
  for (let hasWaited = false; !isOver();) {
    const { freeBytes, reservedBytes, workBytes } = await space.read();
    const neededBytes = workBytes + extraBytes;
    if (freeBytes >= neededBytes) return;
    if (reservedBytes > 0) {
      await space.release();
      continue;
    }
    if (!hasWaited) await onWait({ freeBytes, neededBytes });
    hasWaited = true;
    await new Promise<void>((resolve) => void clock.setTimer(lookAgainMs, resolve));
  }
}

/** The size of the tables and logs of the LevelDB that the member will open. */
async function activeStateBytes(disk: Disk): Promise<number> {
  let bytes = 0;
  try {
    const active = (await readPointer(disk, 'state'))?.active;
    if (active === undefined) return 0;
    const folder = `state/${stateName(active)}`;
    for (const name of await disk.list(folder)) {
      if (!/\.(?:ldb|log)$/.test(name)) continue;
      const file = await disk.open(`${folder}/${name}`);
      await file.close();
      bytes += file.sizeBytes;
    }
  } catch (error) {
    // Opening the state repairs or reports this.
    if (!(error instanceof StorageError)) throw error;
  }
  return bytes;
}
