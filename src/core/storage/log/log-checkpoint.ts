import { assert, must } from '../../../base/assert.ts';
import { StorageError } from '../../../domain/errors.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../checked-json.ts';
import type { Disk } from '../disk/disk.ts';
import type { MembershipRecord } from './entry-log.ts';
import type { LogBase } from './log-types.ts';
import { membershipJson, membershipOf } from '../directory/membership-json.ts';
import { replaceFile } from '../disk/replace-file.ts';
import { logDirectory } from './segment.ts';
import { isCount, isHex, recordOf } from '../strict-json.ts';

/** The log checkpoint file, relative to the disk's root. */
export const logCheckpointPath = `${logDirectory}/mark`;

/**
 * A copy of the checkpoint. It is written first, so it is never the older one and startup can recover from it. Older
 * versions do not update it; a stale copy may then name deleted segments, and the log counts as corrupt.
 */
export const logCheckpointCopyPath = 'log-mark';

/**
 * Records where the log begins. This file alone decides which segments belong to the log, so replacing it commits a
 * compaction or restart. Segments before `firstSegment` are then ignored, even if they still exist.
 */
export interface LogCheckpoint {
  readonly base: LogBase;
  /** As of the base, so that a member can vote without its state. */
  readonly membership: MembershipRecord;
  /** Number of the log's first segment. */
  readonly firstSegment: number;
  /** Sequence of that segment's first frame, or of the next frame if it is empty. */
  readonly firstSequence: number;
  /** Frames before this sequence were durable at the checkpoint, so a bad one is corrupt, not a torn write. */
  readonly durableSequence: number;
}

const advice =
  'Without it the start of the log is unknown. Nothing was changed on disk. Keep the other members running, and ' +
  'replace this member by a new one with an empty directory';

const fields = ['format', 'base', 'membership', 'firstSegment', 'firstSequence', 'durableSequence'] as const;

/** Replaces the checkpoint atomically. Durable when it resolves. */
export async function writeLogCheckpoint(disk: Disk, checkpoint: LogCheckpoint): Promise<void> {
  const content = encodeLogCheckpoint(checkpoint);
  // Verify the encoding first: an unreadable checkpoint would make the log impossible to open.
  must(checkpointOf(decodeCheckedJson(logCheckpointPath, content, advice)), 'log checkpoint, read back');
  await replaceFile(disk, logCheckpointCopyPath, content);
  await replaceFile(disk, logCheckpointPath, content);
}

/** `problem`: why it was read from the copy. */
export interface FoundCheckpoint {
  readonly checkpoint: LogCheckpoint;
  readonly problem: StorageError | undefined;
}

/** Returns undefined if neither the checkpoint nor its copy exists. */
export async function findLogCheckpoint(disk: Disk): Promise<FoundCheckpoint | undefined> {
  let problem = new StorageError('damaged', logCheckpointPath, 'is missing, although its copy exists');
  const content = await disk.read(logCheckpointPath);
  if (content !== undefined) {
    try {
      return { checkpoint: decodeLogCheckpoint(content), problem: undefined };
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
      problem = error;
    }
  }
  const copy = await disk.read(logCheckpointCopyPath);
  if (copy !== undefined) {
    try {
      return { checkpoint: decodeLogCheckpoint(copy), problem };
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
    }
  }
  if (content === undefined && copy === undefined) return undefined;
  throw problem;
}

/** Rewrites both copies if they differ. */
export async function repairLogCheckpoint(disk: Disk, { checkpoint, problem }: FoundCheckpoint): Promise<void> {
  const copy = await disk.read(logCheckpointCopyPath);
  if (problem !== undefined || copy?.equals(encodeLogCheckpoint(checkpoint)) !== true)
    await writeLogCheckpoint(disk, checkpoint);
}

/** Undefined if there is none. */
export async function readCheckpoint(disk: Disk): Promise<LogCheckpoint | undefined> {
  return (await findLogCheckpoint(disk))?.checkpoint;
}

/** @throws StorageError 'damaged' if the content is not a valid checkpoint. */
export function decodeLogCheckpoint(content: Buffer): LogCheckpoint {
  const checkpoint = checkpointOf(decodeCheckedJson(logCheckpointPath, content, advice));
  if (checkpoint === undefined)
    throw new StorageError('damaged', logCheckpointPath, `holds no log checkpoint of format 1. ${advice}`);
  return checkpoint;
}

export function encodeLogCheckpoint(checkpoint: LogCheckpoint): Buffer {
  const { base, membership, firstSegment, firstSequence, durableSequence } = checkpoint;
  assert(durableSequence >= firstSequence, () => `durable sequence ${durableSequence} before ${firstSequence}`);
  return encodeCheckedJson({
    format: 1,
    base: { index: base.index, term: base.term, hash: base.hash },
    membership: membershipJson(membership),
    firstSegment,
    firstSequence,
    durableSequence,
  });
}

function checkpointOf(value: unknown): LogCheckpoint | undefined {
  const record = recordOf(value, fields);
  if (record === undefined || record.format !== 1) return undefined;
  const base = baseOf(record.base);
  const membership = membershipOf(record.membership);
  const { firstSegment, firstSequence, durableSequence } = record;
  if (base === undefined || membership === undefined) return undefined;
  if (!isCount(firstSegment) || !isCount(firstSequence) || !isCount(durableSequence)) return undefined;
  if (firstSegment < 1 || firstSequence < 1 || durableSequence < firstSequence) return undefined;
  return { base, membership, firstSegment, firstSequence, durableSequence };
}

function baseOf(value: unknown): LogBase | undefined {
  const record = recordOf(value, ['index', 'term', 'hash']);
  if (record === undefined) return undefined;
  const { index, term, hash } = record;
  return isCount(index) && isCount(term) && isHex(hash, 16) ? { index, term, hash } : undefined;
}
