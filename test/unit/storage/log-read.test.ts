import { expect, it } from 'vitest';
import { emptyPrefixHash, extendPrefixHash } from '../../../src/base/encoding/hash.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { hasData } from '../../../src/core/raft/evicted-entry.ts';
import type { Entry } from '../../../src/core/raft/types.ts';
import { readLog } from '../../../src/core/storage/log/log-recovery.ts';
import { SegmentedLog } from '../../../src/core/storage/log/segmented-log.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { MemoryDisk } from '../../kit/fakes/memory-disk.ts';

const segmentBytes = 32 * 1024;
const voters = [{ id: 'a', directoryId: 'a'.repeat(32), peerAddress: 'a:1' }];
const membership = { voters, outgoing: [], learners: [], learnersNext: [], removedIds: [] };

async function open(disk: MemoryDisk): Promise<SegmentedLog> {
  const options = { clock: new ManualClock(), appliedIndex: 0, segmentBytes, onFailure: () => undefined };
  const { log, recovered } = await SegmentedLog.open(disk, options, await readLog(disk, 'evict'));
  expect(recovered.entries.some(hasData)).toBe(false);
  return log;
}

const textOf = ({ index, term, data }: Entry): string => `${index}/${term} ${Buffer.from(data).toString('base64')}`;

it.each([1, 2, 3])('reads the current entries after supersession, compaction and reopening (seed %d)', async (seed) => {
  const random = new SeededRandom(seed);
  const below = (bound: number): number => random.below('log', bound);
  const disk = new MemoryDisk();
  await SegmentedLog.initialise(disk, { index: 0, term: 0, hash: emptyPrefixHash }, membership, segmentBytes);
  let log = await open(disk);
  const model: Entry[] = [];
  let base = 0;
  for (let term = 1; term <= 80; term++) {
    const kept = Math.max(base, model.length - below(4));
    model.length = kept;
    for (let left = 1 + below(5); left > 0; left--) {
      const [index, data] = [model.length + 1, Buffer.alloc(below(3_000), term)];
      model.push({
        index,
        term,
        data,
        hash: extendPrefixHash(model.at(-1)?.hash ?? emptyPrefixHash, index, term, data),
      });
    }
    await log.append(model.slice(kept), base);
    const cut = model.at(-8);
    if (term % 20 === 0 && cut !== undefined && cut.index > base) {
      base = cut.index;
      await log.compact({ index: base, term: cut.term, hash: cut.hash }, membership);
      expect(await log.read(base, base + 1)).toEqual([]);
    }
    if (below(10) === 0) log = await log.close().then(() => open(disk));
    const first = base + 1 + below(model.length - base);
    const last = first + below(model.length - first + 1);
    const read: Entry[] = [];
    while (first + read.length <= last) read.push(...(await log.read(first + read.length, last)));
    expect(read.map(textOf)).toEqual(model.slice(first - 1, last).map(textOf));
  }
});
