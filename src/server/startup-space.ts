import type { Clock } from '../base/clock.ts';
import { DiskSpace } from '../core/storage/disk/disk-space.ts';
import type { Disk } from '../core/storage/disk/disk.ts';

const lookAgainMs = 1_000;

export interface StartupSpaceOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** Called once, if the start has to wait. */
  readonly onWait: (facts: { readonly freeBytes: number; readonly neededBytes: number }) => Promise<void>;
  /** True once the member is stopping, which cancels the wait. */
  readonly isOver: () => boolean;
}

/** Resolves once there is enough free disk space to start. Releases the reserve before it waits. */
export async function awaitStartupSpace({ disk, clock, onWait, isOver }: StartupSpaceOptions): Promise<void> {
  const space = new DiskSpace(disk);
  for (let hasWaited = false; !isOver(); ) {
    const { freeBytes, reservedBytes, workBytes: neededBytes } = await space.read();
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
