import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { ApplyLoop } from '../../../src/core/replica/serving/apply-loop.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { Entry } from '../../../src/core/raft/types.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { countKept } from '../../kit/support/collect-garbage.ts';

function entry(index: number): Entry {
  return { index, term: 1, hash: '0'.repeat(16), data: new Uint8Array() };
}

async function pass(clock: ManualClock): Promise<void> {
  for (let i = 0; i < 5; i++) {
    clock.advance(1);
    await setImmediate();
  }
}

it('resumes after a snapshot that was already loading when the member was fenced', async () => {
  const clock = new ManualClock();
  const failures: unknown[] = [];
  const applied: number[] = [];
  const apply = new ApplyLoop(new RegistryState(), {
    clock,
    onEntry: ({ index }) => applied.push(index),
    onSlice: () => undefined,
    onReplaced: () => undefined,
    mayApply: () => true,
    onFatal: (error) => failures.push(error),
  });
  const installed = new RegistryState();
  installed.apply(entry(1));
  let finish: () => void = () => undefined;
  apply.replace(() => new Promise((resolve) => (finish = () => resolve(installed))));
  apply.hold();
  finish();
  await pass(clock);
  apply.push([entry(2)]);
  expect(applied).toEqual([2]);
  // This time no snapshot is loading.
  apply.hold();
  apply.push([entry(3)]);
  await pass(clock);
  expect(applied).toEqual([2]);
  expect(failures).toEqual([]);
});

it('keeps no applied entry while later ones wait', async () => {
  const applied: WeakRef<Entry>[] = [];
  const apply = new ApplyLoop(new RegistryState(), {
    clock: new ManualClock(),
    onEntry: (each) => applied.push(new WeakRef(each)),
    onSlice: () => undefined,
    onReplaced: () => undefined,
    mayApply: ({ index }) => index <= 100,
    onFatal: (error) => expect.unreachable(String(error)),
  });
  apply.push(Array.from({ length: 101 }, (_, i) => entry(i + 1)));
  expect([await countKept(applied), applied.length, apply.backlog]).toEqual([0, 100, 1]);
});

/** A loop in which each entry takes 1 ms. `slices` has the number of entries in each slice. */
function timedLoop(stallMs = 250) {
  let nowMs = 0;
  const clock = Object.assign(new ManualClock(), { monotonicMs: () => nowMs });
  let nextTurn = (): void => undefined;
  clock.nextTurn = (callback) => {
    nextTurn = callback;
    return { cancel: () => undefined };
  };
  const slices: number[] = [];
  let count = 0;
  const apply = new ApplyLoop(new RegistryState(), {
    clock,
    stallMs,
    onEntry: () => {
      nowMs += 1;
      count += 1;
    },
    onSlice: () => {
      slices.push(count);
      count = 0;
    },
    onReplaced: () => undefined,
    mayApply: () => true,
    onFatal: (error) => expect.unreachable(String(error)),
  });
  let index = 0;
  return {
    slices,
    push: (length: number) => apply.push(Array.from({ length }, () => entry(++index))),
    turns: (...otherWorkMs: number[]) => {
      for (const ms of otherWorkMs) {
        nowMs += ms;
        nextTurn();
      }
    },
  };
}

it('uses longer slices while the event loop is busy', () => {
  const { push, slices, turns } = timedLoop();
  push(500);
  turns(1, 60, 5_000, 1);
  expect(slices).toEqual([9, 9, 31, 101, 9]);
});

it('gives most of a turn to overdue entries, until only recent ones wait', () => {
  const { push, slices, turns } = timedLoop();
  push(250);
  turns(10, 1_000, 10);
  push(250);
  turns(60, 10);
  expect(slices).toEqual([9, 9, 101, 41, 101, 9]);
});

it('gives overdue entries less time if the election timeout is short', () => {
  const { push, slices, turns } = timedLoop(50);
  push(500);
  turns(1_000, 20);
  expect(slices).toEqual([9, 101, 26]);
});
