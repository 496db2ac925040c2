import { StorageError } from '../../../domain/errors.ts';
import { hasData } from '../../raft/evicted-entry.ts';
import { decodeMembership, isMembershipData } from '../../raft/system-entries.ts';
import { type LogCheckpoint, writeLogCheckpoint } from './log-checkpoint.ts';
import type { Disk } from '../disk/disk.ts';
import type { MembershipRecord } from './entry-log.ts';
import { requireLogCheckpoint, readSegment, release, segmentNumbers } from './log-recovery.ts';
import { LogScan } from './log-scan.ts';
import type { Entry } from './log-types.ts';
import { logDirectory, segmentPath } from './segment.ts';
import { createSegment } from './segment-chain.ts';

/** How far the flushed state has applied the log. */
export interface AppliedPrefix {
  readonly index: number;
  readonly prefixHash: string;
}

/**
 * Finds where a corrupt log can restart: after the entries that the flushed state has applied, or else at its old
 * start. Changes nothing.
 *
 * @throws StorageError 'damaged' if the start of the log is unknown.
 */
export async function findLogRestartPoint(disk: Disk, applied: AppliedPrefix): Promise<LogCheckpoint> {
  const { checkpoint } = await requireLogCheckpoint(disk);
  const numbers = await segmentNumbers(disk);
  const entries = await intactEntries(disk, checkpoint, numbers);
  const next = { firstSegment: Math.max(0, ...numbers) + 1, firstSequence: 1, durableSequence: 1 };
  const last = entries[applied.index - checkpoint.base.index - 1];
  if (last === undefined || last.hash !== applied.prefixHash) return { ...checkpoint, ...next };
  const { index, term, hash } = last;
  const membership = membershipAfter(checkpoint.membership, entries.slice(0, index - checkpoint.base.index));
  return { base: { index, term, hash }, membership, ...next };
}

/** The membership of the newest entry that has one, committed or not. */
export function membershipAfter(before: MembershipRecord, entries: readonly Entry[]): MembershipRecord {
  const newest = entries.findLast((entry) => hasData(entry) && isMembershipData(entry.data));
  return newest === undefined ? before : decodeMembership(newest.data);
}

/** Starts the log at this checkpoint in a new segment. Earlier segments are left untouched. */
export async function beginLogAt(disk: Disk, checkpoint: LogCheckpoint, segmentBytes: number): Promise<void> {
  await createSegment(disk, checkpoint.firstSegment, segmentBytes);
  await writeLogCheckpoint(disk, checkpoint);
}

/** Removes the remains of a corrupt log. `first` is the first segment of its replacement. */
export async function removeSegmentsBefore(disk: Disk, first: number): Promise<void> {
  for (const number of await segmentNumbers(disk)) if (number < first) await disk.remove(segmentPath(number));
  await disk.syncDirectory(logDirectory);
}

/** The entries between the checkpoint and the first corruption. */
async function intactEntries(
  disk: Disk,
  checkpoint: LogCheckpoint,
  numbers: readonly number[],
): Promise<readonly Entry[]> {
  const scan = new LogScan(checkpoint, 'evict');
  try {
    for (let number = checkpoint.firstSegment; numbers.includes(number); number++) {
      const bytes = await readSegment(disk, number);
      scan.add(number, bytes);
      release(bytes);
    }
  } catch (error) {
    if (!(error instanceof StorageError) || error.kind !== 'damaged') throw error;
  }
  return scan.entries();
}
