import { readdir, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import {
  verifyStartupCache,
  startupCacheBytesMin,
  saveStartupCache,
  loadStartupCache,
  unverifiedIndex,
} from '../../../src/core/replica/cached-startup.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import * as cacheFiles from '../../../src/core/storage/state/startup-cache.ts';
import { LevelStagedState, LevelStateStore } from '../../../src/core/storage/state/level-state-store.ts';
import { Driver, nameOf, register, specBytes, start, write } from '../../kit/support/state-machine/driver.ts';
import { withDirectory } from '../storage/state-fixtures.ts';

const { cacheCheckpointName, removeStartupCache, startupCacheName } = cacheFiles;
const clock = new SystemClock();
const never = (): boolean => false;
const limitBytes = 4_096;
const freeBytesMin = (startupCacheBytesMin + limitBytes) * 1.5;

/** A state with leases, sessions, requests, several blocks, and services whose keys and names sort differently. */
function filled(): Driver {
  const driver = new Driver({ historyRevisionsMax: 30 });
  driver.apply({ kind: 'grant-lease', ttlMs: 20_000 }, { requestId: 'grant' });
  driver.apply({ kind: 'open-session', ttlMs: 9_000 });
  for (const namespace of ['a', 'a-b']) {
    for (const service of ['web', 'web.x', 'web0']) {
      for (let id = 0; id < 8; id += 1) {
        const lifetime = { kind: 'lease', leaseId: 1 } as const;
        driver.apply(register(nameOf(`${id}`, service, namespace), { lifetime, spec: Buffer.alloc(30_000, id) }));
      }
    }
  }
  // The shortest and the longest id, each behind another instance of its service.
  for (const id of ['z', 'z'.repeat(256)]) driver.apply(register(nameOf(id, 'web', 'a')));
  driver.apply(write(2, 1, [start('s'), start('t')]));
  driver.apply(register(nameOf('s')), { requestId: 'take' });
  driver.apply({ kind: 'deregister', name: nameOf('0', 'web', 'a'), incarnation: 0 }, { reason: 'müde' });
  return driver;
}

interface Stop {
  readonly storedBytes?: number;
  readonly freeBytes?: number;
  readonly isLate?: boolean;
  /** Changes the store or the state before the stop. */
  readonly before?: (records: Map<string, Uint8Array>, driver: Driver) => void;
}

/** Stores a state and stops. `work` gets the state, and the store as the next start finds it. */
function afterStop(
  stop: Stop,
  work: (store: LevelStateStore, driver: Driver, path: string, problem?: string) => unknown,
): Promise<void> {
  return withDirectory(async (path) => {
    const driver = filled();
    const records = new Map(driver.flush());
    const { state } = driver;
    const { index, term, revision } = state.position;
    const mark = { index, term, revision, prefixHash: '0'.repeat(16), stateHash: state.stateHash() };
    stop.before?.(records, driver);
    const staged = await LevelStagedState.create(path, clock);
    await staged.add([...records].map(([key, value]) => ({ key, value })));
    await staged.seal(mark);
    const { storedBytes = startupCacheBytesMin, freeBytes = freeBytesMin, isLate = false } = stop;
    const reading = { freeBytes, limitBytes, reservedBytes: 0, reserveBytes: 0, workBytes: 0 };
    const sized = {
      position: state.position,
      storedBytes,
      stateHash: () => state.stateHash(),
      heldRanges: () => state.heldRanges(),
    };
    const first = await LevelStateStore.open(path, clock);
    const problem = await saveStartupCache(sized, first, { read: async () => reading }, () => isLate);
    await first.close();
    const store = await LevelStateStore.open(path, clock);
    try {
      await work(store, driver, path, problem);
    } finally {
      await store.close();
    }
  });
}

async function loaded(store: LevelStateStore, { limits }: Driver) {
  return must(await loadStartupCache(store, () => new RegistryState(limits)), 'state of the flat file');
}

describe('a start from the startup cache', () => {
  it('restores the state at shutdown, which behaves identically, and removes the file', () =>
    afterStop({}, async (store, driver, path) => {
      const { state, unchecked } = await loaded(store, driver);
      expect(state.storedBytes).toBe(driver.state.storedBytes);
      expect(state.historyFloor).toBe(driver.state.historyFloor);
      expect(state.session(2)).toEqual(driver.state.session(2));
      for (const id of ['z', 'z'.repeat(256)]) {
        expect(state.view('a', 'web', id)).toEqual(must(driver.state.view('a', 'web', id), 'view'));
      }
      const applied = driver.entries.length;
      driver.apply({ kind: 'grant-lease', ttlMs: 20_000 }, { requestId: 'grant' });
      driver.apply({ kind: 'revoke-lease', leaseId: 1 });
      for (const entry of driver.entries.slice(applied)) state.apply(entry);
      expect(state.stateHash()).toBe(driver.state.stateHash());
      // The check compares the store as it was at the start.
      const frozen = state.freeze();
      const { index, revision } = frozen.position;
      await store.flush(frozen.changes(), { ...store.checkpoint, index, revision, stateHash: frozen.stateHash });
      expect(await readdir(path)).toContain(startupCacheName);
      expect(unverifiedIndex(unchecked, store)).toBe(unchecked.snapshot.checkpoint.index);
      await verifyStartupCache(unchecked, clock, never);
      expect(await readdir(path)).not.toContain(startupCacheName);
      expect(unverifiedIndex(unchecked, store)).toBeUndefined();
    }));

  it('allows a stop to write a new file while the verified one is being removed', () =>
    afterStop({}, async (store, driver, path) => {
      const { state, unchecked } = await loaded(store, driver);
      // A slow disk.
      vi.spyOn(cacheFiles, 'removeStartupCache').mockImplementation(() => sleep(200, path).then(removeStartupCache));
      const remove = store.removeStartupCache.bind(store);
      vi.spyOn(store, 'removeStartupCache').mockImplementation(async () => {
        expect(unverifiedIndex(unchecked, store)).toBeUndefined();
        await Promise.all([remove(), store.closeWithStartupCache(state.heldRanges(), never)]);
      });
      await verifyStartupCache(unchecked, clock, never);
      expect(await readdir(path)).toContain(cacheCheckpointName);
      const next = await LevelStateStore.open(path, clock);
      await next.close();
      expect(next.startupCache).toBeDefined();
    }));

  it('gives no state if the file is torn', () =>
    afterStop({}, async (store, _driver, path) => {
      await truncate(join(path, startupCacheName), 1_500_000);
      expect(await loadStartupCache(store, () => new RegistryState())).toBeUndefined();
    }));

  it('detects in verification that the store lost a record before shutdown', () =>
    afterStop({ before: (records) => records.delete('c/a/web/1') }, async (store, driver) => {
      const { unchecked } = await loaded(store, driver);
      await expect(verifyStartupCache(unchecked, clock, never)).rejects.toMatchObject({
        kind: 'damaged',
        message: expect.stringContaining('has the hash'),
      });
    }));

  it('detects in verification that a bit flipped in memory before shutdown', () => {
    const before = (_: unknown, { state }: Driver): void => {
      must(state.view('a', 'web', '1'), 'view').set(specBytes('x'), 100);
    };
    return afterStop({ before }, async (store, driver) => {
      const { unchecked } = await loaded(store, driver);
      await expect(verifyStartupCache(unchecked, clock, never)).rejects.toMatchObject({
        kind: 'damaged',
        message: expect.stringContaining('differs'),
      });
    });
  });

  it('aborts verification if the member stops', () =>
    afterStop({}, async (store, driver) => {
      const { unchecked } = await loaded(store, driver);
      await expect(verifyStartupCache(unchecked, clock, () => true)).rejects.toMatchObject({ kind: 'refused' });
    }));

  it('reports no corruption if the store is closed during verification', () =>
    afterStop({}, async (store, driver) => {
      const check = verifyStartupCache((await loaded(store, driver)).unchecked, clock, never);
      await Promise.all([expect(check).rejects.toMatchObject({ kind: 'refused' }), store.close()]);
    }));
});

describe('a stop', () => {
  it.each<[string, Stop, string | undefined]>([
    ['the state is one byte too small', { storedBytes: startupCacheBytesMin - 1 }, undefined],
    ['the disk has one byte too little', { freeBytes: freeBytesMin - 1 }, 'the disk has too little free space'],
    ['the time is up', { isLate: true }, 'the shutdown left no time for it: raise stopGraceMs'],
    [
      'the last change is not flushed',
      { before: (_, driver) => driver.apply(register(nameOf('late'))) },
      'the last changes are only in the log',
    ],
  ])('leaves no startup cache if %s', (_, stop, reason) =>
    afterStop(stop, (store, _driver, _path, problem) => {
      expect(store.startupCache).toBeUndefined();
      expect(problem).toBe(reason);
    }),
  );
});
