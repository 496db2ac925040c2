// A member writes its own backups when they are due, and never deletes a good one that it cannot replace.
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import { RollcallError } from '../../../src/domain/errors.ts';
import { FileError } from '../../../src/base/text/file-text.ts';
import type { BackupPart } from '../../../src/core/replica/types.ts';
import { BackupDirectory, type BackupDirectoryOptions } from '../../../src/server/backups/backup-directory.ts';
import { memberConfigOf } from '../../../src/server/config/config.ts';
import type { LogLine } from '../../../src/server/telemetry/replica-log.ts';
import { ScheduledBackups } from '../../../src/server/backups/scheduled-backups.ts';
import { NodeDisk } from '../../../src/core/storage/disk/node-disk.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { readText } from '../../kit/project/project.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

const clusterId = '0123456789abcdef'.repeat(2);
const dayMs = 86_400_000;
const good = Buffer.from(readText('test/golden/backup-v1.hex').replace('backup ', '').trim(), 'hex');

let root: string;
let path: string;

beforeEach(() => {
  root = new Scratch().path;
  path = join(root, 'backups');
});

function directoryOf(options: Partial<BackupDirectoryOptions> = {}): BackupDirectory {
  return new BackupDirectory({
    path,
    keep: 2,
    memberId: 'a',
    clusterId,
    dataDirectory: join(root, 'data'),
    ...options,
  });
}

async function* partsOf(bytes: Uint8Array, expectedBytes = bytes.length): AsyncGenerator<BackupPart, void, undefined> {
  yield { expectedBytes, data: bytes.subarray(0, 100) };
  yield { expectedBytes: 0, data: bytes.subarray(100) };
}

const day = (n: number): number => Date.UTC(2026, 0, n, 3, 4, 5);
const nameOf = (n: number): string => `a-2026010${n}T030405Z-${clusterId}.rollcall`;

describe('the backups of a member', () => {
  it('are complete, readable only by their owner, and pruned to the newest', async () => {
    const directory = directoryOf();
    expect(await directory.newestMs(day(9))).toBeUndefined();
    for (const n of [1, 2, 3]) {
      expect(await directory.write(day(n), partsOf(good))).toEqual({ file: join(path, nameOf(n)), bytes: good.length });
    }
    expect(readdirSync(path)).toEqual([nameOf(2), nameOf(3)]);
    expect(readFileSync(join(path, nameOf(3)))).toEqual(good);
    expect(statSync(join(path, nameOf(3))).mode & 0o777).toBe(0o600);
    expect(await directory.newestMs(day(9))).toBe(day(3));
  });

  it('are kept if a new one is corrupt or aborted', async () => {
    const directory = directoryOf({ keep: 1 });
    await directory.write(day(1), partsOf(good));
    const damaged = Buffer.from(good);
    damaged[good.length - 50] = (damaged[good.length - 50] ?? 0) ^ 1;
    await expect(directory.write(day(2), partsOf(damaged))).rejects.toThrow('backup at byte');
    const broken = async function* (): AsyncGenerator<BackupPart, void, undefined> {
      yield { expectedBytes: good.length, data: good.subarray(0, 100) };
      throw new RollcallError('NOT_SERVING', 'the member stops');
    };
    await expect(directory.write(day(2), broken())).rejects.toThrow('the member stops');
    expect(readdirSync(path)).toEqual([nameOf(1)]);
  });

  it('are the only files it touches, apart from partial backups left by a crash', async () => {
    mkdirSync(path);
    const others = [
      'notes.txt',
      `b-20260101T030405Z-${clusterId}.rollcall`,
      `a-a-20260101T030405Z-${clusterId}.rollcall`,
      `a-20260101T030405Z-${clusterId.replace('0', 'f')}.rollcall`,
      `a-20261301T030405Z-${clusterId}.rollcall`,
      `b-20260101T030405Z-${clusterId}.rollcall.part`,
    ];
    for (const name of [...others, `${nameOf(1)}.part`]) writeFileSync(join(path, name), 'x');
    await directoryOf({ keep: 1 }).write(day(2), partsOf(good));
    expect(readdirSync(path).toSorted()).toEqual([...others, nameOf(2)].toSorted());
  });

  it('tolerate a clock that was ahead', async () => {
    const directory = directoryOf({ keep: 1 });
    await directory.write(day(5), partsOf(good));
    expect(await directory.newestMs(day(2))).toBeUndefined();
    await directory.write(day(2), partsOf(good));
    expect(readdirSync(path)).toEqual([nameOf(2)]);
  });

  it('are not written if the backup or data disk is nearly full', async () => {
    const full = (directory: string) => async (each: string) =>
      Object.assign(await NodeDisk.open(each), {
        freeBytes: async () => (each === directory ? 1_000_000 : 9e9),
        sizeBytes: async () => 8_000_000,
      });
    const data = join(root, 'data');
    const writes = (openDisk: BackupDirectoryOptions['openDisk'], bytes?: number) =>
      directoryOf(openDisk === undefined ? {} : { openDisk }).write(day(1), partsOf(good, bytes));
    await expect(writes(full(path))).rejects.toThrow(`the disk of ${path} is nearly full`);
    await expect(writes(full(data))).rejects.toThrow(`the disk of ${data} is nearly full`);
    await expect(writes(full('none'), 9e9)).rejects.toThrow(`the disk of ${path} is nearly full`);
    expect(readdirSync(path)).toEqual([]);
    await writes(full('none'));
    expect(existsSync(join(path, nameOf(1)))).toBe(true);
  });
});

