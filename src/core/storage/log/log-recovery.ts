import { assert, must } from '../../../base/assert.ts';
import { StorageError } from '../../../domain/errors.ts';
import type { LogCheckpoint, FoundCheckpoint } from './log-checkpoint.ts';
import {
  repairLogCheckpoint,
  findLogCheckpoint,
  logCheckpointCopyPath,
  logCheckpointPath,
  readCheckpoint,
  writeLogCheckpoint,
} from './log-checkpoint.ts';
import type { Disk, DiskFile } from '../disk/disk.ts';
import type { MembershipRecord } from './entry-log.ts';
import type { EntryData, KnownProgress, LastFrame, ScannedLog, TornFrame } from './log-scan.ts';
import { LogScan } from './log-scan.ts';
import { pageBytes } from './frame.ts';
import type { LogBase } from './log-types.ts';
import { removeTemporary } from '../disk/replace-file.ts';
import { assertSegmentBytes, logDirectory, segmentBytesMax, segmentNumber, segmentPath } from './segment.ts';
import { createSegment } from './segment-chain.ts';

const wipeSliceBytes = 1_024 * 1_024;

/** A log that is ready for writing. All of its content is durable. */
export interface RecoveredSegments {
  readonly checkpoint: LogCheckpoint;
  readonly scanned: ScannedLog;
  /** The active segment's file. */
  readonly file: DiskFile;
  /** Why the checkpoint was read from its copy. Undefined if it was intact. */
  readonly checkpointProblem: StorageError | undefined;
}

/** The segments of a log as they were found. Valid until something is written to the log. */
export interface ReadLog {
  readonly found: FoundCheckpoint;
  readonly numbers: readonly number[];
  readonly scan: LogScan;
}

/**
 * Whether `initialiseLog` was completed here.
 *
 * @throws StorageError 'damaged' if the checkpoint is corrupt, or missing although frames exist.
 */
export async function isLogInitialised(disk: Disk): Promise<boolean> {
  if ((await readCheckpoint(disk)) !== undefined) return true;
  for (const number of await segmentNumbers(disk)) {
    const bytes = await readSegment(disk, number);
    const at = bytes.findIndex((byte) => byte !== 0);
    if (at === -1) continue;
    throw new StorageError(
      'damaged',
      logCheckpointPath,
      `is missing, but ${segmentPath(number)} is written from byte ${at} on`,
    );
  }
  return false;
}

/**
 * Atomically creates an empty log after `base`. Safe to repeat after a crash.
 *
 * @param base The predecessor of the first entry: index 0, or the end of a backup.
 */
export async function initialiseLog(
  disk: Disk,
  base: LogBase,
  membership: MembershipRecord,
  segmentBytes: number,
): Promise<void> {
  assertSegmentBytes(segmentBytes);
  assert(!(await isLogInitialised(disk)), 'the log was initialised before');
  await disk.makeDirectory(logDirectory);
  await disk.syncDirectory('');
  for (const number of await segmentNumbers(disk)) await disk.remove(segmentPath(number));
  const first = await createSegment(disk, 1, segmentBytes);
  // The checkpoint commits the creation, so it is written last.
  await writeLogCheckpoint(disk, {
    base,
    membership,
    firstSegment: first.number,
    firstSequence: 1,
    durableSequence: 1,
  });
}

/**
 * Wipes a torn last write, removes crash leftovers, and makes the recovered data durable.
 *
 * @param keepsEarlier Keeps segments before the log's start, which remain from before a repair.
 * @throws StorageError 'damaged' with file and offset, before changing anything.
 */
