import { ManualClock } from '../fakes/manual-clock.ts';
import { StorageError } from '../../../src/domain/errors.ts';
import type { Disk } from '../../../src/core/storage/disk/disk.ts';
import type { RecoveredLog } from '../../../src/core/storage/log/entry-log.ts';
import { MemoryDisk } from '../fakes/memory-disk.ts';
import { SegmentedLog } from '../../../src/core/storage/log/segmented-log.ts';
import { emptyBase, membership } from './log-entries.ts';

export const pageBytes = 4_096;
export const segmentBytes = 24 * pageBytes;

export interface OpenLog {
  readonly log: SegmentedLog;
  readonly recovered: RecoveredLog;
  readonly clock: ManualClock;
  /** The errors passed to onFailure. */
  readonly failures: Error[];
}

export interface OpenOptions {
  readonly appliedIndex?: number;
  readonly installedIndex?: number;
  readonly segmentBytes?: number;
}

export async function openLog(disk: Disk, options: OpenOptions = {}): Promise<OpenLog> {
  const clock = new ManualClock();
  const failures: Error[] = [];
  const onFailure = (error: Error): void => void failures.push(error);
  const opened = await SegmentedLog.open(disk, { clock, appliedIndex: 0, segmentBytes, onFailure, ...options });
  return { ...opened, clock, failures };
}

/** A disk with an empty log. */
export async function newLogDisk(bytes = segmentBytes): Promise<MemoryDisk> {
  const disk = new MemoryDisk();
  await SegmentedLog.initialise(disk, emptyBase, membership, bytes);
  return disk;
}

/** Returns the corruption error from opening the log. Fails if the log opens. */
export async function corruptionOf(disk: Disk, options: OpenOptions = {}): Promise<StorageError> {
  const error: unknown = await openLog(disk, options).then(
    () => 'it opened',
    (caught: unknown) => caught,
  );
  if (error instanceof StorageError && error.kind === 'damaged') return error;
  throw new Error(`expected damage, but: ${String(error)}`);
}

/** Lets a number of turns of the microtask queue pass. */
export async function turns(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) await Promise.resolve();
}
