import { setImmediate } from 'node:timers/promises';
import { Metadata, status } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { RunRecorder } from '../../../kit/simulator/run/recorder.ts';
import type { RawChannel } from '../../../kit/simulator/wire/client-wire.ts';
import { WorldClock } from '../../../kit/simulator/world/world-clock.ts';
import { Workload, type WorkloadOptions } from '../../../kit/simulator/clients/workload.ts';

const mix = { ttlScale: 1, clients: 1, writes: 1, reads: 1, leases: 1, sessions: 1, watches: 1 };

/** A workload whose clients connect to one member. */
function workloadOf(
  world: WorldClock,
  open: (address: string) => RawChannel,
  options: Pick<WorkloadOptions, 'mix' | 'durationMs' | 'slices' | 'steadyClients' | 'leavesOut'>,
): Workload {
  return new Workload({
    seed: 2,
    world,
    wire: { connector: () => ({ connect: open, open, kill: () => undefined }) },
    recorder: new RunRecorder(
      () => world.monotonicMs(),
      () => undefined,
    ),
    addresses: ['a:1'],
    onFault: (text) => expect.unreachable(text),
    ...options,
  });
}

/** The time at which each action was drawn. All are omitted, so no request is sent. */
function drawn(slices: number): Map<number, number> {
  const world = new WorldClock();
  const found = new Map<number, number>();
  const never = (): never => expect.unreachable('nobody calls');
  const workload = workloadOf(world, never, {
    mix: { ...mix, actions: 100 },
    durationMs: 3_000,
    slices,
    leavesOut: (ordinal) => {
      expect(found.has(ordinal)).toBe(false);
      found.set(ordinal, world.monotonicMs());
      return true;
    },
  });
  workload.start();
  while (world.step(3_000));
  return found;
}

it('injects no faults into steady clients', async () => {
  const world = new WorldClock();
  const running = { cancel: () => undefined };
  const nothing = () => undefined;
  const stream = () => ({ ...running, write: () => true, end: nothing, pause: nothing, resume: nothing, on: nothing });
  const call: RawChannel['call'] = (_path, _request, callback) => {
    const nobody = { code: status.UNAVAILABLE, details: 'nobody is there', metadata: new Metadata() };
    world.setTimer(5, () => callback(Object.assign(new Error(nobody.details), nobody)));
    return running;
  };
  const deaf = () => ({ call, stream, close: () => undefined });
  const workload = workloadOf(world, deaf, {
    mix: { ...mix, clients: 4, actions: 3_000 },
    durationMs: 20_000,
    steadyClients: 2,
  });
  const first = workload.hosts.map(({ process }) => process);
  const disturbed = new Set<number>();
  workload.start();
  while (world.step(20_000)) {
    await setImmediate();
    for (const [n, { process }] of workload.hosts.entries()) {
      if (!process.isAwake || process !== first[n]) disturbed.add(n);
    }
  }
  workload.end();
  expect(disturbed).toEqual(new Set([2, 3]));
});

it('draws every action once, at the start of its time slice', () => {
  const all = Array.from({ length: 100 }, (_, ordinal) => ordinal);
  expect([...drawn(1)]).toEqual(all.map((ordinal) => [ordinal, 0]));
  // The first slice gets the remainder.
  expect([...drawn(3)]).toEqual(all.map((ordinal) => [ordinal, ordinal < 34 ? 0 : ordinal < 67 ? 1_000 : 2_000]));
});
