import { describe, expect, it } from 'vitest';
import type { WatchHubLimits } from '../../../src/core/watch/watch-limits.ts';
import { watchHubLimits } from '../../../src/core/watch/watch-limits.ts';
import type { WatchSpec, WatchStream } from '../../../src/core/watch/types.ts';
import { TestSink } from './follower.ts';
import { eventsOf, Harness, transcript } from './hub-harness.ts';
import { registerBody } from '../../kit/doubles/registry-driver.ts';

const small: Partial<WatchHubLimits> = { backlogBytesMax: 1_000, plainCatchUpBytesMax: 500 };

/** A client that takes one response and no more. */
function stalled(h: Harness, spec: Partial<WatchSpec> = {}): { readonly sink: TestSink; readonly stream: WatchStream } {
  const sink = new TestSink();
  sink.credit = 1;
  const stream = h.hub.open(sink);
  h.watch(stream, spec);
  h.settle();
  return { sink, stream };
}

/** Changes of the first `instances` of a service, each as often as the others. */
function change(h: Harness, changes: number, instances: number, service = 'api'): void {
  for (let i = 0; i < changes; i++) {
    h.driver.register(service, `i${i % instances}`);
    h.turn();
  }
}

describe('a slow watcher', () => {
  it('has deltas queued up to the backlog limit, and then keeps only its position', () => {
    const h = new Harness({ ...small });
    const { sink, stream } = stalled(h);
    const fast = new TestSink();
    h.watch(h.hub.open(fast));
    let queued = 0;
    for (let i = 0; h.hub.counts().behind === 0; i++) {
      queued = Math.max(queued, stream.backlogBytes);
      h.driver.register('api', `i${i}`);
      h.turn();
    }
    expect(queued).toBeGreaterThan(800);
    expect(queued).toBeLessThanOrEqual(1_000);
    expect(stream.backlogBytes).toBe(0);
    h.driver.deregister('api', 'i0');
    h.turn();
    expect(transcript(sink)).toEqual(['snapshot 0-0 0']);
    expect(h.hub.counts().changedKeysBytes).toBeGreaterThan(0);
    h.read(sink, stream);
    const { revision } = h.driver;
    expect(transcript(sink).slice(1)).toEqual([`coalesced 0-${revision} ${revision - 1}`]);
    expect(h.hub.counts()).toMatchObject({ behind: 0, changedKeysBytes: 0, coalesced: 1, resets: 0 });
    // Nobody else noticed.
    const others = transcript(fast).slice(1);
    expect(others.every((line) => line.startsWith('delta '))).toBe(true);
    expect(fast.sent.length).toBe(revision + 1);
    // And it goes on.
    h.driver.register('api', 'new');
    h.turn();
    expect(transcript(sink).at(-1)).toBe(`delta ${revision}-${revision + 1} 1`);
  });

  it('receives each instance once in its current state, and removals without a reason', () => {
    const h = new Harness(small);
    h.fill('api', 3);
    const { sink, stream } = stalled(h);
    change(h, 30, 3);
    h.driver.deregister('api', 'i1');
    h.driver.register('api', 'brief');
    h.driver.deregister('api', 'brief');
    h.turn();
    h.read(sink, stream);
    expect(transcript(sink).slice(1)).toEqual(['coalesced 3-36 4']);
    expect(eventsOf(sink, 1)).toEqual([
      '31 put api/i0',
      '33 put api/i2',
      '36 delete api/i1 0',
      '36 delete api/brief 0',
    ]);
  });

  it('receives individual changes if it missed only a few', () => {
    const h = new Harness({ ...small, plainCatchUpBytesMax: 100_000 });
    const { sink, stream } = stalled(h);
    change(h, 50, 2);
    expect(h.hub.counts().behind).toBe(1);
    h.read(sink, stream);
    expect(transcript(sink).slice(1)).toEqual(['delta 0-50 50']);
  });

  it('receives coalesced changes even if the history was trimmed', () => {
    const h = new Harness({ ...small, plainCatchUpBytesMax: 100_000 }, 5);
    const { sink, stream } = stalled(h);
    change(h, 50, 2);
    h.read(sink, stream);
    expect(transcript(sink).slice(1)).toEqual(['coalesced 0-50 2']);
  });

  it('receives the rest of a partly sent batch before later changes', () => {
    const h = new Harness({ ...small, backlogBytesMax: 4_000, partBytesMax: 1_200 });
    const granted = h.driver.apply({ kind: 'grant-lease', ttlMs: 10_000 });
    const leaseId = granted.kind === 'lease-granted' ? granted.leaseId : 0;
    for (let i = 0; i < 30; i++)
      h.driver.apply(registerBody({ namespace: 'default', service: 'api', id: `i${i}` }, '', leaseId));
    h.turn();
    const sink = new TestSink();
    const stream = h.hub.open(sink);
    h.watch(stream, { resumeRevision: 30 });
    sink.credit = 1;
    h.driver.apply({ kind: 'revoke-lease', leaseId });
    h.turn();
    expect(transcript(sink)).toEqual([expect.stringMatching(/^delta 30-31 \d+\+$/)]);
    change(h, 60, 2);
    expect(h.hub.counts().behind).toBe(1);
    h.read(sink, stream);
    const lines = transcript(sink);
    expect(lines.slice(0, -1).every((line) => line.startsWith('delta 30-31 '))).toBe(true);
    expect(lines.slice(-2)).toEqual([expect.stringMatching(/^delta 30-31 \d+$/), 'coalesced 31-91 2']);
    expect(eventsOf(sink).length).toBe(32);
  });

  it('of a namespace or prefix receives the changes in its scope', () => {
    const h = new Harness(small);
    const all = stalled(h, { service: '' });
    const some = stalled(h, { service: '', servicePrefix: 'ap' });
    change(h, 20, 2, 'api');
    change(h, 20, 2, 'db');
    expect(h.hub.counts().behind).toBe(2);
    h.read(all.sink, all.stream);
    h.read(some.sink, some.stream);
    expect(transcript(all.sink).slice(1)).toEqual(['coalesced 0-40 4']);
    expect(transcript(some.sink).slice(1)).toEqual(['coalesced 0-40 2']);
    expect(eventsOf(some.sink).every((line) => line.includes(' put api/'))).toBe(true);
  });

  it('gets a reset if its resume point is trimmed, and then ends with `once`', () => {
    const h = new Harness({ ...small, catchUpPartBytesMax: 1_024, backlogBytesMax: 20_000 }, 40);
    h.fill('api', 60);
    const sink = new TestSink();
    sink.credit = 1;
    const stream = h.hub.open(sink);
    h.watch(stream, { resumeRevision: 30, once: true });
    change(h, 300, 30);
    h.read(sink, stream);
    const lines = transcript(sink);
    expect(lines[0]).toMatch(/^delta 30-\d+ /);
    expect(lines.slice(1, -1).every((line) => line.startsWith('reset 0-360 '))).toBe(true);
    expect(lines.at(-1)).toBe('ended');
  });
});

