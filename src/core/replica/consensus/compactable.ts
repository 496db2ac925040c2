import { dataBytesOf } from '../../raft/evicted-entry.ts';
import type { RaftCore } from '../../raft/raft-core.ts';

const pieceEntries = 4_096;

/**
 * Returns the greatest index up to `upto` that leaves at least `share` (0 to 1) of the retained bytes after it; 0 if
 * there is none.
 */
export function compactableIndex(core: RaftCore, share: number, upto: number): number {
  const { base, lastIndex, keptBytes } = core.status();
  const leave = keptBytes * share;
  let left = keptBytes;
  let result = 0;
  const end = Math.min(upto, lastIndex) + 1;
  // In steps, so that a large log is not copied as a whole when the search ends early.
  for (let from = base.index + 1; from < end; from += pieceEntries) {
    for (const entry of core.entriesBetween(from, Math.min(from + pieceEntries, end))) {
      left -= dataBytesOf(entry);
      if (left < leave) return result;
      result = entry.index;
    }
  }
  return result;
}