describe('a configuration is rejected', () => {
  const single = readText('cluster-configs/single.yaml');

  it.each([
    ['  every: 1d', '  every: 30', 'backup.every', /^is 30; write 1m to 7d, such as 6h$/],
    ['  every: 1d', '  every: 30s', 'backup.every', /^is "30s"; write 1m to 7d/],
    ['  keep: 7', '  keep: 0', 'backup.keep', /^is 0; write a whole number from 1 to 1000/],
    ['  keep: 7', '  kept: 7', 'backup.kept', /^is not a configuration key; did you mean keep\?$/],
    ['  directory: ""', '  directory: [x]', 'backup.directory', /^is a list; write the path of a directory/],
  ])('with %s replaced by %s', (from, to, field, text) => {
    const problems = (() => {
      try {
        return memberConfigOf(single.replace(from, to), 'm.yaml', root).warnings;
      } catch (error) {
        if (error instanceof FileError) return error.problems;
        throw error;
      }
    })();
    expect(problems).toMatchObject([{ field, text: expect.stringMatching(text) }]);
  });
});

describe('the schedule', () => {
  async function scheduleOf(newestMs: (nowMs: number) => number | undefined, failures: Error[] = []) {
    const clock = new ManualClock(day(9));
    const written: number[] = [];
    const lines: LogLine[] = [];
    const newest: number[] = [];
    const backups = new ScheduledBackups({
      directory: {
        newestMs: async (nowMs) => newestMs(nowMs),
        write: async (timeMs) => {
          const failure = failures.shift();
          if (failure !== undefined) throw failure;
          written.push((timeMs - day(9)) / dayMs);
          return { file: 'x', bytes: 1 };
        },
      },
      everyMs: dayMs,
      clock,
      read: () => partsOf(good),
      log: (line) => lines.push(line),
      onNewest: (timeMs) => newest.push(timeMs),
    });
    const pass = async (ms: number): Promise<void> => {
      await nextTurn();
      clock.advance(ms);
      await nextTurn();
    };
    await pass(1);
    return { backups, clock, lines, newest, pass, written: () => written.map((days) => Math.round(days * 100) / 100) };
  }

  it('starts immediately without a backup, and continues from the newest one after a restart', async () => {
    const first = await scheduleOf(() => undefined);
    expect(first.written()).toEqual([0]);
    await first.pass(dayMs / 2);
    expect(first.written()).toEqual([0]);
    await first.pass(dayMs / 2);
    expect(first.written()).toEqual([0, 1]);
    await first.backups.stop();
    const later = await scheduleOf((nowMs) => nowMs - dayMs / 4);
    expect([later.written(), later.newest]).toEqual([[], [day(9) - dayMs / 4]]);
    await later.pass(dayMs / 2);
    expect(later.written()).toEqual([]);
    await later.pass(dayMs / 4);
    expect(later.written()).toEqual([0.75]);
    await later.backups.stop();
  });

  it('retries within seconds without a leader, and backs off to five minutes', async () => {
    const delays = [2, 4, 8, 16, 32, 64, 128, 256, 300, 300];
    const failures = delays.map(() => new RollcallError('NO_LEADER', 'no leader'));
    const { backups, lines, newest, pass } = await scheduleOf(() => undefined, failures);
    for (const [i, seconds] of delays.entries()) {
      await pass(seconds * 1_000 - 100);
      expect(lines).toHaveLength(i + 1);
      await pass(100);
    }
    expect([backups.error, newest.length]).toEqual(['', 1]);
    failures.push(new RollcallError('NO_LEADER', 'no leader'));
    await pass(dayMs);
    await pass(2_000);
    expect([failures, newest.length]).toEqual([[], 2]);
    await backups.stop();
  });

  it('logs a failed backup, retries soon, and does not count it as the newest', async () => {
    const failures = [new Error('the disk is nearly full')];
    const { backups, lines, newest, pass, written } = await scheduleOf(() => undefined, failures);
    expect(lines.map(({ level, message }) => [level, message])).toEqual([
      ['error', 'no backup was written: the disk is nearly full'],
    ]);
    expect([newest, written()]).toEqual([[], []]);
    expect(backups.error).toBe('the disk is nearly full');
    await pass(5 * 60_000);
    expect(backups.error).toBe('');
    expect([newest.length, written()]).toEqual([1, [0]]);
    await backups.stop();
    await pass(2 * dayMs);
    expect(written()).toEqual([0]);
  });
});

