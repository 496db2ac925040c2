import { SystemClock } from '../../../../src/base/system-clock.ts';
import { forState } from '../../../../src/core/replica/serving/apply-loop.ts';
import { RegistryState } from '../../../../src/core/state-machine/registry-state.ts';
import { NodeDisk } from '../../../../src/core/storage/disk/node-disk.ts';
import { SegmentedLog } from '../../../../src/core/storage/log/segmented-log.ts';
import type { Applied } from '../../simulator/checkers/ledger.ts';

/**
 * Reads a member's committed log and replays it to get each entry's effects.
 *
 * @param directory A copy of the data directory, because opening a log writes to it.
 *
 * @param to The last index to read. The log must contain it.
 */
export async function readCommittedLog(directory: string, member: string, to: number): Promise<readonly Applied[]> {
  const disk = await NodeDisk.open(directory);
  const { log, recovered } = await SegmentedLog.open(disk, {
    clock: new SystemClock(),
    appliedIndex: 0,
    onFailure: () => undefined,
  });
  await log.close();
  if (recovered.base.index !== 0) {
    throw new Error(`the log of member ${member} begins behind index ${recovered.base.index}, wanted is all of it`);
  }
  const last = recovered.entries.at(-1)?.index ?? 0;
  if (last < to) throw new Error(`the log of member ${member} ends at index ${last}, ${to} was applied`);
  const state = new RegistryState();
  return recovered.entries.slice(0, to).map((entry): Applied => {
    const taken = forState(entry);
    const { results, events } = state.apply(taken);
    const { revision } = state.position;
    const { index, term, data } = taken;
    const hash = state.stateHash();
    return { kind: 'applied', member, life: 1, index, term, revision, hash, data, results, events };
  });
}
