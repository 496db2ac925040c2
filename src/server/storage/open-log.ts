import type { Clock } from '../../base/clock.ts';
import { StorageError } from '../../domain/errors.ts';
import type { LogOpening, OpenedLog } from '../../core/replica/storage.ts';
import type { Disk } from '../../core/storage/disk/disk.ts';
import { DiskNote } from '../../core/storage/disk/disk-note.ts';
import type { RecoveredLog } from '../../core/storage/log/entry-log.ts';
import { requireLogCheckpoint, type ReadLog } from '../../core/storage/log/log-recovery.ts';
import {
  beginLogAt,
  membershipAfter,
  removeSegmentsBefore,
  findLogRestartPoint,
} from '../../core/storage/log/log-repair.ts';
import type { LogBase } from '../../core/storage/log/log-types.ts';
import { logDirectory } from '../../core/storage/log/segment.ts';
import { SegmentedLog } from '../../core/storage/log/segmented-log.ts';

export interface LogStorage {
  readonly clock: Clock;
  readonly disk: Disk;
  readonly segmentBytes: number;
}

/** The state is lost too, so nobody can say whether the last write was acknowledged. */
const doubt = 'the end of the log may be lost: its last write is not whole, and the state is lost that might prove it';

/**
 * Opens a member's log. A corrupt log is replaced by an empty one that the peers refill. A marker file and the remains
 * of the old log stay on disk until the repair completes.
 *
 * @param read The log, if it was read ahead.
 */
export async function openLog(storage: LogStorage, opening: LogOpening, read?: ReadLog): Promise<OpenedLog> {
  const { disk } = storage;
  const { mayRepair, state } = opening;
  const note = new DiskNote(disk, 'log-damaged');
  let corruption = await note.read();
  const isDoubtful = corruption === undefined && state.isLost && state.index === 0;
  // Write the marker first, since opening the log erases the torn write.
  if (isDoubtful) await note.write((corruption = doubt));
  let opened;
  try {
    opened = await open(storage, opening, corruption !== undefined, read);
  } catch (error) {
    if (!(error instanceof StorageError) || error.kind !== 'damaged') throw error;
    const checkpoint = await findLogRestartPoint(disk, state);
    if (!mayRepair(checkpoint.membership)) throw beyondRepair(error.message);
    await note.write((corruption = error.message));
    await beginLogAt(disk, checkpoint, storage.segmentBytes);
    opened = await open(storage, opening, true);
  }
  if (corruption === doubt && opened.recovered.torn === undefined && isDoubtful) {
    await note.clear();
    corruption = undefined;
  }
  const { entries, membership } = opened.recovered;
  if (corruption !== undefined && !mayRepair(membershipAfter(membership, entries))) {
    await opened.log.close();
    throw beyondRepair(corruption);
  }
  const { firstSegment } = (await requireLogCheckpoint(disk)).checkpoint;
  const endRepair = async (): Promise<void> => {
    await note.clear();
    await removeSegmentsBefore(disk, firstSegment);
  };
  return { ...opened, corruption, endRepair };
}

function beyondRepair(problem: string): StorageError {
  const advice = 'Keep this directory aside, check the disk for errors, and start with an empty directory';
  const text = `${problem}. No other voter has what is missing. Nothing was removed. ${advice}`;
  return new StorageError('damaged', logDirectory, text);
}

async function open(
  { clock, disk, segmentBytes }: LogStorage,
  { onFailure, state: { index, installed } }: LogOpening,
  isCorrupt: boolean,
  read?: ReadLog,
): Promise<Pick<OpenedLog, 'log' | 'recovered'>> {
  const options = {
    clock,
    // A corrupt log may end before the state.
    appliedIndex: isCorrupt ? 0 : index,
    ...(installed === undefined ? {} : { installedIndex: installed.base.index }),
    keepsEarlier: isCorrupt,
    segmentBytes,
    onFailure,
  };
  const opened = await SegmentedLog.open(disk, options, read);
  if (installed === undefined || holds(opened.recovered, installed.base)) return opened;
  // The member exited after installing a snapshot but before resetting its log, so reset it now.
  const { base, membership } = installed;
  await opened.log.restart(base, membership);
  return { log: opened.log, recovered: { ...opened.recovered, base, membership, entries: [], commit: base.index } };
}

/** Whether the log continues from this base: it starts after it, or has exactly this entry. */
function holds(recovered: RecoveredLog, base: LogBase): boolean {
  if (base.index <= recovered.base.index) return true;
  return recovered.entries[base.index - recovered.base.index - 1]?.hash === base.hash;
}
