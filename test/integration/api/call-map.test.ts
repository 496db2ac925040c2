import { describe, expect, it } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import type { CallDigest } from '../../../src/registry/call-stats/tallies.ts';
import { encode } from '../../../src/registry/api/methods/encode.ts';
import { parseReportCalls } from '../../../src/registry/api/map/parse-map.ts';
import { writeGetMapResponse } from '../../../src/gen/responses.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { caller, TrafficDouble } from '../../kit/doubles/traffic-double.ts';

const { v1 } = rollcall;

function digest(service: string, figures: Partial<CallDigest> = {}): CallDigest {
  const none = { calls: 0, errors: 0, clientErrors: 0, totalUs: 0, slowestUs: 0 };
  return { target: `default/${service}`, version: '', ...none, ...figures };
}

function open(level = 8) {
  const double = new TrafficDouble({ level });
  const { api, replica } = double;
  const report = (port: number, name: string, digests: readonly CallDigest[], intervalMs = 5_000) =>
    api.reportCalls({ name: name && `default/${name}`, intervalMs, digests }, { ...caller, origin: `host:${port}` });
  const map = (service = '') => {
    replica.clock.advance(1_000);
    return api.getMap({ namespace: 'default', service }, caller);
  };
  return { double, map, report, clock: replica.clock };
}

const many = (count: number, from = 0): CallDigest[] =>
  Array.from({ length: count }, (_, i) => digest(`s${from + i}`, { calls: 1 }));

