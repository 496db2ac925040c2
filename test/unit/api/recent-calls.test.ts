import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { detailedDigests } from '../../../src/client/tracing/call-digests.ts';
import { CallMeter } from '../../../src/client/tracing/call-meter.ts';
import type { PeerQueryHandler } from '../../../src/core/replica/query-topics.ts';
import type { Replica } from '../../../src/core/replica/types.ts';
import { bucketOf, latencyBuckets, latencyOf } from '../../../src/domain/latency.ts';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';
import { missingFiguresNotes } from '../../../src/format/map-text.ts';
import { writeRecentStats } from '../../../src/gen/responses.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { encode } from '../../../src/registry/api/methods/encode.ts';
import { CallWindow, callWindowLimits } from '../../../src/registry/call-stats/call-window.ts';
import { parseReportCalls } from '../../../src/registry/api/map/parse-map.ts';
import type { RecentStats } from '../../../src/client/types.ts';
import { RecentCalls, recentCallsMessages, recentStatsLimits } from '../../../src/registry/call-stats/recent-calls.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { cases } from '../../kit/project/effort.ts';
import { golden } from '../../kit/project/golden.ts';

type Report = rollcall.v1.ReportCallsRequest.$Properties;

interface Call {
  readonly id: string;
  readonly ms?: number;
  readonly fails?: boolean;
  readonly version?: string;
}

const { instancesMax, outliersMax, stepMs, steps, versionsMax } = callWindowLimits;
const perReport = apiLimits.mapInstancesPerReportMax;
const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const parsed = (report: Report) =>
  parseReportCalls(rollcall.v1.ReportCallsRequest.encode({ intervalMs: 5_000, ...report }).finish());

function metered(service: string, calls: readonly Call[]) {
  const meter = new CallMeter();
  for (const { fails = false, id, ms = 1, version = 'v1' } of calls) meter.add(ms, fails, version, id);
  return { name: { namespace: 'default', service }, versions: meter.take() };
}

/** Members `a` and `b`, whose peer requests are direct calls. Reads go to `a`. */
function twoMembers(featureLevel = 10) {
  const clock = new ManualClock();
  const handlers = new Map<string, PeerQueryHandler>();
  const member = (memberId: string) => {
    const quotas = new Quotas();
    const window = new CallWindow(clock, quotas);
    const replica = {
      memberId,
      state: { featureLevel },
      status: () => ({ peers: [{ memberId: 'b' }] }),
      onQuery: (_topic: string, handler: PeerQueryHandler) => handlers.set(memberId, handler),
      request: async (to: string, _topic: string, bytes: Uint8Array) => {
        const response = await handlers.get(to)?.(memberId, bytes);
        expect(response?.length ?? 0).toBeLessThanOrEqual(apiLimits.pageBytesMax);
        return response;
      },
    };
    const filtered: string[] = [];
    const uncached = () =>
      new RecentCalls(
        replica as unknown as Replica,
        window,
        { filtering: () => ({ filtered: new Set(filtered), unmatched: new Map() }) },
        clock,
      );
    const report = (sent: Report, user = 'shop'): void => window.add(parsed(sent).digests, user);
    return {
      report,
      filtered,
      call: (calls: readonly Call[], user?: string) => report(detailedDigests([metered('pay', calls)]), user),
      /** Versions, instances and outliers. */
      used: () => Array.from(quotas.all.values(), ({ used }) => used).slice(0, 3),
      recent: uncached(),
      uncached,
    };
  };
  const [a, b] = [member('a'), member('b')];
  const pay = async () => must(await a.recent.ofService('default/pay'), 'figures');
  return { a, b, clock, handlers, pay, all: async () => must(await a.uncached().ofAllServices(), 'calls') };
}