describe('coalesced changes', () => {
  it('show exactly one revision, although built over several turns amid changes', () => {
    const h = new Harness({ ...small, turnWorkBytesMax: 4_096, catchUpPartBytesMax: 2_048 });
    h.fill('api', 200);
    const { sink, stream } = stalled(h);
    change(h, 200, 200);
    sink.credit = Infinity;
    stream.drained();
    h.driver.deregister('api', 'i0');
    h.driver.deregister('api', 'i199');
    h.driver.register('api', 'i100');
    h.driver.register('api', 'new');
    h.turn();
    h.settle();
    const lines = transcript(sink);
    const first = lines.findIndex((line) => line.startsWith('coalesced '));
    expect(lines.length).toBeGreaterThan(first + 5);
    expect(new Set(lines.slice(first).map((line) => line.slice(0, 17)))).toEqual(new Set(['coalesced 200-404']));
    const events = eventsOf(sink, first);
    expect(events.length).toBe(201);
    expect(events).toContain('404 delete api/i0 0');
    expect(events).toContain('404 delete api/i199 0');
    expect(events).toContain('403 put api/i100');
    expect(events).toContain('404 put api/new');
    expect(events.filter((line) => line.endsWith('/i100')).length).toBe(1);
    for (const { length } of sink.sent) expect(length).toBeLessThanOrEqual(2_048);
  });

  it('are shared by watchers at different revisions, each receiving only what it lacks', () => {
    const h = new Harness({ ...small, catchUpPartBytesMax: 1_024 });
    h.fill('api', 40);
    const readers = [stalled(h)];
    change(h, 4, 40);
    readers.push(stalled(h));
    for (let i = 4; i < 40; i++) h.driver.register('api', `i${i}`);
    h.turn();
    const before = h.hub.counts().snapshotBytes;
    for (const { sink, stream } of readers) {
      sink.credit = 2;
      stream.drained();
    }
    h.settle();
    const held = h.hub.counts().snapshotBytes - before;
    expect(held).toBeLessThan(40 * 300);
    for (const { sink, stream } of readers) h.read(sink, stream);
    const counted = readers.map(({ sink }) =>
      eventsOf(
        sink,
        transcript(sink).findIndex((l) => l.startsWith('coal')),
      ),
    );
    expect(counted.map(({ length }) => length)).toEqual([40, 36]);
    expect(transcript(readers[1]?.sink ?? new TestSink()).at(-1)).toMatch(/^coalesced 44-80 \d+$/);
  });

  it('are reused for a while by later readers, which then get newer changes', () => {
    const h = new Harness({ ...small, changesReuseMs: 100 });
    const readers = Array.from({ length: 3 }, () => stalled(h));
    change(h, 40, 4);
    const read = (index: number): string[] => {
      const { sink, stream } = readers[index] ?? stalled(h);
      h.read(sink, stream);
      return transcript(sink).slice(1);
    };
    expect(read(0)).toEqual(['coalesced 0-40 4']);
    change(h, 1, 1);
    expect(read(1)).toEqual(['coalesced 0-40 4', 'delta 40-41 1']);
    h.clock.advance(101);
    change(h, 1, 1);
    expect(read(2)).toEqual(['coalesced 0-42 4']);
  });

  it('are reused for longer under memory pressure', () => {
    const limits = { ...small, changesReuseMs: 100, catchUpPartBytesMax: 1_024, snapshotBytesMax: 24_000 };
    const h = new Harness(limits);
    const [holder, other] = [stalled(h), stalled(h)];
    change(h, 120, 60);
    holder.sink.credit = 2;
    holder.stream.drained();
    h.settle();
    expect(h.hub.counts().snapshotBytes).toBeGreaterThan(6_000);
    h.clock.advance(101);
    change(h, 1, 1);
    h.read(other.sink, other.stream);
    const lines = transcript(other.sink).slice(1);
    expect(lines.slice(0, -1).every((line) => line.startsWith('coalesced 0-120 '))).toBe(true);
    expect(lines.at(-1)).toBe('delta 120-121 1');
  });

  it('are dropped after the reuse period if they have no readers', () => {
    const h = new Harness({ ...small, changesReuseMs: 100 });
    const { sink, stream } = stalled(h);
    change(h, 40, 4);
    h.read(sink, stream);
    expect(h.hub.counts().snapshotBytes).toBeGreaterThan(0);
    h.clock.advance(101);
    change(h, 1, 1);
    expect(h.hub.counts().snapshotBytes).toBe(0);
  });

  it('wait until the hub has processed the applied changes', () => {
    const h = new Harness(small, 20);
    const { sink, stream } = stalled(h);
    change(h, 40, 4);
    h.driver.register('api', 'ahead');
    h.read(sink, stream);
    expect(transcript(sink).length).toBe(1);
    h.turn();
    h.settle();
    expect(transcript(sink).slice(1)).toEqual(['coalesced 0-41 5']);
  });

  it('restart from the history or with a reset when the state is replaced', () => {
    const h = new Harness({ ...small, turnWorkBytesMax: 4_096 }, 1);
    h.fill('api', 200);
    const { sink, stream } = stalled(h);
    change(h, 200, 200);
    sink.credit = Infinity;
    stream.drained();
    h.driver.register('api', 'missed');
    h.hub.replaced(h.driver.replace());
    h.settle();
    expect(transcript(sink).slice(1).at(-1)).toMatch(/^reset 0-401 \d+$/);
    expect(h.hub.counts()).toMatchObject({ behind: 0, changedKeysBytes: 0 });
  });

  it('end the watch if they exceed the memory limit', () => {
    const h = new Harness({ ...small, snapshotBytesMax: 9_000, catchUpPartBytesMax: 1_024 });
    const { sink, stream } = stalled(h);
    change(h, 200, 100);
    h.read(sink, stream);
    expect(transcript(sink).slice(1)).toEqual(['ended OVERLOADED']);
    expect(h.hub.counts().snapshotBytes).toBe(0);
  });
});

