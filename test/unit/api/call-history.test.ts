import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';
import type { PeerQueryHandler } from '../../../src/core/replica/query-topics.ts';
import type { Replica } from '../../../src/core/replica/types.ts';
import { writeGetCallStatsResponse } from '../../../src/gen/responses.ts';
import { encode } from '../../../src/registry/api/methods/encode.ts';
import { CallHistory, callHistoryLimits } from '../../../src/registry/call-stats/call-history.ts';
import { CallStats } from '../../../src/registry/call-stats/call-stats.ts';
import type { CallDigest } from '../../../src/registry/call-stats/tallies.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

const { seriesMax, stepMs, versionsMax, windowMsMax } = callHistoryLimits;
const all = (): boolean => true;

/** Members `a` and `b`, whose peer requests are direct calls. Reads go to `a`. */
function twoMembers() {
  const clock = new ManualClock();
  clock.advance(stepMs - (clock.wallMs() % stepMs));
  const handlers = new Map<string, PeerQueryHandler>();
  const member = (memberId: string) => {
    const history = new CallHistory(clock, new Quotas());
    const replica = {
      memberId,
      status: () => ({ peers: [{ memberId: 'b' }] }),
      onQuery: (_topic: string, handler: PeerQueryHandler) => handlers.set(memberId, handler),
      request: async (to: string, _topic: string, bytes: Uint8Array) => handlers.get(to)?.(memberId, bytes),
    };
    const report = (digest: Partial<CallDigest>, intervalMs = 5_000, caller = 'default/shop'): void => {
      const whole = { target: 'default/pay', version: 'v1', calls: 1, errors: 0, totalUs: 0, slowestUs: 0, ...digest };
      history.add({ caller, identity: '' }, [{ clientErrors: 0, ...whole }], intervalMs, caller);
    };
    return { report, stats: new CallStats(replica as unknown as Replica, history) };
  };
  const [a, b] = [member('a'), member('b')];
  return {
    a,
    b,
    clock,
    handlers,
    read: (windowMs = windowMsMax as number) => a.stats.versions('default/pay', windowMs, all),
  };
}

it('counts each call once if a caller moves to another member', async () => {
  const { a, b, clock, read } = twoMembers();
  for (let i = 0; i < 24; i++) {
    clock.advance(5_000);
    const { report } = i < 11 ? a : b;
    report({ calls: 45, totalUs: 45_000 });
    report({ version: 'v2', calls: 5, errors: 4, slowestUs: i });
  }
  const { versions } = await read();
  expect(versions).toMatchObject([
    { version: 'v2', total: { calls: 120, errors: 96, slowestUs: 23 } },
    { version: 'v1', total: { calls: 1_080, errors: 0, totalUs: 1_080_000 } },
  ]);
  expect(versions[1]?.steps.slice(-13).map(({ calls }) => calls)).toEqual([0, ...Array<number>(12).fill(90)]);
  const { arrows } = await a.stats.edges('default/shop', windowMsMax, all);
  expect(must(arrows[1], 'v1').callsPerMinute / 540).toBeCloseTo(1, 1);
});

it('spreads a long interval over its steps, and loses no call', async () => {
  const { a, read } = twoMembers();
  a.report({ calls: 100, errors: 7 }, 25_000);
  const [version] = (await read(40_000)).versions;
  expect(version?.steps.map(({ calls }) => calls)).toEqual([0, 20, 40, 40]);
  expect(version).toMatchObject({ spanMs: 25_000, total: { errors: 7 } });
});

it('forgets calls after 15 minutes, also in a series that continues', async () => {
  const { a, clock, read } = twoMembers();
  a.report({ calls: 9, errors: 9 });
  clock.advance(windowMsMax - stepMs);
  a.report({});
  expect((await read()).versions).toMatchObject([{ total: { calls: 10, errors: 9 } }]);
  expect((await read(60_000)).versions).toMatchObject([{ total: { calls: 1, errors: 0 } }]);
  clock.advance(stepMs);
  a.report({});
  expect((await read()).versions).toMatchObject([{ total: { calls: 2, errors: 0 } }]);
  clock.advance(windowMsMax);
  expect((await read()).versions).toEqual([]);
});

it('drops series of the largest reporter at the limit, and says so', async () => {
  const { a, clock, read } = twoMembers();
  for (let i = 0; i < seriesMax; i++) a.report({ target: `default/s${i}` }, 5_000, 'default/noisy');
  expect(await read()).toMatchObject({ truncated: false });
  a.report({});
  expect(await read()).toMatchObject({ truncated: true, versions: [{ total: { calls: 1 } }] });
  expect((await a.stats.versions('', 30_000, all)).versions).toHaveLength(seriesMax);
  clock.advance(windowMsMax);
  a.report({}, 5_000, 'default/noisy');
  expect(await read()).toMatchObject({ truncated: false, versions: { length: 1 } });
});

it('encodes the largest numbers that clients can report, for a limited number of versions', async () => {
  const { a, b, read } = twoMembers();
  const max = Number.MAX_SAFE_INTEGER;
  const largest = { calls: 2 ** 32 - 1, errors: 2 ** 32 - 1, totalUs: max, slowestUs: max };
  for (const { report } of [a, b]) {
    for (let i = 0; i <= versionsMax; i++) for (const ms of [1, 1, max]) report({ version: `${i}`, ...largest }, ms);
  }
  const stats = await read();
  expect(stats).toMatchObject({ truncated: true, silentMembers: [], versions: { length: versionsMax } });
  expect(encode(writeGetCallStatsResponse, { header: undefined, recent: undefined, ...stats }).length).toBeLessThan(
    65_536,
  );
});

it('hides services that the caller may not read, and names silent members', async () => {
  const { a, handlers } = twoMembers();
  for (const target of ['default/pay', 'default/secret']) a.report({ target });
  handlers.delete('b');
  const stats = await a.stats.versions('', windowMsMax, (target) => target === 'default/pay');
  expect(stats).toMatchObject({ versions: [{ service: 'pay', steps: [] }], silentMembers: ['b'] });
});
