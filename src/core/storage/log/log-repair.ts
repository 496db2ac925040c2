import { StorageError } from '../../../base/errors.ts';
import { decodeMembership, isMembershipData } from '../../raft/system-entries.ts';
import { type CompactionMark, writeMark } from './compaction-mark.ts';
import type { Disk } from '../disk/disk.ts';
import type { MembershipRecord } from './entry-log.ts';
import { knownMark, readSegment, release, segmentNumbers } from './log-recovery.ts';
import { LogScan } from './log-scan.ts';
import type { Entry } from './log-types.ts';
import { logDirectory, segmentPath } from './segment.ts';
import { createSegment } from './segment-chain.ts';

/** Up to where the flushed state has applied the log. */
export interface AppliedPrefix {
  readonly index: number;
  readonly prefixHash: string;
}

/**
 * Where a damaged log can begin again: after the entries that the flushed state has applied, or else where it began.
 * Changes nothing.
 *
 * @throws StorageError 'damaged' where nobody can say where the log began.
 */
export async function restartOfDamagedLog(disk: Disk, applied: AppliedPrefix): Promise<CompactionMark> {
  const { mark } = await knownMark(disk);
  const numbers = await segmentNumbers(disk);
  const entries = await intactEntries(disk, mark, numbers);
  const next = { firstSegment: Math.max(0, ...numbers) + 1, firstSequence: 1, durableSequence: 1 };
  const last = entries[applied.index - mark.base.index - 1];
  if (last === undefined || last.hash !== applied.prefixHash) return { ...mark, ...next };
  const { index, term, hash } = last;
  const membership = membershipAfter(mark.membership, entries.slice(0, index - mark.base.index));
  return { base: { index, term, hash }, membership, ...next };
}

/** The membership of the newest entry that has one, committed or not. */
export function membershipAfter(before: MembershipRecord, entries: readonly Entry[]): MembershipRecord {
  const newest = entries.findLast(({ data }) => isMembershipData(data));
  return newest === undefined ? before : decodeMembership(newest.data);
}

/** Makes the log begin at this mark, in a new segment. Those before it stay as they are. */
export async function beginLogAt(disk: Disk, mark: CompactionMark, segmentBytes: number): Promise<void> {
  await createSegment(disk, mark.firstSegment, segmentBytes);
  await writeMark(disk, mark);
}

/** Removes what was left of a damaged log. `first`: the first segment of the log that has taken its place. */
export async function removeSegmentsBefore(disk: Disk, first: number): Promise<void> {
  for (const number of await segmentNumbers(disk)) if (number < first) await disk.remove(segmentPath(number));
  await disk.syncDirectory(logDirectory);
}

/** The entries after the mark up to the first damage. */
async function intactEntries(disk: Disk, mark: CompactionMark, numbers: readonly number[]): Promise<readonly Entry[]> {
  const scan = new LogScan(mark);
  try {
    for (let number = mark.firstSegment; numbers.includes(number); number++) {
      const bytes = await readSegment(disk, number);
      scan.add(number, bytes);
      release(bytes);
    }
  } catch (error) {
    if (!(error instanceof StorageError) || error.kind !== 'damaged') throw error;
  }
  return scan.entries();
}
