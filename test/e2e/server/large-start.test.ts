// Real members start with a large state: from the startup cache after a stop, with two threads after a kill.
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { Level } from 'level';
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { loadRegistry } from '../../../src/core/replica/recovery.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { cacheCheckpointName, startupCacheName } from '../../../src/core/storage/state/startup-cache.ts';
import { LevelStateStore } from '../../../src/core/storage/state/level-state-store.ts';
import { checkpointKey, decodeEnvelope, encodeEnvelope } from '../../../src/core/storage/state/state-envelope.ts';
import { decodeStateCheckpoint, encodeStateCheckpoint } from '../../../src/core/storage/state/state-checkpoint.ts';
import type { StateCheckpoint } from '../../../src/core/storage/state/state-store.ts';
import { startCluster, type TestCluster, type TestClusterOptions } from '../../kit/cluster/test-cluster.ts';
import { fillLarge } from '../../kit/cluster/large-state.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const instances = 600;
const lostText = 'the stored state cannot be used';
const rebuiltText = 'rebuilt from the startup cache';
let cluster: TestCluster;

/** Starts members with a state that is large enough for a startup cache. */
async function startFilled(options: TestClusterOptions, settings = ''): Promise<void> {
  // On a busy machine, the default may leave no time for the startup cache.
  const configuration = `stopGraceMs: 60000\n${settings}`;
  cluster = await startCluster({ ...options, configuration });
  await fillLarge(cluster, instances);
  await cluster.converged();
}

function statePathOf(id: string): string {
  const states = join(cluster.dataDirectoryOf(id), 'state');
  const name = readdirSync(states).find((one) => one.startsWith('data-'));
  return join(states, must(name, 'state'));
}

/** Stops a member, and returns the directory of its state. */
async function stop(id: string): Promise<string> {
  expect(await cluster.kill(id, 'SIGTERM')).toBe(0);
  const path = statePathOf(id);
  if (!existsSync(join(path, startupCacheName))) throw new Error(`no startup cache:\n${cluster.logTail(id, 5)}`);
  return path;
}

/** Simulates LevelDB losing a record at runtime: the startup cache is valid and still has it. */
async function loseRecord(path: string): Promise<void> {
  const store = await LevelStateStore.open(path, new SystemClock());
  const state = await loadRegistry(store, () => new RegistryState());
  await store.flush([{ key: 'c/default/web/web-7', value: undefined }], store.checkpoint);
  await store.closeWithStartupCache(state.heldRanges(), () => false);
}

async function expectWhole(): Promise<void> {
  await cluster.whole();
  for (const status of (await cluster.converged()).values()) expect(Number(status.instances)).toBe(instances);
}

it('a member loses nothing with an intact or torn startup cache, and repairs a store that lost a record', async () => {
  await startFilled({ size: 3, processes: true });
  for (const isTorn of [false, true]) {
    const path = await stop('c');
    if (isTorn) truncateSync(join(path, startupCacheName), 5_000_000);
    cluster.start('c');
    await expectWhole();
    await until(() => !existsSync(join(path, startupCacheName)), 'the verification');
  }
  expect(cluster.logOf('c')).not.toContain(lostText);
  const damaged = await stop('c');
  await loseRecord(damaged);
  cluster.start('c');
  await until(() => !existsSync(damaged), 'another state');
  await expectWhole();
  expect(cluster.logOf('c')).toContain(lostText);
});

it('a sole voter exits if its store lost a record, and repairs it from the startup cache on restart', async () => {
  await startFilled({ processes: true });
  await loseRecord(await stop('a'));
  cluster.start('a');
  await until(() => !cluster.isRunning('a'), 'the end of the member');
  expect(cluster.logTail('a', 3)).toContain('has the hash');
  cluster.start('a');
  await expectWhole();
  expect(cluster.logOf('a')).toContain(rebuiltText);
});

it('a member that cannot write its startup cache says why, and stops normally', async () => {
  await startFilled({});
  mkdirSync(join(statePathOf('a'), startupCacheName));
  expect(await cluster.kill('a', 'SIGTERM')).toBe(0);
  expect(cluster.logOf('a')).toMatch(/EISDIR.*wrote no startup cache/);
});

/** Corrupts many bytes, since a single one may belong to an overwritten record. */
function invertBytes(file: string): void {
  const bytes = readFileSync(file);
  for (let at = 64; at < bytes.length; at += 4_096) bytes.writeUInt8(bytes.readUInt8(at) ^ 0xff, at);
  writeFileSync(file, bytes);
}

