import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, vi } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import type { ConfigBatch } from '../../../src/registry/api/config/config-types.ts';
import { must } from '../../../src/base/assert.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';

const { configWatchAgeMsMax, configWatchPartBytesMax } = apiLimits;
const second = 1_000;

async function next(double: ConfigDouble, watch: AsyncGenerator<ConfigBatch, void>): Promise<ConfigBatch> {
  const batch = watch.next();
  // A long snapshot goes on in the next turn.
  await nextTurn();
  double.replica.clock.advance(1);
  return must((await batch).value ?? undefined, 'a batch');
}

function shown({ entries, kind, more, toRevision }: ConfigBatch): string {
  const texts = entries.map(({ isDeleted, key, value }) => (isDeleted ? `-${key}` : `${key}=${value.length}`));
  return [kind, toRevision, ...texts, ...(more ? ['more'] : [])].join(' ');
}

describe('a watch of keys', () => {
  it('sends a snapshot and then changes, only for its prefix', async () => {
    const double = new ConfigDouble();
    await double.put('a/1', 'x');
    await double.put('b/1', 'x');
    const watch = double.watch({ prefix: 'a/' });
    expect(shown(await next(double, watch))).toBe('snapshot 2 a/1=1');
    await double.put('b/1', 'y');
    await double.put('a/2', 'xx', { reason: 'more' });
    await double.delete('a/1');
    const { entries, ...delta } = await next(double, watch);
    expect(delta).toMatchObject({ kind: 'delta', toRevision: 5 });
    expect(entries).toMatchObject([
      { key: 'a/2', version: 1, createRevision: 4, modifyRevision: 4, reason: 'more' },
      { key: 'a/1', version: 2, createRevision: 1, modifyRevision: 5, isDeleted: true, identity: 'cert:op' },
    ]);
  });

  it('sends progress every five seconds, even while other keys change', async () => {
    const double = new ConfigDouble();
    await double.put('b', '0');
    const watch = double.watch({ prefix: 'a' });
    await next(double, watch);
    const progress = watch.next();
    for (let i = 1; i <= 5; i += 1) {
      await double.put('b', `${i}`);
      await nextTurn();
      double.replica.clock.advance(second);
    }
    expect(shown(must((await progress).value ?? undefined, 'a batch'))).toBe('progress 6');
  });

  it('resumes from a revision, and resets if the revision is unknown', async () => {
    const double = new ConfigDouble();
    await double.put('a', '1');
    await double.put('a', '22');
    const resumed = (resumeRevision: number, clusterId = ''): Promise<ConfigBatch> =>
      next(double, double.watch({ resumeRevision, clusterId }));
    expect(shown(await resumed(1))).toBe('delta 2 a=2');
    expect(shown(await resumed(2))).toBe('progress 2');
    expect(shown(await resumed(3))).toBe('reset 2 a=2');
    expect(shown(await resumed(1, 'f'.repeat(32)))).toBe('reset 2 a=2');
    double.replica.replaced();
    expect(shown(await resumed(1))).toBe('reset 2 a=2');
  });

  it.each([0, 7])(
    'keeps a client at revision %i of another cluster, until it has a setting for it',
    async (resumeRevision) => {
      const double = new ConfigDouble();
      const clusterId = 'f'.repeat(32);
      await double.put('b/1', 'x');
      const watches = ['', 'a-1'].map((instance) =>
        double.watch({ prefix: 'a/', resumeRevision, clusterId, instance }),
      );
      const kept = { kind: 'progress', toRevision: resumeRevision, header: { clusterId } };
      for (const watch of watches) expect(await next(double, watch)).toMatchObject(kept);
      await double.put('a/.schema', '{}');
      double.replica.clock.advance(5 * second);
      for (const watch of watches) expect(await next(double, watch)).toMatchObject(kept);
      await double.put('a/1', 'x');
      for (const watch of watches) {
        const { entries, header, kind } = await next(double, watch);
        expect([kind, entries.at(-1)?.key]).toEqual([resumeRevision === 0 ? 'snapshot' : 'reset', 'a/1']);
        expect(header.clusterId).not.toBe(clusterId);
      }
    },
  );

  it('replays a plain value as secret if it has become one since', async () => {
    const double = new ConfigDouble();
    await double.put('a', 'first');
    for (const secret of [false, true, false]) await double.put('a', 'hunter2', { secret });
    const { entries } = await next(double, double.watch({ resumeRevision: 1 }));
    expect(entries.map(({ isSecret }) => isSecret)).toEqual([true, true, false]);
  });

  it('sends a large set in parts of configWatchPartBytesMax, as of one revision', async () => {
    const double = new ConfigDouble();
    const value = new Uint8Array(configWatchPartBytesMax);
    for (const key of ['a', 'b', 'c']) await double.put(key, value);
    const watch = double.watch();
    const size = value.length;
    expect(shown(await next(double, watch))).toBe(`snapshot 3 a=${size} more`);
    await double.put('a', 'x');
    await double.delete('c');
    expect(shown(await next(double, watch))).toBe(`snapshot 5 a=1 b=${size}`);
    await double.put('b', value.subarray(1));
    await double.put('c', value);
    await double.put('a', 'xx');
    expect(shown(await next(double, watch))).toBe(`delta 6 b=${size - 1}`);
    expect(shown(await next(double, watch))).toBe(`delta 7 c=${size}`);
    expect(shown(await next(double, watch))).toBe('delta 8 a=2');
  });

  it('misses nothing while other keys fill the history', async () => {
    const double = new ConfigDouble();
    const quiet = double.watch({ namespace: 'quiet' });
    await next(double, quiet);
    const batch = quiet.next();
    await nextTurn();
    for (let i = 0; i < 10_010; i += 1) await double.put('busy', `${i}`);
    expect(double.replica.state.table('config').floor).toBeGreaterThan(0);
    await double.put('a', '1', { namespace: 'quiet' });
    expect(shown(must((await batch).value ?? undefined, 'a batch'))).toBe('delta 10011 a=1');
    expect(shown(await next(double, double.watch({ namespace: 'quiet', resumeRevision: 1 })))).toBe('reset 10011 a=1');
  });

  it('ends after configWatchAgeMsMax without leader contact, or when its client leaves', async () => {
    const double = new ConfigDouble();
    await double.put('a', '1');
    double.replica.stateAgeMs = configWatchAgeMsMax + 1;
    await expect(double.watch({ resumeRevision: 1 }).next()).rejects.toMatchObject({ reason: 'NO_LEADER' });
    const waits = vi.spyOn(double.replica.feed, 'next');
    const cutOff = double.watch();
    await cutOff.next();
    const refused = cutOff.next().catch((error: unknown) => error);
    await nextTurn();
    double.replica.clock.advance(5 * second);
    expect(await refused).toMatchObject({ reason: 'NO_LEADER' });
    expect(waits.mock.calls.map(([, , , signal]) => signal.aborted)).toEqual([true]);
    const stop = new AbortController();
    const watch = double.watch({}, stop.signal);
    await watch.next();
    const last = watch.next();
    stop.abort();
    expect(await last).toEqual({ done: true, value: undefined });
    expect(double.replica.clock.pendingCount).toBe(0);
  });
});
