import { isError } from '../../../base/is-error.ts';
import { StorageError } from '../../../domain/errors.ts';
import type { Disk } from './disk.ts';

const mib = 1_024 * 1_024;

/** Below the disk's root. Older versions ignore it. */
const reservePath = 'reserve';

/** Low-space threshold: 128 MiB, or an eighth of the disk if that is less. */
export const limitBytesMax = 128 * mib;
/** Enough for four log segments, or for the flushes that allow a compaction, which frees far more. */
const reserveBytesMax = 16 * mib;
/** After a failure, `reserve` skips this many calls, because each attempt writes megabytes. */
const restsMax = 60;
/** An estimate of the most that LevelDB compacts at a time. */
const compactionBytesMax = 50 * mib;

const levelText = 'No space left on device';

/** Whether something could not be written because the disk is full. */
export function isDiskFullError(error: unknown): boolean {
  if (!(error instanceof StorageError)) return false;
  const { cause, message } = error;
  // LevelDB reports a full disk only in its message.
  return (isError(cause) && 'code' in cause && cause.code === 'ENOSPC') || message.endsWith(levelText);
}

/** The free space that a LevelDB compaction needs for its output. An open or a flush can trigger one. */
export function compactionBytes(stateBytes: number): number {
  return Math.min(stateBytes, compactionBytesMax);
}

export interface SpaceReading {
  /** Without the reserve. */
  readonly freeBytes: number;
  readonly reservedBytes: number;
  /** Below this, including the reserve, a leader accepts only writes that need no space. */
  readonly limitBytes: number;
  /** Target size of the reserve. */
  readonly reserveBytes: number;
  /** Minimum free space for a start or flush, since LevelDB cannot continue after ENOSPC. */
  readonly workBytes: number;
}

/** Measures disk space and manages a ballast file that reserves some until the member needs it. */
export class DiskSpace {
  readonly #disk: Disk;
  #reservedBytes: number | undefined;
  #rests = 0;
  /** Settles with the last change of the reserve. */
  #last: Promise<void> = Promise.resolve();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  async read(): Promise<SpaceReading> {
    // An earlier run may have created the reserve, perhaps partially.
    this.#reservedBytes ??= await this.#found();
    // An operator may enlarge the disk at any time.
    const limitBytes = Math.min(limitBytesMax, Math.floor((await this.#disk.sizeBytes()) / 8));
    const reserveBytes = Math.min(reserveBytesMax, Math.floor(limitBytes / 4));
    const freeBytes = await this.#disk.freeBytes();
    const workBytes = Math.floor(reserveBytes / 2);
    return { freeBytes, reservedBytes: this.#reservedBytes, limitBytes, reserveBytes, workBytes };
  }

  /** Makes the reserve. If that fails, the member works without it, and a later call tries again. */
  reserve(bytes: number): Promise<void> {
    return this.#inOrder(async () => {
      if (this.#rests > 0) {
        this.#rests--;
        return;
      }
      // Count it now, since free space shrinks while it is being written.
      this.#reservedBytes = bytes;
      try {
        await this.#disk.createZeroFilled(reservePath, bytes);
      } catch (error) {
        if (!(error instanceof StorageError)) throw error;
        this.#rests = restsMax;
        await this.#remove();
      }
    });
  }

  release(): Promise<void> {
    return this.#inOrder(() => this.#remove());
  }

  async #remove(): Promise<void> {
    this.#reservedBytes = 0;
    try {
      if (await this.#disk.exists(reservePath)) await this.#disk.remove(reservePath);
    } catch (error) {
      // Somebody has put a directory there, or removed the file.
      if (!(error instanceof StorageError)) throw error;
    }
  }

  async #found(): Promise<number> {
    try {
      if (!(await this.#disk.exists(reservePath))) return 0;
      const file = await this.#disk.open(reservePath);
      await file.close();
      return file.sizeBytes;
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      return 0;
    }
  }

  #inOrder(work: () => Promise<void>): Promise<void> {
    const done = this.#last.then(work);
    this.#last = done.catch(() => undefined);
    return done;
  }
}
