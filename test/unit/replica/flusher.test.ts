import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { ApplyLoop } from '../../../src/core/replica/serving/apply-loop.ts';
import { StorageError } from '../../../src/domain/errors.ts';
import { Flusher } from '../../../src/core/replica/serving/flusher.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { MemoryStateStore } from '../../kit/fakes/memory-state-store.ts';

const hash = '0'.repeat(16);

/** Advances the clock and runs pending turns and promises. */
async function pass(clock: ManualClock, ms: number): Promise<void> {
  for (let i = 0; i < ms; i += 5) {
    clock.advance(5);
    await nextTurn();
  }
}

function entry(index: number): { index: number; term: number; hash: string; data: Uint8Array } {
  return { index, term: 1, hash, data: new Uint8Array() };
}

/** A flusher of an empty state, on a log that is durable up to where the test says. */
function bench(durableIndex: number) {
  const clock = new ManualClock();
  const state = new RegistryState();
  const store = MemoryStateStore.empty(clock);
  /** The indexes up to which the log was compacted. */
  const cuts: number[] = [];
  const log = {
    durableIndex,
    keptBytes: 0,
    compactable: (_share: number, upto: number) => Promise.resolve({ index: upto, term: 1, hash }),
    compact: ({ index }: { readonly index: number }) => {
      cuts.push(index);
      return Promise.resolve();
    },
  };
  const failures: unknown[] = [];
  const needed = { from: Number.POSITIVE_INFINITY };
  /** No flush may start while this is set. */
  const replaced = { is: false };
  const room = { flush: true, cut: true, asked: () => undefined as void, reopen: () => Promise.resolve(store) };
  const flusher = new Flusher(state, store, {
    clock,
    log,
    flushIntervalMs: 100,
    logKeepBytes: 1_000,
    neededFrom: () => needed.from,
    hasCapacity: (work) => {
      room.asked();
      return Promise.resolve(room[work]);
    },
    reopen: () => room.reopen(),
    applied: () => {
      if (replaced.is) throw new Error('a flush of what is replaced');
      return { index: state.position.index, term: 1, hash };
    },
    onFlushed: () => undefined,
    onCompacted: () => undefined,
    onFatal: (error) => failures.push(error),
  });
  return { clock, state, store, log, cuts, failures, needed, replaced, room, flusher };
}

