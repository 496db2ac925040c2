// The disk fills just before each write of a compaction or a snapshot. Mounting the small disk needs root.
import { execFileSync } from 'node:child_process';
import { appendFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { isDiskFullError } from '../../../src/core/storage/disk/disk-space.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import { LevelStateEngine } from '../../../src/core/storage/state/level-state-engine.ts';
import { openStateDirectory } from '../../../src/core/storage/state/state-directory.ts';
import { loadState } from '../../../src/core/storage/state/state-loader.ts';
import { waitingDisk, waitingEngine } from '../../../src/server/storage/waiting-storage.ts';
import { canMakeDisks, makeDisk, removeDisk } from '../../kit/chaos/places/small-disks.ts';
import { baseOf, emptyBase, entriesAfter, membership, pick, shown } from '../../kit/doubles/log-entries.ts';
import { newLogDisk, openLog, turns } from '../../kit/doubles/log-fixture.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { keepNothing, MemoryDisk } from '../../kit/fakes/memory-disk.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { changesOf, checkpointOf, HashingSink, someContent } from './state-fixtures.ts';

const mayWait = (): boolean => true;

it.each([
  { when: 'the member stops', capacityBytes: 4_096, retries: 30 },
  { when: 'bytes stay free', capacityBytes: 2 ** 30, retries: 10 },
  { when: 'only the reserve fills the disk', file: 'reserve', capacityBytes: 4_096, retries: 10 },
])('ends the wait with ENOSPC if $when', async ({ capacityBytes, file = 'other', retries }) => {
  const [disk, clock] = [new MemoryDisk({ capacityBytes }), new ManualClock()];
  await disk.createZeroFilled(file, 4_096);
  for (let use = 0; use < 50; use++) disk.failNext('open', 'file', 'ENOSPC');
  let count = 0;
  const waiting = waitingDisk({ disk, clock, mayWait: () => count < 30 });
  const outcome = waiting.writeWhole('file', Buffer.alloc(1)).catch(String);
  for (await turns(200); clock.pendingCount > 0; await turns(200)) {
    count++;
    clock.advance(500);
  }
  expect([count, await outcome]).toEqual([retries, expect.stringContaining('ENOSPC')]);
});

describe.each(['log-mark.tmp', 'log/mark.tmp'])('a compaction that cannot write %s', (path) => {
  const all = entriesAfter(emptyBase, 4, 1, 10);
  const base = baseOf(pick(all, 1));

  it.each(['open', 'write', 'sync', 'rename'] as const)(
    'waits after ENOSPC in %s, while appends go on',
    async (step) => {
      const [disk, clock] = [await newLogDisk(), new ManualClock()];
      const { log, failures } = await openLog(waitingDisk({ disk, clock, mayWait }));
      await log.append(all.slice(0, 3), 2);
      disk.failNext(step, path, 'ENOSPC');
      const compacted = log.compact(base, membership);
      await turns(200);
      expect(clock.pendingCount).toBe(1);
      await log.append(all.slice(3), 2);
      clock.advance(500);
      await compacted;
      expect(failures).toEqual([]);
      const { recovered } = await openLog(disk.crash(keepNothing));
      expect([recovered.base, shown(recovered.entries)]).toEqual([base, shown(all.slice(2))]);
    },
  );

  it('fails the log after EIO', async () => {
    const disk = await newLogDisk();
    const { log, failures } = await openLog(waitingDisk({ disk, clock: new ManualClock(), mayWait }));
    await log.append(all, 2);
    disk.failNext('sync', path, 'EIO');
    await expect(log.compact(base, membership)).rejects.toThrow('EIO');
    expect(failures).toHaveLength(1);
  });
});

describe.runIf(await canMakeDisks())('on a real disk', () => {
  const diskBytes = 4 * 2 ** 20;
  const content = someContent(100, 1_000);
  let root: string;
  let waits: number;
  const fill = (): void => expect(() => appendFileSync(join(root, 'other'), Buffer.alloc(diskBytes))).toThrow('ENOSPC');
  const free = (): void => rmSync(join(root, 'other'), { force: true });
  /** Frees the disk during the second wait. */
  const clock = Object.assign(new ManualClock(), {
    setTimer: (_ms: number, callback: () => void) => {
      if (++waits === 2) free();
      else fill();
      return new SystemClock().nextTurn(callback);
    },
  });

  beforeEach(async () => {
    root = new Scratch().path;
    waits = 0;
    await makeDisk(root, diskBytes);
  });

  afterEach(() => removeDisk(root));

  /** Returns a directory whose disk fills once, at this step of `install`. */
  async function fillingAt(wanted: string) {
    let isArmed = false;
    const onStep = (step: string): void => {
      if (!isArmed || step !== wanted) return;
      isArmed = false;
      fill();
    };
    const disk = waitingDisk({ disk: await NodeDisk.open(root), clock, mayWait });
    const engine = waitingEngine(new LevelStateEngine({ disk, root, clock: new SystemClock() }), {
      disk,
      clock,
      mayWait,
    });
    const directory = await openStateDirectory({ disk, engine, onStep });
    isArmed = true;
    const install = async () => {
      onStep('start');
      const staged = await directory.stage();
      await staged.add(changesOf(content)).catch(async (error: unknown) => {
        await staged.discard();
        throw error;
      });
      await staged.seal(checkpointOf(9, content), membership);
      const sink = new HashingSink();
      await loadState(await directory.activate(staged), sink);
      return sink.content;
    };
    return { directory, disk, install };
  }

  it.each(['start', 'sealed', 'opened'])('a snapshot waits if the disk is full at %s', async (step) => {
    const { directory, install } = await fillingAt(step);
    expect(await install()).toEqual(content);
    expect(waits).toBe(2);
    await directory.close();
  });

  it('a partly written snapshot is discarded, and the next one is installed', async () => {
    const { directory, disk, install } = await fillingAt('created');
    await expect(install()).rejects.toMatchObject({ reason: 'OVERLOADED' });
    expect(await disk.list('state')).toHaveLength(2);
    free();
    expect(await install()).toEqual(content);
    // The flusher must not hang in a later reopening.
    await directory.store.flush(changesOf(content), checkpointOf(10, content));
    fill();
    await expect(directory.reopen()).rejects.toThrow('No space left');
    await directory.close();
  });

  it('a state directory that cannot be created counts as a full disk', async () => {
    // Unlike ext4, tmpfs needs only an inode for a directory.
    execFileSync('mount', ['-o', 'remount,nr_inodes=1', root]);
    const engine = new LevelStateEngine({ disk: await NodeDisk.open(root), root, clock });
    await expect(engine.create('data-2')).rejects.toSatisfy(isDiskFullError);
  });

  it('a short write is retried from the start of the file', async () => {
    const disk = waitingDisk({ disk: await NodeDisk.open(root), clock, mayWait });
    await disk.createZeroFilled('other', diskBytes - 65_536);
    const bytes = Buffer.alloc(100_000, 'abc');
    await disk.writeWhole('file', bytes);
    expect([waits, (await disk.read('file'))?.equals(bytes)]).toEqual([2, true]);
  });
});