describe('the service map', () => {
  it('adds up the last report of each program', async () => {
    const { map, report } = open();
    await report(1, 'shop', [digest('pay', { calls: 999 })]);
    await report(1, 'shop', [digest('pay', { calls: 10, errors: 5, totalUs: 10_000, slowestUs: 3_000 })]);
    await report(2, 'shop', [digest('pay', { calls: 60, totalUs: 300_000, slowestUs: 9_000 })], 10_000);
    await report(3, '', [digest('cart')]);
    const sums = { programs: 2, callsPerMinute: 480, errorsPerMinute: 60, meanUs: 4_000, slowestUs: 9_000 };
    expect((await map()).arrows).toMatchObject([
      { caller: 'default/shop', identity: '', target: 'default/pay', ...sums },
      { caller: '', identity: 'cert:op', target: 'default/cart', programs: 1, reporting: 1, callsPerMinute: 0 },
    ]);
    for (const name of ['shop', 'pay']) expect((await map(name)).arrows).toMatchObject([{ target: 'default/pay' }]);
  });

  it.each([8, 9, 10])(
    'has figures for each version from level 9, and counts a program once: level %i',
    async (level) => {
      const { map, report } = open(level);
      const canary = digest('pay', { version: 'v2', calls: 1, errors: 1, totalUs: 700 });
      await report(1, 'shop', [digest('pay', { version: 'v1', calls: 7 }), canary]);
      await report(2, 'shop', [digest('pay', { calls: 1 }), canary]);
      const versions = [
        { version: 'v2', callsPerMinute: 24, errorsPerMinute: 24, meanUs: 700 },
        { version: 'v1', callsPerMinute: 84, errorsPerMinute: 0 },
      ];
      expect((await map()).arrows).toMatchObject([
        { programs: 2, reporting: 2, callsPerMinute: 120, versions: level >= 9 ? versions : [] },
      ]);
    },
  );

  it.each([9, 10])('lists 16 versions of an edge, and fits into one response: level %i', async (level) => {
    const { map, report } = open(level);
    const digests = Array.from({ length: 17 }, (_, i) => digest('pay', { version: `${i}`.padEnd(128, '.'), calls: 1 }));
    for (let port = 0; port < 2_000; port++) await report(port, `c${port}`, digests);
    const response = await map();
    expect(response.arrows[0]).toMatchObject({ callsPerMinute: 17 * 12, versions: { length: 16 } });
    expect(response.truncated).toBe(true);
    expect(encode(writeGetMapResponse, response).length).toBeLessThanOrEqual(apiLimits.pageBytesMax);
  });

  it('forgets a program that stops reporting', async () => {
    const { clock, map, report } = open();
    expect(await report(1, 'shop', [digest('pay')])).toBe(apiLimits.mapReportMsMin);
    clock.advance(apiLimits.mapReportMsMin);
    expect((await map()).arrows).toHaveLength(1);
    clock.advance(5_000);
    expect((await map()).arrows).toEqual([]);
  });

  it('lengthens the report interval when there are many programs', async () => {
    const { report } = open();
    const programs = 10 * apiLimits.mapReportsPerSecond;
    for (let port = 0; port < programs; port++) await report(port, 'shop', [digest('pay')]);
    expect(await report(programs, 'shop', [digest('pay')])).toBe(10_000);
  });

  it('limits the number of digests, and prefers edges with errors', async () => {
    const { clock, map, report } = open();
    const { mapArrowsMax, mapDigestsMax, mapDigestsPerReportMax: each } = apiLimits;
    await report(0, 'zoo', [digest('sick', { calls: 1, errors: 1 }), ...many(each - 1)]);
    for (let port = 1; port < mapDigestsMax / each; port++) await report(port, `c${port % 11}`, many(each));
    await expect(report(-1, 'shop', many(1))).rejects.toMatchObject({ reason: 'OVERLOADED' });
    const { arrows, truncated } = await map();
    expect([arrows.length, truncated]).toEqual([mapArrowsMax, true]);
    expect(arrows.map(({ target }) => target)).toContain('default/sick');
    clock.advance(10_000);
    await report(-1, 'shop', many(1));
  });

  it('can be encoded even if clients report extreme numbers', async () => {
    const { map, report } = open();
    const largest = { calls: 2 ** 32 - 1, errors: 2 ** 32 - 1, totalUs: 2 ** 53 - 1, slowestUs: 2 ** 53 - 1 };
    const digests = [digest('pay', largest), digest('cart', { ...largest, calls: 1, errors: 0 })];
    for (let port = 0; port < 100; port++) await report(port, 'shop', digests, 1);
    const { arrows } = v1.GetMapResponse.decode(encode(writeGetMapResponse, await map()));
    expect(arrows).toMatchObject([{ meanUs: 2 ** 53 - 1 }, { callsPerMinute: 2 ** 53 - 1 }]);
  });

  it('limits the number of tracked lease-renewing connections', async () => {
    const { double, map } = open();
    const lifetime = { kind: 'ttl', ttlMs: 60_000 } as const;
    double.register('web-1', {}, lifetime);
    double.callers.addFollowers(() => [{ identity: 'anonymous', origin: 'host:0', target: 'default/pay' }]);
    const renew = (port: number) => double.callers.renewed({ actor: 'anonymous', origin: `host:${port}` }, 1);
    for (let port = 0; port < apiLimits.mapRenewersMax; port++) renew(port);
    expect((await map()).arrows).toMatchObject([{ caller: 'default/web', reporting: 0 }]);
    renew(-1);
    expect((await map()).arrows).toMatchObject([{ caller: '' }]);
    renew(0);
    double.replica.clock.advance(lifetime.ttlMs);
    expect((await map()).arrows).toMatchObject([{ caller: '' }]);
  });

  it('does not name a sync after the service that it imports', async () => {
    const { double, map } = open();
    double.register('web-1', { metadata: { 'rollcall-sync': 'consul' } }, { kind: 'ttl', ttlMs: 60_000 });
    double.callers.addFollowers(() => [{ identity: 'anonymous', origin: 'host:0', target: 'default/pay' }]);
    double.callers.renewed({ actor: 'anonymous', origin: 'host:0' }, 1);
    expect((await map()).arrows).toMatchObject([{ caller: '' }]);
  });

  it('needs feature level 8', async () => {
    await expect(open(7).map()).rejects.toThrow('needs feature level 8');
  });
});

it.each<[rollcall.v1.ReportCallsRequest.$Properties, string]>([
  [{ intervalMs: 0 }, 'interval_ms'],
  [{ service: 'No Name' }, 'service'],
  [{ digests: [{ service: 'a', version: 'v'.repeat(129) }] }, 'digests[0].version'],
  [{ digests: [{}] }, 'digests[0].service'],
  [{ digests: [{ service: 'a' }, { service: 'a', namespace: 'default' }] }, 'digests[1].service'],
  [{ digests: [{ service: 'a', calls: 1, errors: 2 }] }, 'digests[0].errors'],
])('a report with %j is rejected for %s', (request, field) => {
  const bytes = v1.ReportCallsRequest.encode({ intervalMs: 1, ...request }).finish();
  expect(() => parseReportCalls(bytes)).toThrow(expect.objectContaining({ message: expect.stringContaining(field) }));
});