describe('Flusher', () => {
  it('starts no flush while a snapshot is being installed', async () => {
    const { clock, failures, flusher, replaced, state, store } = bench(100);
    flusher.start();
    state.apply(entry(1));
    await pass(clock, 200);
    expect(flusher.flushedIndex).toBe(1);
    state.apply(entry(2));
    flusher.hold();
    replaced.is = true;
    await pass(clock, 500);
    expect(flusher.flushedIndex).toBe(1);
    expect(failures).toEqual([]);
    replaced.is = false;
    flusher.resumeWith(state, store);
    await pass(clock, 200);
    expect(flusher.flushedIndex).toBe(2);
    await flusher.stop();
  });

  it('starts no flush if a snapshot arrives during the free space check', async () => {
    const { clock, failures, flusher, replaced, room, state } = bench(100);
    room.asked = () => {
      flusher.hold();
      replaced.is = true;
    };
    flusher.start();
    state.apply(entry(1));
    await pass(clock, 200);
    expect([flusher.flushedIndex, failures]).toEqual([0, []]);
    await flusher.stop();
  });

  it('compacts the log if there is only space for that, and flushes once there is more', async () => {
    const { clock, cuts, flusher, log, room, state } = bench(100);
    flusher.start();
    state.apply(entry(1));
    await pass(clock, 200);
    log.keptBytes = 2_000;
    Object.assign(room, { flush: false, cut: false });
    state.apply(entry(2));
    flusher.changed();
    await pass(clock, 500);
    expect([flusher.flushedIndex, cuts]).toEqual([1, []]);
    room.cut = true;
    await pass(clock, 500);
    expect([flusher.flushedIndex, cuts]).toEqual([1, [1]]);
    room.flush = true;
    await pass(clock, 500);
    expect([flusher.flushedIndex, cuts]).toEqual([2, [1, 2]]);
    await flusher.stop();
  });

  it('reopens the store and retries after ENOSPC', async () => {
    const { clock, cuts, failures, flusher, log, room, state, store } = bench(100);
    const full = (): Promise<never> => {
      const cause = Object.assign(new Error('ENOSPC'), { code: 'ENOSPC' });
      return Promise.reject(new StorageError('io', 'state', 'could not write', { cause }));
    };
    const next = MemoryStateStore.empty(clock);
    const reopened: string[] = [];
    store.flush = full;
    room.reopen = () => {
      reopened.push('once');
      return reopened.length === 1 ? full() : Promise.resolve(next);
    };
    log.keptBytes = 2_000;
    flusher.start();
    state.apply(entry(1));
    await pass(clock, 100);
    // Changes applied meanwhile are flushed after the retry.
    state.apply(entry(2));
    await pass(clock, 100);
    expect([flusher.flushedIndex, reopened.length, cuts]).toEqual([0, 1, []]);
    await pass(clock, 500);
    expect([flusher.flushedIndex, next.checkpoint.index, reopened.length, failures]).toEqual([2, 2, 2, []]);
    expect(cuts).toEqual([1, 2]);
    await flusher.stop();
  });

  it('runs no timer while idle, and flushes again after the next entry', async () => {
    const { clock, failures, flusher, log, state } = bench(0);
    flusher.start();
    await pass(clock, 200);
    expect(clock.pendingCount).toBe(0);
    state.apply(entry(1));
    flusher.changed();
    await pass(clock, 500);
    // The entry is applied but not yet durable here, so the flusher polls until it is.
    expect(flusher.flushedIndex).toBe(0);
    log.durableIndex = 1;
    await pass(clock, 200);
    expect(flusher.flushedIndex).toBe(1);
    expect(clock.pendingCount).toBe(0);
    expect(failures).toEqual([]);
    await flusher.stop();
  });

  it('compacts at most once per flush, even if the log stays large', async () => {
    const { clock, cuts, flusher, log, state } = bench(100);
    log.keptBytes = 1_999;
    flusher.start();
    state.apply(entry(1));
    await pass(clock, 200);
    expect([flusher.flushedIndex, cuts]).toEqual([1, []]);
    log.keptBytes = 2_000;
    state.apply(entry(2));
    flusher.changed();
    await pass(clock, 1_000);
    expect([cuts, clock.pendingCount]).toEqual([[2], 0]);
    state.apply(entry(3));
    flusher.changed();
    await pass(clock, 1_000);
    expect([cuts, clock.pendingCount]).toEqual([[2, 3], 0]);
    await flusher.stop();
  });
});

describe('a log that cannot be compacted', () => {
  it('retains the entries that a snapshot receiver needs, up to a limit', async () => {
    const { clock, cuts, flusher, log, needed, state } = bench(100);
    log.keptBytes = 2_000;
    needed.from = 1;
    for (let index = 1; index <= 3; index++) state.apply(entry(index));
    flusher.start();
    await pass(clock, 200);
    expect(cuts).toEqual([1]);
    log.keptBytes = 16_000;
    state.apply(entry(4));
    flusher.changed();
    await pass(clock, 200);
    expect(cuts).toEqual([1, 4]);
    await flusher.stop();
  });

  it('is fatal if a flush hangs while the log grows', async () => {
    const { clock, failures, flusher, log, state, store } = bench(100);
    store.flush = () => new Promise(() => undefined);
    state.apply(entry(1));
    flusher.start();
    await pass(clock, 200);
    clock.advance(60_000);
    expect(failures).toEqual([]);
    log.keptBytes = 16_000;
    clock.advance(60_000);
    expect(failures).toMatchObject([{ kind: 'io', file: 'state' }]);
  });
});

describe('ApplyLoop', () => {
  it('installs a new state even while blocked by unflushed data, and resumes after it', async () => {
    const clock = new ManualClock();
    let mayApply = false;
    const applied: number[] = [];
    const replaced: number[] = [];
    const loop = new ApplyLoop(new RegistryState(), {
      clock,
      onEntry: ({ index }) => applied.push(index),
      onSlice: () => undefined,
      onReplaced: (state) => {
        mayApply = true;
        replaced.push(state.position.index);
      },
      mayApply: () => mayApply,
      onFatal: (error) => {
        throw error;
      },
    });
    loop.push([entry(1), entry(2)]);
    expect(loop.backlog).toBe(2);
    loop.replace(() => {
      const state = new RegistryState();
      state.beginLoad({ index: 10, term: 1, revision: 0 });
      state.finishLoad();
      return Promise.resolve(state);
    });
    loop.push([entry(11)]);
    await pass(clock, 20);
    expect(replaced).toEqual([10]);
    expect(applied).toEqual([11]);
    expect(loop.backlog).toBe(0);
  });
});
