import { describe, expect, it } from 'vitest';
import { parseExplain, parseResolve } from '../../../src/registry/api/traffic/parse-traffic.ts';
import type { ExplainResult, ResolveResult } from '../../../src/registry/api/traffic/traffic-types.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { caller, TrafficDouble } from '../../kit/doubles/traffic-double.ts';

const { v1 } = rollcall;
const statusDown = v1.InstanceStatus.INSTANCE_STATUS_DOWN;
const timeout = v1.CheckFailure.CHECK_FAILURE_TIMEOUT;

function resolve(double: TrafficDouble, wish: rollcall.v1.ResolveRequest.$Properties = {}): Promise<ResolveResult> {
  return double.api.resolve(parseResolve(v1.ResolveRequest.encode({ service: 'web', ...wish }).finish()), caller);
}

async function resolvedIds(
  double: TrafficDouble,
  wish: rollcall.v1.ResolveRequest.$Properties = {},
): Promise<string[]> {
  return (await resolve(double, wish)).endpoints.map(({ id }) => id);
}

function explain(double: TrafficDouble, wish: rollcall.v1.ExplainRequest.$Properties = {}): Promise<ExplainResult> {
  return double.api.explain(parseExplain(v1.ExplainRequest.encode({ service: 'web', ...wish }).finish()), caller);
}

describe('Resolve', () => {
  it('returns callable instances, each with the endpoint that was asked for', async () => {
    const double = new TrafficDouble();
    const admin = { name: 'admin', protocol: 'grpc', address: '::1', port: 81 };
    const main = { name: 'main', protocol: 'http', address: 'web.example', port: 80 };
    double.register('a', { endpoints: [main, admin], version: '1.2', weight: 0, locality: { zone: 'z1' } });
    double.register('b', { status: statusDown });
    const plain = { id: 'a', weight: 0, zone: 'z1', version: '1.2' };
    expect(await resolve(double)).toMatchObject({
      header: { revision: 2, consistency: 'linearizable' },
      endpoints: [{ ...plain, ...main }],
      degraded: false,
      known: true,
      registered: 2,
      callable: 1,
    });
    for (const wish of [{ endpoint: 'admin' }, { protocol: 'grpc' }]) {
      expect(await resolve(double, wish)).toMatchObject({ endpoints: [{ ...plain, ...admin }], registered: 1 });
    }
    expect(await resolve(double, { endpoint: 'main', protocol: 'grpc' })).toMatchObject({ endpoints: [], known: true });
  });

  it('leaves out instances that have registered no port, as if they were not there', async () => {
    const double = new TrafficDouble();
    const portless = { name: 'main', protocol: 'tcp', address: '10.0.0.1', port: 0 };
    double.register('a', { endpoints: [portless] });
    expect(await resolve(double)).toMatchObject({ endpoints: [], known: true, registered: 0, callable: 0 });
    double.register('b', { endpoints: [portless, { ...portless, name: 'admin', port: 81 }] });
    double.register('c');
    double.judge('c', timeout);
    expect((await resolve(double)).endpoints).toMatchObject([{ id: 'b', name: 'admin', port: 81 }]);
  });

  it('falls back to instances with failing checks if none is callable', async () => {
    const double = new TrafficDouble();
    for (const id of ['a', 'b']) double.register(id);
    double.register('down', { status: statusDown });
    double.judge('a', timeout);
    expect(await resolve(double)).toMatchObject({ endpoints: [{ id: 'b' }], degraded: false, callable: 1 });
    double.judge('b', timeout);
    double.judge('down', timeout);
    const degraded = await resolve(double, { caller: 'me' });
    expect(degraded).toMatchObject({ degraded: true, callable: 0, registered: 3 });
    expect(degraded.endpoints.map(({ id }) => id).toSorted()).toEqual(['a', 'b']);
    double.judge('a', 0);
    expect(await resolve(double)).toMatchObject({ endpoints: [{ id: 'a' }], degraded: false });
  });

  it('prefers the zone of the caller, and gives a named caller the same subset each time', async () => {
    const double = new TrafficDouble();
    for (let i = 0; i < 20; i++) double.register(`i${i}`, { locality: { zone: `z${i % 2}` } });
    const mine = await resolvedIds(double, { caller: 'me', zone: 'z1', limit: 5 });
    expect(mine.every((id) => Number(id.slice(1)) % 2 === 1)).toBe(true);
    expect(await resolvedIds(double, { caller: 'me', zone: 'z1', limit: 5 })).toEqual(mine);
    const orders = new Set<string>();
    for (let i = 0; i < 5; i++) orders.add((await resolvedIds(double)).join(' '));
    expect(orders.size).toBe(5);
  });

  it('handles an empty service and an unknown one', async () => {
    const double = new TrafficDouble();
    double.register('a');
    double.replica.driver.deregister('web', 'a');
    const nothing = { endpoints: [], degraded: false, registered: 0, callable: 0 };
    expect(await resolve(double)).toMatchObject({ ...nothing, known: true });
    expect(await resolve(double, { service: 'webb' })).toMatchObject({ ...nothing, known: false });
  });

  it('works below feature level 6, and skips the barrier for stale reads', async () => {
    const double = new TrafficDouble({ level: 4 });
    double.register('a');
    expect(await resolvedIds(double)).toEqual(['a']);
    const { barriers } = double.replica;
    expect(await resolve(double, { consistency: 1 })).toMatchObject({ header: { consistency: 'stale', ageMs: 12 } });
    expect(double.replica.barriers).toBe(barriers);
    await expect(resolve(double, { consistency: 1, minRevision: 9 })).rejects.toMatchObject({
      reason: 'MEMBER_BEHIND',
    });
  });
});

