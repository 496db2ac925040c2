import { join } from 'node:path';
import { NewFile } from '../../base/new-file.ts';
import { recoveryThreshold } from '../../core/replica/serving/full-disk.ts';
import type { BackupPart } from '../../core/replica/types.ts';
import { readBackup } from '../../core/storage/snapshots/backup-file.ts';
import { DiskSpace } from '../../core/storage/disk/disk-space.ts';
import type { Disk } from '../../core/storage/disk/disk.ts';
import { NodeDisk } from '../../core/storage/disk/node-disk.ts';

/** Free space is rechecked after this many bytes, since other processes also write. */
const lookEveryBytes = 32 * 1024 * 1024;
const ending = '.rollcall';
const unfinished = '.part';

export interface BackupDirectoryOptions {
  /** Absolute; made when the first backup is written. */
  readonly path: string;
  /** How many to keep. */
  readonly keep: number;
  readonly memberId: string;
  /** An earlier or later cluster may reuse member ids, and its backups must be left alone. */
  readonly clusterId: string;
  readonly dataDirectory: string;
  /** Default: NodeDisk.open. */
  readonly openDisk?: (path: string) => Promise<Disk>;
}

/**
 * One member's backups in a directory that may be shared. A file gets its final name only once it is complete, verified
 * and synced, so every backup was valid when written.
 */
export class BackupDirectory {
  readonly #options: BackupDirectoryOptions;

  constructor(options: BackupDirectoryOptions) {
    this.#options = options;
  }

  /** Time of the newest backup in Unix ms, if any. Ignores backups dated in the future. */
  async newestMs(nowMs: number): Promise<number | undefined> {
    const names = await (await this.#open(this.#options.path)).list('');
    return names.map((name) => this.#timeOf(name)).findLast((timeMs) => timeMs !== undefined && timeMs <= nowMs);
  }

  /**
   * Writes a backup, then deletes the oldest ones beyond the retention count.
   *
   * @throws Error if a disk is nearly full or fails, the backup is invalid, or `parts` throws.
   */
  async write(
    timeMs: number,
    parts: AsyncIterable<BackupPart>,
  ): Promise<{ readonly file: string; readonly bytes: number }> {
    const { keep, path } = this.#options;
    const disk = await this.#open(path);
    for (const name of await disk.list('')) {
      if (name.endsWith(unfinished) && this.#timeOf(name.slice(0, -unfinished.length)) !== undefined) {
        await disk.remove(name);
      }
    }
    const name = this.#nameOf(timeMs);
    const file = join(path, name);
    const target = await NewFile.open(file, file + unfinished);
    try {
      for await (const _ of readBackup(this.#written(disk, target, parts)));
      await target.finish(true);
    } finally {
      await target.discard();
    }
    // If the clock was wrong, older backups may have later timestamps in their names.
    const others = (await disk.list('')).filter((each) => each !== name && this.#timeOf(each) !== undefined);
    for (const old of others.slice(0, Math.max(0, others.length + 1 - keep))) await disk.remove(old);
    return { file, bytes: target.bytes };
  }

  async *#written(
    disk: Disk,
    target: NewFile,
    parts: AsyncIterable<BackupPart>,
  ): AsyncGenerator<Uint8Array, void, undefined> {
    let [wholeBytes, lookAt] = [0, 0];
    for await (const { data, expectedBytes } of parts) {
      wholeBytes += expectedBytes;
      if (target.bytes >= lookAt) {
        await this.#checkCapacity(disk, Math.max(0, wholeBytes - target.bytes));
        lookAt = target.bytes + lookEveryBytes;
      }
      await target.write(data);
      yield data;
    }
  }

  async #checkCapacity(disk: Disk, bytes: number): Promise<void> {
    const { dataDirectory, path } = this.#options;
    // While a backup is read, the state keeps its old files.
    for (const [each, needed, where] of [
      [disk, bytes, path],
      [await this.#open(dataDirectory), 0, dataDirectory],
    ] as const) {
      const { freeBytes, limitBytes, reservedBytes } = await new DiskSpace(each).read();
      if (freeBytes + reservedBytes - needed >= recoveryThreshold(limitBytes)) continue;
      throw new Error(`the disk of ${where} is nearly full: free space there, or enlarge it`);
    }
  }

  #open(path: string): Promise<Disk> {
    const { openDisk } = this.#options;
    return openDisk === undefined ? NodeDisk.open(path) : openDisk(path);
  }

  /** `a-20261223T050000Z-4f09c2d1….rollcall` */
  #nameOf(timeMs: number): string {
    const { clusterId, memberId } = this.#options;
    const time = new Date(timeMs).toISOString().replaceAll(/[-:]|\.\d+/g, '');
    return `${memberId}-${time}-${clusterId}${ending}`;
  }

  #timeOf(name: string): number | undefined {
    const digits = name.slice(this.#options.memberId.length + 1).match(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z/);
    if (digits === null) return undefined;
    const [, year, month, day, hour, minute, second] = digits.map(Number);
    const timeMs = Date.UTC(year ?? 0, (month ?? 0) - 1, day, hour, minute, second);
    return this.#nameOf(timeMs) === name ? timeMs : undefined;
  }
}