it('a member writes a backup as configured, and no early one after a restart', async () => {
  const cluster = await startCluster({ configuration: 'backup: { directory: kept/backups, every: 1h }' });
  const kept = cluster.scratch.file('kept/backups');
  /** The time of the last backup, and the backup interval. */
  const lastBackup = () =>
    cluster.clock.advanceUntil(async () => {
      const page = await (await fetch(`${cluster.httpOf()}/metrics`)).text();
      const values = [...page.matchAll(/^rollcall_backup_\w+ (.+)$/gm)].map(([, value]) => Number(value));
      expect(values).not.toContain(0);
      return values;
    });
  const [seconds = 0, intervalSeconds] = await lastBackup();
  expect(intervalSeconds).toBe(3_600);
  const files = readdirSync(kept);
  expect(files).toEqual([expect.stringMatching(/^a-\d{8}T\d{6}Z-[0-9a-f]{32}\.rollcall$/)]);
  expect(await cluster.must(`snapshot verify ${kept}/${files[0]} --output json`)).toContain('"memberId":"a"');
  await cluster.kill('a', 'SIGTERM');
  cluster.start('a');
  await cluster.leader();
  expect(await lastBackup()).toEqual([Math.floor(seconds), 3_600]);
  expect(readdirSync(kept)).toEqual(files);
});

it('status reports why a scheduled backup failed', async () => {
  const file = new Scratch().write('no-directory', '');
  const cluster = await startCluster({ configuration: `backup: { directory: ${file} }` });
  const stdout = expect.stringMatching(/member a failed to write its scheduled backup: .*no-directory/) as string;
  await cluster.clock.advanceUntil(async () =>
    expect(await cluster.cli('status')).toMatchObject({ exitCode: 1, stdout }),
  );
});