describe('Explain', () => {
  it('reports whether each instance is callable, with check results and drains', async () => {
    const double = new TrafficDouble();
    for (const id of ['a', 'b', 'c']) double.register(id);
    double.judge('b', timeout);
    double.checks.push({ id: 'b', ageMs: 40, failure: timeout, refused: '' });
    double.checks.push({ id: 'c', ageMs: 7, failure: 0, refused: 'loopback address' });
    const { instances, ...rest } = await explain(double);
    expect(rest).toMatchObject({ known: true, more: false, degraded: false, drains: [] });
    expect(instances.map(({ callable, checks }) => ({ callable, checks }))).toEqual([
      { callable: true, checks: [] },
      { callable: false, checks: [{ member: 'a', id: 'b', ageMs: 40, failure: timeout, refused: '' }] },
      { callable: true, checks: [{ member: 'a', id: 'c', ageMs: 7, failure: 0, refused: 'loopback address' }] },
    ]);
    expect(v1.InstanceView.decode(instances[1]?.view ?? new Uint8Array())).toMatchObject({
      spec: { id: 'b' },
      condition: { failure: timeout },
    });
  });

  it('supports pagination and selecting a single instance', async () => {
    const double = new TrafficDouble();
    for (const id of ['a', 'b', 'c']) double.register(id);
    const idsOf = ({ instances }: ExplainResult) => instances.map(({ view }) => v1.InstanceView.decode(view).spec?.id);
    const first = await explain(double, { pageSize: 2 });
    expect([idsOf(first), first.more]).toEqual([['a', 'b'], true]);
    const second = await explain(double, { pageSize: 2, afterId: 'b' });
    expect([idsOf(second), second.more]).toEqual([['c'], false]);
    expect(idsOf(await explain(double, { id: 'b' }))).toEqual(['b']);
    expect(await explain(double, { id: 'gone' })).toMatchObject({ instances: [], known: true });
    expect(await explain(double, { service: 'gone' })).toMatchObject({ instances: [], known: false });
  });

  it('includes the lease age from the leader', async () => {
    const double = new TrafficDouble();
    double.replica.clock.advance(1_500);
    const lifetime = { kind: 'ttl', ttlMs: 9_000 } as const;
    const name = { namespace: 'default', service: 'web', id: 'a' };
    const spec = v1.InstanceSpec.encode({ ...name, endpoints: [{ name: 'main' }] }).finish();
    double.replica.driver.apply({ kind: 'register', name, spec, lifetime, ifAbsent: false, ifIncarnation: 0 });
    const { instances } = await explain(double);
    expect(instances).toMatchObject([{ lease: { ttlMs: 9_000, ageMs: 1_500 } }]);
  });
});

describe('ReportHealth', () => {
  it('forwards the report and returns the TTL', async () => {
    const double = new TrafficDouble();
    const report = { name: { namespace: 'default', service: 'web', id: 'a' }, failing: true, incarnation: 7 };
    expect(await double.api.reportHealth(report, caller)).toBe(30_000);
    expect(double.reports).toEqual([report]);
  });

  it('needs feature level 6', async () => {
    const report = { name: { namespace: 'default', service: 'web', id: 'a' }, failing: false, incarnation: 0 };
    const refused = new TrafficDouble({ level: 5 }).api.reportHealth(report, caller);
    await expect(refused).rejects.toThrow('key: needs feature level 6, but the cluster is at 5; upgrade all members');
  });
});