export async function recoverLog(
  disk: Disk,
  { found, numbers, scan }: ReadLog,
  known: KnownProgress,
  keepsEarlier: boolean = false,
): Promise<RecoveredSegments> {
  const { checkpoint, problem: checkpointProblem } = found;
  const scanned = scan.finish(known);
  // Writes begin here. Sync the directories first: the checkpoint's rename must be durable before segments are removed.
  await disk.syncDirectory('');
  await disk.syncDirectory(logDirectory);
  const active = must(scanned.segments.at(-1), 'active segment');
  // A crash may have interrupted the creation of a spare segment. It is empty and will be recreated.
  const leftOver = numbers.filter((number) => {
    return number > active.number || (number < checkpoint.firstSegment && !keepsEarlier);
  });
  for (const number of leftOver) await disk.remove(segmentPath(number));
  await repairLogCheckpoint(disk, found);
  for (const path of [logCheckpointPath, logCheckpointCopyPath]) await removeTemporary(disk, path);
  await disk.syncDirectory(logDirectory);
  const file = await disk.open(active.path);
  if (scanned.torn?.segment === active.number) await wipe(file, scanned.torn);
  if (scanned.lastFrame !== undefined) await confirm(file, scanned.lastFrame);
  return { checkpoint, scanned, file, checkpointProblem };
}

/** @throws StorageError 'damaged' if there is no readable checkpoint. */
export async function requireLogCheckpoint(disk: Disk): Promise<FoundCheckpoint> {
  const found = await findLogCheckpoint(disk);
  if (found !== undefined) return found;
  throw new StorageError(
    'damaged',
    logCheckpointPath,
    'is missing: this directory held a log, which was emptied or moved',
  );
}

/**
 * Reads and checks the segments, and changes nothing.
 *
 * @throws StorageError 'damaged' with file and offset.
 */
export async function readLog(disk: Disk, data?: EntryData): Promise<ReadLog> {
  const found = await requireLogCheckpoint(disk);
  const { checkpoint } = found;
  const numbers = await segmentNumbers(disk);
  const kept = numbers.filter((number) => number >= checkpoint.firstSegment);
  for (let position = 0; position < Math.max(1, kept.length); position++) {
    const expected = checkpoint.firstSegment + position;
    if (kept[position] === expected) continue;
    throw new StorageError(
      'damaged',
      segmentPath(expected),
      'the segment is missing; the checkpoint or a later segment needs it',
    );
  }
  const scan = new LogScan(checkpoint, data);
  for (const number of kept) {
    const bytes = await readSegment(disk, number);
    scan.add(number, bytes);
    release(bytes);
  }
  return { found, numbers, scan };
}

/**
 * Frees the buffer immediately. Otherwise it stays until a full garbage collection, which an idle member may not run
 * for hours.
 */
export function release({ buffer, byteLength }: Buffer): void {
  // A small buffer can share its memory with others.
  if (buffer.byteLength === byteLength) (buffer as ArrayBuffer).transfer(0);
}

/** Returns the segment numbers in order. Ignores other files. */
export async function segmentNumbers(disk: Disk): Promise<readonly number[]> {
  const names = await disk.list(logDirectory);
  const numbers = names.map(segmentNumber).filter((number) => number !== undefined);
  return numbers.toSorted((one, other) => one - other);
}

export async function readSegment(disk: Disk, number: number): Promise<Buffer> {
  const file = await disk.open(segmentPath(number));
  try {
    if (file.sizeBytes > segmentBytesMax) {
      throw new StorageError('damaged', file.path, `has ${file.sizeBytes} bytes, more than any segment`);
    }
    return await file.read(0, file.sizeBytes);
  } finally {
    await file.close();
  }
}

/** Zeroes the pages of a torn write, so that none can be mistaken for part of a later frame. */
async function wipe(file: DiskFile, torn: TornFrame): Promise<void> {
  const end = torn.at + torn.pages * pageBytes;
  const zeros = Buffer.alloc(Math.min(wipeSliceBytes, end - torn.at));
  for (let at = torn.at; at < end; at += zeros.byteLength) {
    await file.writeDurably(at, zeros.subarray(0, Math.min(zeros.byteLength, end - at)));
  }
}

/**
 * Rewrites the last frame in place. It may exist only in the page cache, if its sync failed in an earlier process. All
 * earlier frames were durable before it was written.
 */
async function confirm(file: DiskFile, last: LastFrame): Promise<void> {
  assert(file.path === last.path, () => `the last frame is in ${last.path}, not in the active ${file.path}`);
  await file.writeDurably(last.at, last.bytes);
}
