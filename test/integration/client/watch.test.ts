import { describe, expect, it } from 'vitest';
import { ClientError } from '../../../src/client/client-error.ts';
import type { WatchBatch } from '../../../src/client/types.ts';
import type { rollcall } from '../../../src/gen/rollcall.js';
import { type FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import type { Create, Response } from '../../kit/support/client/watch-harness.ts';
import {
  client,
  delta,
  gone,
  held,
  K,
  member,
  put,
  snapshot,
  steps,
  take,
} from '../../kit/support/client/watch-harness.ts';

describe('a watch', () => {
  it('yields the snapshot and each change, and keeps the set as of the last delivered batch', async () => {
    const a = await member((_, send) => {
      send(snapshot(5, '1', '2'));
      send(delta(5, 7, gone('1', 6), put('3', 7)));
    });
    const watch = client(a.address).watch({ service: 'web' });
    await take(watch, 1);
    expect([watch.revision, held(watch)]).toEqual([5, ['web/1', 'web/2']]);
    const [batch] = await take(watch, 1);
    expect(batch?.events[0]).toMatchObject({ kind: 'delete', key: { id: '1' }, cause: 'lease-expired' });
    expect([watch.revision, held(watch)]).toEqual([7, ['web/2', 'web/3']]);
  });

  it('resumes after the last complete batch on another member when its own is killed', async () => {
    const resumed: Create[] = [];
    const a = await member((_, send) => {
      send(snapshot(5, '1'));
      send(delta(5, 6, put('2', 6)));
      send({ ...delta(6, 8, put('lost', 8)), more: true });
    });
    const b = await member(({ resumeRevision = 0 }, send) => send(delta(resumeRevision ?? 0, 9, put('3', 9))), resumed);
    const interruptions: ClientError[] = [];
    const watch = client(a.address, b.address).watch({ onInterrupted: (error) => interruptions.push(error) });
    const before = await take(watch, 2);
    a.kill();
    const after = await take(watch, 1);
    expect(steps([...before, ...after])).toEqual(['snapshot 0-5', 'delta 5-6', 'delta 6-9']);
    expect(resumed.map(({ resumeRevision }) => resumeRevision)).toEqual([6]);
    expect(held(watch)).toEqual(['web/1', 'web/2', 'web/3']);
    expect(interruptions.map(({ reason }) => reason)).toEqual(['BROKEN']);
  });

  it('replaces its instances on a reset', async () => {
    const a = await member((_, send) => send(snapshot(5, '1', '2')));
    const b = await member((_, send) => send({ ...snapshot(50, '2', '9'), kind: K.WATCH_BATCH_KIND_RESET }));
    const watch = client(a.address, b.address).watch();
    await take(watch, 1);
    a.kill();
    expect(steps(await take(watch, 1))).toEqual(['reset 0-50']);
    expect(held(watch)).toEqual(['web/2', 'web/9']);
  });

  it('resets and continues when the cluster is replaced', async () => {
    const [before, after] = ['a'.repeat(32), 'b'.repeat(32)];
    const asked: Create[] = [];
    const acks: [number, number][] = [];
    const a = await member((_, send) => send({ ...snapshot(90, '1'), header: { clusterId: before } }));
    const b = await member(
      (_, send) => {
        const header = { clusterId: after };
        send({ ...snapshot(7, '2'), kind: K.WATCH_BATCH_KIND_RESET, header, more: true });
        send({ ...snapshot(7, '3'), kind: K.WATCH_BATCH_KIND_RESET, header });
        send({ ...delta(7, 8, put('4', 8)), header });
      },
      asked,
      acks,
    );
    const watch = client(a.address, b.address).watch();
    await take(watch, 1);
    expect([watch.clusterId, watch.revision]).toEqual([before, 90]);
    a.kill();
    expect(steps(await take(watch, 2))).toEqual(['reset 0-7', 'delta 7-8']);
    expect(asked).toMatchObject([{ resumeRevision: 90, clusterId: before }]);
    expect([watch.clusterId, watch.revision, held(watch)]).toEqual([after, 8, ['web/2', 'web/3', 'web/4']]);
    const next = watch.next();
    await until(() => acks.at(-1)?.[1] === 8, 'what was applied of the new cluster');
    expect(acks.every(([, revision]) => revision <= 8)).toBe(true);
    watch.close();
    await next;
  });

  it('does not apply a delta from another cluster', async () => {
    const [own, other] = ['a'.repeat(32), 'b'.repeat(32)];
    const a = await member((_, send) => {
      send({ ...snapshot(5, '1'), header: { clusterId: own } });
      send({ ...delta(5, 6, put('2', 6)), header: { clusterId: other } });
    });
    const b = await member((_, send) => send({ ...delta(5, 7, put('3', 7)), header: { clusterId: own } }));
    const trouble: ClientError[] = [];
    const watch = client(a.address, b.address).watch({ onInterrupted: (error) => trouble.push(error) });
    expect(steps(await take(watch, 2))).toEqual(['snapshot 0-5', 'delta 5-7']);
    expect(trouble).toMatchObject([{ reason: 'BAD_ANSWER' }]);
    expect(trouble[0]?.message).toContain(`a batch of cluster ${other} behind one of ${own}`);
  });

  it.each([
    ['a gap', delta(7, 8, put('x', 8))],
    ['a repeated change', delta(4, 6, put('x', 6))],
    ['a snapshot from before', { ...snapshot(4, 'x'), kind: K.WATCH_BATCH_KIND_RESET }],
    ['an unknown kind of batch', { ...snapshot(6, 'x'), kind: 99 }],
    ['an unknown kind of event', delta(5, 6, { kind: 9 as rollcall.v1.WatchEventKind, revision: 6 })],
  ])('fails over without loss if a member sends %s', async (_, bad) => {
    const a = await member((create, send) => {
      if ((create.resumeRevision ?? 0) === 0) send(snapshot(5, '1'));
      send(bad as Response);
    });
    const b = await member((create, send) => send(delta(create.resumeRevision ?? 0, 9, put('2', 9))));
    const watch = client(a.address, b.address).watch();
    expect(steps(await take(watch, 2))).toEqual(['snapshot 0-5', 'delta 5-9']);
    expect(held(watch)).toEqual(['web/1', 'web/2']);
  });

  it('fails over if the member is behind or not serving', async () => {
    const a = await member((_, send) =>
      send({ kind: K.WATCH_BATCH_KIND_ENDED, errorReason: 'MEMBER_BEHIND', errorMessage: 'not yet' }),
    );
    const b = await member((_, send) => send(snapshot(5, '1')));
    expect(steps(await take(client(a.address, b.address).watch(), 1))).toEqual(['snapshot 0-5']);
  });

  it('retries on the only member without affecting other watches', async () => {
    let rejections = 0;
    const a = await member((create, send) => {
      if (create.service === 'late' && rejections++ === 0) {
        send({ kind: K.WATCH_BATCH_KIND_ENDED, errorReason: 'NO_LEADER', errorMessage: 'none' });
      } else send(snapshot(5, '1'));
    });
    const c = client(a.address);
    const calm = c.watch({ service: 'calm' });
    const late = c.watch({ service: 'late' });
    expect(steps([...(await take(calm, 1)), ...(await take(late, 1))])).toEqual(['snapshot 0-5', 'snapshot 0-5']);
    expect([a.streams, rejections]).toEqual([1, 2]);
  });

  it('fails on a non-retryable error while other watches continue', async () => {
    const a = await member((create, send) => {
      if (create.service === 'bad')
        send({ kind: K.WATCH_BATCH_KIND_ENDED, errorReason: 'HISTORY_CHANGED', errorMessage: 'gone' });
      else send(snapshot(5, '1'));
    });
    const c = client(a.address);
    const bad = c.watch({ service: 'bad' });
    await expect(bad.next()).rejects.toMatchObject({ reason: 'HISTORY_CHANGED', code: 'FAILED_PRECONDITION' });
    expect(await bad.next()).toEqual({ done: true, value: undefined });
    await take(c.watch({ service: 'good' }), 1);
  });

  it('reports a stream rejection only to watches that have no batch yet', async () => {
    const a: FakeMember = await member((create, send) => {
      if (create.service !== 'bad') send(snapshot(5, '1'));
      else a.endStreams({ reason: 'INVALID_FIELD', field: 'create.service' });
    });
    const c = client(a.address);
    const good = c.watch({ service: 'good', progressIntervalMs: 100 });
    await take(good, 1);
    await expect(c.watch({ service: 'bad' }).next()).rejects.toMatchObject({ field: 'create.service' });
    await until(() => a.streams === 2, 'the good watch goes on');
  });

  it('ends after the snapshot with once, and then holds no stream open', async () => {
    const a = await member((create, send) => {
      expect(create.once).toBe(true);
      send(snapshot(5, '1'));
      send({ kind: K.WATCH_BATCH_KIND_ENDED });
    });
    const batches: WatchBatch[] = [];
    for await (const batch of client(a.address).watch({ once: true })) batches.push(batch);
    expect(steps(batches)).toEqual(['snapshot 0-5']);
    await until(() => a.openStreams === 0, 'the stream ends');
  });

  it('hides unrequested progress batches without leaving a revision gap', async () => {
    const progress = (from: number, to: number): Response => ({
      kind: K.WATCH_BATCH_KIND_PROGRESS,
      fromRevision: from,
      toRevision: to,
    });
    const a = await member((_, send) => {
      send(snapshot(5, '1'));
      send(progress(5, 8));
      send(delta(8, 9, put('2', 9)));
    });
    const c = client(a.address);
    expect(steps(await take(c.watch(), 2))).toEqual(['snapshot 0-5', 'delta 5-9']);
    const asked = await take(c.watch({ progressIntervalMs: 100 }), 3);
    expect(steps(asked)).toEqual(['snapshot 0-5', 'progress 5-8', 'delta 8-9']);
  });

  it('advances its revision on progress, but never past undelivered batches', async () => {
    const mark = (fromRevision: number, toRevision: number): Response => ({
      kind: K.WATCH_BATCH_KIND_PROGRESS,
      fromRevision,
      toRevision,
    });
    let later: () => void = () => undefined;
    const a = await member(({ service }, send) => {
      send(snapshot(5, '1'));
      if (service === 'other') return;
      send(delta(5, 6, put('2', 6)));
      send(mark(6, 8));
      later = () => send(mark(8, 9));
    });
    const c = client(a.address);
    const watch = c.watch({ service: 'web' });
    await take(watch, 1);
    // This later watch shares the stream, so the progress batch arrives before its snapshot.
    await take(c.watch({ service: 'other' }), 1);
    expect(watch.revision).toBe(5);
    await take(watch, 1);
    expect(watch.revision).toBe(6);
    later();
    await until(() => watch.revision === 9, 'the mark');
  });

  it('updates the cluster id with the revision, even from a progress batch', async () => {
    const clusterId = 'a'.repeat(32);
    const mark = { kind: K.WATCH_BATCH_KIND_PROGRESS, fromRevision: 5, toRevision: 9, header: { clusterId } };
    const a = await member((_, send) => send(mark));
    const watch = client(a.address).watch({ since: 5 });
    await until(() => watch.revision === 9, 'the mark');
    expect(watch.clusterId).toBe(clusterId);
  });

  it.each([15_001, Number.MAX_SAFE_INTEGER])(
    'fails over from a member without leader contact for %d ms',
    async (ageMs) => {
      const a = await member((_, send) => {
        send(snapshot(5, '1'));
        send({ kind: K.WATCH_BATCH_KIND_PROGRESS, fromRevision: 5, toRevision: 5, header: { ageMs } });
      });
      const b = await member((create, send) => send(delta(create.resumeRevision ?? 0, 9, put('2', 9))));
      const trouble: string[] = [];
      const watch = client(a.address, b.address).watch({ onInterrupted: ({ message }) => trouble.push(message) });
      expect(steps(await take(watch, 2))).toEqual(['snapshot 0-5', 'delta 5-9']);
      expect(trouble).toEqual([`${a.address} has not heard a leader for over 15000 ms`]);
    },
  );

  it('shares one stream with other watches, and ends when it or the client is closed', async () => {
    const creates: Create[] = [];
    const a = await member((_, send) => send(snapshot(5)), creates);
    const c = client(a.address);
    const watches = [c.watch({ service: 'a' }), c.watch({ service: 'b' }), c.watch({ service: 'c' })];
    for (const watch of watches) await take(watch, 1);
    expect([a.streams, new Set(creates.map(({ watchId }) => watchId)).size]).toEqual([1, 3]);
    const waiting = watches.map((watch) => watch.next());
    watches[0]?.close();
    expect(await waiting[0]).toEqual({ done: true, value: undefined });
    expect(a.openStreams).toBe(1);
    c.close();
    expect(await waiting[2]).toEqual({ done: true, value: undefined });
    await until(() => a.openStreams === 0, 'the stream ends');
  });

  it('rejects options that would end the shared stream, and more than 1,000 watches', async () => {
    const a = await member(() => undefined);
    const c = client(a.address);
    expect(() => c.watch({ service: 'A B' })).toThrow(/service: is "A B"/);
    expect(() => c.watch({ service: 'a_b', namespace: 'a_b' })).toThrow(/^namespace: is "a_b"/);
    expect(() => c.watch({ progressIntervalMs: 99 })).toThrow(/progressIntervalMs/);
    expect(() => c.watch({ since: -1 })).toThrow(/since/);
    expect(() => c.watch({ since: 1, clusterId: 'a'.repeat(31) })).toThrow(/clusterId/);
    for (let i = 0; i < 1_000; i++) c.watch();
    expect(() => c.watch()).toThrow(/at most 1000/);
  });

  it('has one reader at a time', async () => {
    const a = await member(() => undefined);
    const watch = client(a.address).watch();
    const first = watch.next();
    await expect(watch.next()).rejects.toBeInstanceOf(ClientError);
    watch.close();
    expect((await first).done).toBe(true);
  });

  it('sends its filter and prefix, and reports instances that stop matching', async () => {
    const creates: Create[] = [];
    const a = await member((_, send) => {
      send(snapshot(5, '1', '2'));
      const key = { namespace: 'default', service: 'web', id: '1' };
      send(delta(5, 6, { kind: v1.WatchEventKind.WATCH_EVENT_KIND_LEAVES, revision: 6, key, incarnation: 5 }));
      const unsaid = { kind: v1.WatchEventKind.WATCH_EVENT_KIND_DELETE, key: { ...key, id: '2' } };
      send({ ...delta(6, 9, unsaid), coalesced: true });
    }, creates);
    const watch = client(a.address).watch({
      servicePrefix: 'we',
      filter: {
        tags: ['canary'],
        metadata: [
          { key: 'a', equals: '1' },
          { key: 'b', in: ['2', '3'] },
          { key: 'c', exists: true },
        ],
        versionRange: '^1.2',
        zones: ['z'],
        regions: ['r'],
        statuses: ['up', 'draining'],
      },
    });
    const [, second, third] = await take(watch, 3);
    const { METADATA_OPERATOR_EQUALS, METADATA_OPERATOR_IN, METADATA_OPERATOR_EXISTS } = v1.MetadataOperator;
    expect(creates[0]).toMatchObject({ service: '', servicePrefix: 'we' });
    expect(creates[0]?.filter).toMatchObject({
      tags: ['canary'],
      metadata: [
        { key: 'a', operator: METADATA_OPERATOR_EQUALS, values: ['1'] },
        { key: 'b', operator: METADATA_OPERATOR_IN, values: ['2', '3'] },
        { key: 'c', operator: METADATA_OPERATOR_EXISTS, values: [] },
      ],
      versionRange: '^1.2',
      zones: ['z'],
      regions: ['r'],
      statuses: [2, 3],
    });
    expect(second).toMatchObject({ coalesced: false, events: [{ kind: 'leaves', key: { id: '1' }, incarnation: 5 }] });
    expect(third).toMatchObject({ coalesced: true, events: [{ kind: 'delete', cause: 'unspecified' }] });
    expect(held(watch)).toEqual([]);
  });

  it("validates filters locally, and reports a member's rejection to the affected watch", async () => {
    const a: FakeMember = await member((create, send) => {
      if (create.filter === undefined || create.filter === null) {
        if (create.service === 'good') send(snapshot(5, '1'));
      } else a.endStreams({ reason: 'INVALID_FIELD', field: 'create.filter.version_range' });
    });
    const c = client(a.address);
    expect(() => c.watch({ filter: { tags: Array.from({ length: 17 }, String) } })).toThrow(/filter.tags.length/);
    expect(() => c.watch({ filter: { zones: [''] } })).toThrow(/filter.zones/);
    expect(() => c.watch({ filter: { metadata: [{ key: '', exists: true }] } })).toThrow(/filter.metadata\[0\].key/);
    expect(() => c.watch({ filter: { metadata: [{ key: 'a', in: [] }] } })).toThrow(/in.length/);
    expect(() => c.watch({ filter: { versionRange: 'x'.repeat(257) } })).toThrow(/versionRange/);
    expect(() => c.watch({ service: 'web', servicePrefix: 'we' })).toThrow(/servicePrefix/);
    const quiet = c.watch({ service: 'quiet' });
    const bad = c.watch({ filter: { versionRange: 'no range' } });
    await expect(bad.next()).rejects.toMatchObject({ field: 'create.filter.version_range' });
    await until(() => a.streams === 2, 'the other watch goes on');
    quiet.close();
  });
});