it('a sole voter with a compacted log rebuilds a corrupt store from its cache, or deletes nothing', async () => {
  await startFilled({ processes: true }, 'storage:\n  logKeepBytes: 1048576');
  const path = await stop('a');
  const data = cluster.dataDirectoryOf('a');
  const copy = cluster.scratch.file('copy');
  cpSync(data, copy, { recursive: true });
  const startAfter = async (...corruptions: readonly (() => unknown)[]): Promise<void> => {
    rmSync(data, { recursive: true });
    cpSync(copy, data, { recursive: true });
    for (const corrupt of corruptions) await corrupt();
    cluster.start('a');
  };
  const corruptFiles = (pattern: RegExp) => (): void => {
    for (const name of readdirSync(path)) if (pattern.test(name)) invertBytes(join(path, name));
  };
  const deleteRecord = async (): Promise<void> => {
    const level = new Level(path);
    await level.del('c/default/web/web-7');
    await level.close();
  };
  const remove = (name: string) => (): void => rmSync(join(path, name));
  // Without CURRENT, LevelDB does not open. Earlier versions wrote no checkpoint beside the startup cache.
  const repairable = [
    [corruptFiles(/\.(?:ldb|log)$/)],
    [corruptFiles(/\.log$/)],
    [remove('CURRENT')],
    [deleteRecord, remove(cacheCheckpointName)],
  ];
  for (const [i, corruptions] of repairable.entries()) {
    await startAfter(...corruptions);
    await expectWhole();
    expect(cluster.logOf('a').split(rebuiltText)).toHaveLength(i + 2);
    expect(await stop('a')).not.toBe(path);
  }

  const writeMark = (change: Partial<StateCheckpoint>): void => {
    const file = join(path, cacheCheckpointName);
    const mark = must(decodeStateCheckpoint(decodeEnvelope(checkpointKey, readFileSync(file), file)), 'mark');
    writeFileSync(file, encodeEnvelope(checkpointKey, encodeStateCheckpoint({ ...mark, ...change })));
  };
  const failures: [string, () => void][] = [
    ['does not match its checksum', () => invertBytes(join(path, startupCacheName))],
    ['its state hash is', () => writeMark({ stateHash: '1'.repeat(32) })],
    ['but the log begins after', () => writeMark({ index: 1 })],
  ];
  for (const [problem, corrupt] of failures) {
    await startAfter(deleteRecord, corrupt);
    await until(() => !cluster.isRunning('a'), 'the end of the member');
    expect(cluster.logTail('a', 3)).toMatch(new RegExp(`${problem}.*rollcall snapshot restore`));
    expect(existsSync(join(path, startupCacheName))).toBe(true);
    expect(readdirSync(join(data, 'state'))).toEqual(readdirSync(join(copy, 'state')));
  }
});

/** Stops a member, and leaves its state as a kill does. */
async function stopWithoutFlat(id: string): Promise<string> {
  const path = await stop(id);
  rmSync(join(path, startupCacheName));
  return path;
}

function threadsAtLastStart(id: string): number {
  return Number([...cluster.logOf(id).matchAll(/"threads":(\d)/g)].at(-1)?.[1]);
}

it('without a startup cache, two threads load the state and detect all corruption', async () => {
  await startFilled({ size: 3, processes: true });
  await stopWithoutFlat('c');
  cluster.start('c');
  await expectWhole();
  expect(threadsAtLastStart('c')).toBe(Math.min(availableParallelism(), 2));
  expect(cluster.logOf('c')).not.toContain(lostText);

  const key = 'c/default/web/web-7';
  const damages: [string, (level: Level<string, Buffer>) => Promise<void>][] = [
    // Only the hash shows this one.
    ['has the hash', (level) => level.del(key)],
    // The reading thread finds this one.
    ['its envelope says', async (level) => level.put(key, (await level.get(key)).fill(0, 1, 5))],
    // The state rejects this one, while the thread has many blocks left.
    ['records without counters', (level) => level.del('a')],
  ];
  for (const [problem, damage] of damages) {
    const level = new Level<string, Buffer>(await stopWithoutFlat('c'), { valueEncoding: 'buffer' });
    await damage(level);
    await level.close();
    cluster.start('c');
    await expectWhole();
    expect(cluster.logOf('c')).toContain(problem);
  }
});
