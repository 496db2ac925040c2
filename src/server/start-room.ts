import type { Clock } from '../base/clock.ts';
import { DiskSpace } from '../core/storage/disk/disk-space.ts';
import type { Disk } from '../core/storage/disk/disk.ts';

const lookAgainMs = 1_000;

export interface StartRoomOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  /** Called once, if the start has to wait. */
  readonly onWait: (facts: { readonly freeBytes: number; readonly neededBytes: number }) => Promise<void>;
  /** The member is to stop: nobody waits any more. */
  readonly isOver: () => boolean;
}

/** Resolves once a start has the room that it needs. If that is missing, the reserve is given up first. */
export async function awaitStartRoom({ disk, clock, onWait, isOver }: StartRoomOptions): Promise<void> {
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