describe('memory use of slow watchers', () => {
  it('is the same for one or many watchers of a service', () => {
    const bytes = [1, 50].map((count) => {
      const h = new Harness(small);
      for (let i = 0; i < count; i++) stalled(h, { watchId: i + 1 });
      change(h, 200, 50);
      const { behind, backlogBytes, changedKeysBytes } = h.hub.counts();
      expect([behind, backlogBytes]).toEqual([count, 0]);
      return changedKeysBytes;
    });
    expect(bytes[0]).toBe(bytes[1]);
  });

  it('is limited across services by resetting the watchers of the most changed one', () => {
    const h = new Harness({ ...small, changedKeysBytesMax: 10_000, plainCatchUpBytesMax: 100 }, 10);
    const [few, many] = [stalled(h, { service: 'few' }), stalled(h, { service: 'many' })];
    change(h, 20, 5, 'few');
    let most = 0;
    for (let i = 0; i < 200; i++) {
      h.driver.register('many', `i${i}`);
      h.turn();
      most = Math.max(most, h.hub.counts().changedKeysBytes);
    }
    expect(most).toBeGreaterThan(9_000);
    expect(most).toBeLessThanOrEqual(10_000);
    h.read(few.sink, few.stream);
    h.read(many.sink, many.stream);
    expect(transcript(few.sink).slice(1)).toEqual(['coalesced 0-220 5']);
    expect(transcript(many.sink).slice(1)).toEqual(['reset 0-220 200']);
    expect(h.hub.counts().resets).toBe(1);
  });

  it('is limited for the backlogs of all streams together', () => {
    expect(watchHubLimits.backlogsBytesMax).toBe(64 * 1024 * 1024);
    const h = new Harness({ backlogsBytesMax: 2_000 });
    const readers = ['a', 'b', 'c'].map((service) => stalled(h, { service }));
    for (let i = 0; i < 30; i++) for (const service of ['a', 'b', 'c']) change(h, 1, 1, service);
    expect(h.hub.counts().backlogBytes).toBeLessThanOrEqual(2_000);
    expect(h.hub.counts().behind).toBeGreaterThan(0);
    for (const { sink, stream } of readers) h.read(sink, stream);
    for (const { sink } of readers) expect(eventsOf(sink).length).toBe(30);
  });

  it('drops to zero once they have caught up or left', () => {
    const h = new Harness(small);
    const readers = Array.from({ length: 4 }, () => stalled(h));
    change(h, 5, 5);
    expect(h.hub.counts().changedKeysBytes).toBeGreaterThan(0);
    for (const { sink, stream } of readers.slice(0, 2)) h.read(sink, stream);
    for (const { stream } of readers.slice(2)) stream.close();
    expect(h.hub.counts()).toMatchObject({ changedKeysBytes: 0, behind: 0, backlogBytes: 0 });
  });

  it('includes the changes made while a large snapshot is being read', () => {
    const h = new Harness({ catchUpPartBytesMax: 2_048 }, 10);
    h.fill('api', 100, 50);
    const { sink, stream } = stalled(h);
    change(h, 100, 100);
    h.read(sink, stream);
    const lines = transcript(sink);
    expect(lines.filter((line) => line.startsWith('snapshot 0-100 ')).length).toBeGreaterThan(3);
    expect(lines.at(-1)).toMatch(/^coalesced 100-200 \d+$/);
    expect(h.hub.counts().resets).toBe(0);
  });
});
