import { expect, it, vi } from 'vitest';
import { type RemoteWatchParts, RemoteWatches } from '../../../src/registry/api/registry/remote-watches.ts';
import type { WatchCreateRequest } from '../../../src/registry/api/types.ts';
import { matchAll } from '../../../src/core/filter/compile-filter.ts';
import { WatchHub } from '../../../src/core/watch/watch-hub.ts';
import { RegistryDriver } from '../../kit/doubles/registry-driver.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { TestSink } from './follower.ts';

it.each(['snapshot', 'delta', 'progress'])('a %s that cannot be encoded ends only its watch', (kind) => {
  const driver = new RegistryDriver();
  const clock = new ManualClock();
  const onError = vi.fn<(...values: unknown[]) => void>();
  let ageMs = kind === 'snapshot' ? NaN : 0;
  const hub = new WatchHub({
    state: () => driver.state,
    clock,
    memberId: 'a',
    clusterId: () => 'c',
    ageMs: () => ageMs,
    onError,
  });
  const sink = new TestSink();
  const stream = hub.open(sink);
  const scope = { namespace: 'default', service: 'web', servicePrefix: '', matcher: matchAll };
  const spec = { ...scope, resumeRevision: 0, once: false, progressIntervalMs: 100, linearizable: false };
  stream.create({ ...spec, watchId: 1 });
  ageMs = NaN;
  driver.register(kind === 'delta' ? 'web' : 'db', 'a');
  hub.applied(driver.takeTurn());
  clock.advance(1_000);
  expect(sink.responses().at(-1)).toMatchObject({ watchId: 1, errorReason: 'INTERNAL' });
  expect(onError).toHaveBeenCalledOnce();
  ageMs = 0;
  stream.create({ ...spec, watchId: 2 });
  expect(sink.responses().at(-1)).toMatchObject({ watchId: 2, errorReason: '' });
});

it('a batch from another cluster that cannot be encoded ends only its watch', () => {
  const onEnded = vi.fn<(...values: unknown[]) => void>();
  const clusters = { sources: () => [{ cluster: 'eu', gateway: '', instances: { views: [] }, ageMs: NaN }] };
  const parts = { clusters, isWritable: () => true, sender: () => ({ member: 'a', clusterId: 'c' }), onEnded };
  const watches = new RemoteWatches(parts as unknown as RemoteWatchParts);
  watches.create({ watchId: 1, resumeRevision: 0, cluster: 'eu' } as WatchCreateRequest);
  expect(onEnded.mock.calls).toMatchObject([[1, { message: 'age of NaN ms' }]]);
  expect(watches.size).toBe(0);
});