it('adds up calls exactly, however they are split over reports, steps and members', async () => {
  const call = fc.record({
    id: fc.constantFrom('x', 'y', 'eu/x'),
    version: fc.constantFrom('', 'v1', 'v 2'),
    ms: fc.nat(200_000),
    fails: fc.boolean(),
  });
  const tally = (calls: readonly Required<Call>[]) => ({
    calls: calls.length,
    errors: calls.filter(({ fails }) => fails).length,
    latency: latencyOf((bucket) => calls.filter(({ fails, ms }) => !fails && bucketOf(ms * 1_000) === bucket).length),
  });
  const reports = fc.array(fc.tuple(fc.boolean(), fc.array(call, { minLength: 1 })), { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(reports, async (sent) => {
      const { a, all, b, clock, pay } = twoMembers();
      for (const [isLocal, calls] of sent) {
        clock.advance(5_000);
        (isLocal ? a : b).call(calls);
      }
      const made = sent.flatMap(([, calls]) => calls);
      const service = must((await all()).services.get('default/pay'), 'service');
      expect(service).toMatchObject(tally(made));
      for (const of of service.versions) {
        const own = made.filter(({ version }) => version === of.version);
        expect(of).toMatchObject(tally(own));
        for (const each of of.instances) expect(each).toMatchObject(tally(own.filter(({ id }) => id === each.id)));
      }
      expect(missingFiguresNotes((await pay()) as RecentStats)).toEqual([]);
    }),
    { numRuns: cases(50) },
  );
});

it('counts the calls of older libraries, but not for percentiles, and says what is missing', async () => {
  const { a, handlers, pay } = twoMembers();
  a.call([...times(9, () => ({ id: 'x' })), { id: 'x', ms: 1_000 }]);
  a.report({ digests: [{ service: 'pay', version: 'v1', calls: 990, errors: 90, totalUs: 1e9 }] });
  handlers.delete('b');
  const stats = await pay();
  expect(stats.total).toMatchObject({ calls: 1_000, errors: 90, timedCalls: 10, medianUs: 1_037, p99Us: 1_062_371 });
  expect(missingFiguresNotes(stats as RecentStats).join('\n')).toMatch(
    /no response from b\n.* lack 990 .*\n.* lack 900 /,
  );
});

it('adds up client errors, and the successes at members whose callers have no filter', async () => {
  const { a, all, b } = twoMembers();
  b.filtered.push('default/pay');
  for (const { report } of [a, a, b]) report({ digests: [{ service: 'pay', calls: 9, errors: 2, clientErrors: 3 }] });
  expect((await all()).services.get('default/pay')?.versions).toMatchObject([{ clientErrors: 9, unfilteredCalls: 14 }]);
});

it('forgets calls after a minute, and frees their memory', async () => {
  const { a, all, clock, pay } = twoMembers();
  a.call([{ id: 'old', fails: true }]);
  clock.advance((steps - 1) * stepMs);
  a.call([{ id: 'new' }]);
  expect((await pay()).instances).toHaveLength(2);
  clock.advance(stepMs);
  expect(await pay()).toMatchObject({ total: { calls: 1, errors: 0 }, instances: [{ id: 'new' }] });
  clock.advance(1_000 * stepMs);
  expect([(await all()).services.size, a.used()]).toEqual([0, [0, 0, 0]]);
});

it('caches the merge of all services for a time that grows with their instances', async () => {
  const { a, clock } = twoMembers();
  a.call(times(100, (i) => ({ id: `i${i}` })));
  const first = await a.recent.ofAllServices();
  a.call([{ id: 'later' }]);
  clock.advance(199);
  expect(await a.recent.ofAllServices()).toBe(first);
  clock.advance(1);
  expect((await a.recent.ofAllServices())?.services.get('default/pay')?.calls).toBe(101);
});

const outliers = [
  { id: 'z-failing', fails: true },
  { id: 'z-slow', ms: 50 },
];

it('leaves unremarkable instances out of a large report, and keeps its totals', async () => {
  const { a, pay } = twoMembers();
  a.call([...times(perReport, (i) => ({ id: `i${i}` })), ...outliers]);
  const stats = await pay();
  expect(stats).toMatchObject({ total: { calls: perReport + 2, timedCalls: perReport + 1 }, unattributedCalls: 2 });
  expect(stats.instances.slice(-2)).toMatchObject([{ id: 'z-failing' }, { id: 'z-slow' }]);
});

it('fits the longest names and all buckets into a report, and keeps instances if the versions do not fit', () => {
  const services = (versions: number) =>
    times(perReport, (i) => {
      const calls = [0, 1e6].map((ms, v) => ({ id: 'i'.repeat(320), ms, version: `${v % versions}`.repeat(128) }));
      return { ...metered('', calls), name: { namespace: 'n'.repeat(128), service: `s${i}`.padEnd(128, 's') } };
    });
  for (const versions of [1, 2]) {
    const { digests } = parsed(detailedDigests(services(versions)));
    expect(digests.filter(({ latency }) => latency?.counts.length === latencyBuckets)).toHaveLength(perReport);
    expect(digests.flatMap(({ instances }) => instances)).toHaveLength(perReport);
  }
});

it('limits the instances of a member, with a reserve for those that fail or are slow', async () => {
  const { a, all, clock, pay } = twoMembers();
  const fill = (prefix: string, count: number, fails = false): void => {
    for (let at = 0; at < count; at += perReport)
      a.call(times(perReport, (i) => ({ id: `${prefix}${at + i}`, fails })));
  };
  fill('i', instancesMax);
  expect((await all()).truncated).toBe(false);
  a.call([{ id: 'ordinary' }, ...outliers]);
  expect([(await all()).truncated, a.used()]).toEqual([true, [1, instancesMax, 2]]);
  const stats = await pay();
  expect(stats).toMatchObject({
    total: { calls: instancesMax + 3 },
    instances: { length: recentStatsLimits.instancesMax },
  });
  expect(stats.instances.slice(-2)).toMatchObject([{ id: 'z-failing' }, { id: 'z-slow' }]);

  // An instance that has recovered leaves the reserve.
  a.call(times(100, () => ({ id: 'z-failing' })));
  clock.advance(stepMs);
  a.call([]);
  expect(a.used()).toEqual([1, instancesMax, 1]);

  fill('f', 2 * outliersMax, true);
  a.call([{ id: 'of-another-user' }], 'modest');
  expect(a.used()).toEqual([1, instancesMax, outliersMax]);
  const kept = (await all()).services.get('default/pay')?.versions[0]?.instances.map(({ id }) => id);
  expect([kept?.length, kept?.at(-1)]).toEqual([instancesMax + outliersMax, 'of-another-user']);
});

it('limits the versions of a member, and evicts those of the largest user with their instances', async () => {
  const { a, all, clock, pay } = twoMembers();
  a.call([{ id: 'x' }]);
  const add = (version: string, user?: string) => a.report({ digests: [{ service: 'pay', version, calls: 1 }] }, user);
  for (let i = 1; i < versionsMax; i++) add(`${i}`);
  expect((await all()).truncated).toBe(false);
  expect(await pay()).toMatchObject({ truncated: true, versions: { length: recentStatsLimits.versionsMax } });
  add('rejected');
  expect([(await all()).truncated, a.used()]).toEqual([true, [versionsMax, 1, 0]]);
  add('accepted', 'modest');
  expect(a.used()).toEqual([versionsMax, 0, 0]);
  clock.advance(steps * stepMs);
  expect((await all()).truncated).toBe(false);
});

it('truncates the largest figures to one peer message', async () => {
  const { all, b } = twoMembers();
  const latency = { counts: times(latencyBuckets, () => 20_000) };
  for (let at = 0; at < instancesMax; at += perReport) {
    const instances = times(perReport, (i) => ({ id: `${i}`.padEnd(320, '.'), calls: 2e6, latency }));
    b.report({ digests: [{ service: `s${at}`, calls: 2e9 }], instances });
  }
  const { services, ...rest } = await all();
  expect([services.size, rest]).toEqual([instancesMax / perReport, { truncated: true, silentMembers: [] }]);
});

it('stays consistent if clients report the largest numbers', async () => {
  const { a, b, pay } = twoMembers();
  const calls = 2 ** 32 - 1;
  for (const { report } of [a, b, a, b]) {
    for (const tally of [
      { calls, latency: { first: 79, counts: [calls] } },
      { calls, errors: calls },
    ]) {
      report({ digests: [{ service: 'pay', ...tally }], instances: [{ id: '__proto__', ...tally }] });
    }
  }
  const sum = { calls: 2 * calls, timedCalls: 2 * calls };
  expect(rollcall.v1.RecentStats.decode(encode(writeRecentStats, await pay()))).toMatchObject({
    total: sum,
    instances: [sum],
  });
});

it('has no figures while a member is too old', async () => {
  const { recent } = twoMembers(9).a;
  expect([await recent.ofAllServices(), await recent.ofService('default/pay')]).toEqual([undefined, undefined]);
});

const one = { id: 'x', calls: 1 };

it.each<[string, Report]>([
  ['digests[0].latency.counts', { digests: [{ service: 'a', calls: 1, errors: 1, latency: { counts: [1] } }] }],
  ['digests[0].client_errors', { digests: [{ service: 'a', calls: 2, errors: 1, clientErrors: 2 }] }],
  ['instances[0].digest', { instances: [{ ...one, digest: 1 }] }],
  ['instances[0].id', { instances: [{ calls: 1 }] }],
  ['instances[0].id', { instances: [{ calls: 1, id: 'x'.repeat(321) }] }],
  ['instances[0].calls', { instances: [{ id: 'x' }] }],
  ['instances[1].calls', { instances: [one, one] }],
  ['instances[0].client_errors', { instances: [{ ...one, clientErrors: 1 }] }],
  ['instances[0].errors', { instances: [{ ...one, errors: 1 }] }],
  ['instances[0].latency.first', { instances: [{ ...one, latency: { first: 2 ** 32 - 1 } }] }],
  ['instances[0].latency.first', { instances: [{ ...one, latency: { first: 79, counts: [0, 1] } }] }],
  ['instances[0].latency.counts', { instances: [{ ...one, latency: { counts: times(81, () => 0) } }] }],
])('rejects a report with a wrong %s', (field, report) => {
  expect(() => parsed({ digests: [{ service: 'a', calls: 1 }], ...report })).toThrow(field);
});

it('keeps the wire format of the peer query', () => {
  const { query, response } = recentCallsMessages;
  const tally = { calls: 9, errors: 1, latency: { first: 13, counts: [7, 0, 1] }, reasons: undefined };
  const version = {
    target: 'a/b',
    version: 'v1',
    clientErrors: 2,
    unfilteredCalls: 8,
    context: undefined,
    troubled: [],
    unmatchedFilter: '',
    ...tally,
  };
  const sent = {
    versions: [
      {
        instances: [{ id: 'x', callers: 0, clientErrors: 0, lastFailedPercent: 0, lastQuickest: 0, ...tally }],
        ...version,
      },
    ],
    truncated: true,
  };
  const samples = new Map([
    ['request', query.encode({ name: 'a/b', versionsMax: 2, instancesMax: 3 })],
    ['response', response.encode(sent)],
  ]);
  expect(response.responseIn(golden('recent-calls-v10.hex', samples).get('response'))).toEqual(sent);
});
