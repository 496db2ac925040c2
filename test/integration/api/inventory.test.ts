import { expect, it, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { encodeBatch, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { inventoryLimits } from '../../../src/registry/api/inventory/limits.ts';
import { parseListHosts, parseSearchInstances } from '../../../src/registry/api/inventory/parse-inventory.ts';
import { parseDrain } from '../../../src/registry/api/traffic/parse-traffic.ts';
import { caller, TrafficDouble } from '../../kit/doubles/traffic-double.ts';

const { v1 } = rollcall;

function open(level = 9) {
  const double = new TrafficDouble({ level });
  const { api, replica } = double;
  vi.spyOn(replica.clock, 'nextTurn').mockImplementation((run) => new SystemClock().nextTurn(run));
  const hosts = (limit = 0) =>
    api.inventory.listHosts(parseListHosts(v1.ListHostsRequest.encode({ limit }).finish()), caller);
  const search = async (request: rollcall.v1.SearchInstancesRequest.$Properties) =>
    api.inventory.searchInstances(parseSearchInstances(v1.SearchInstancesRequest.encode(request).finish()), caller);
  const drain = async (host: string) =>
    api.drain(parseDrain(v1.DrainRequest.encode({ service: 'web', selector: { host }, force: true }).finish()), caller);
  return { double, drain, hosts, search };
}

const on = (host: string) => ({ metadata: { 'rollcall-host': host } });

it('counts instances by host and zone, the failing host first', async () => {
  const { double, hosts } = open();
  double.register('a');
  double.register('b', { service: 'db', ...on('not a name') });
  double.register('c', { locality: { zone: 'z' }, ...on('node') });
  double.judge('c', 2);
  expect(await hosts()).toMatchObject({
    hosts: [
      { host: 'node', zone: 'z', services: 1, registered: 1, callable: 0, failing: 1 },
      { host: '10.0.0.1', services: 2, registered: 2, callable: 2, failing: 0 },
    ],
    zones: [{ zone: '' }, { zone: 'z', hosts: 1, failing: 1 }],
  });
  expect(await hosts(1)).toMatchObject({ hosts: [{ host: 'node' }], total: 2 });
});

it('drains a host, including instances that register there later', async () => {
  const { double, drain, hosts } = open();
  const host = 'n'.repeat(253);
  double.register('a', on(host));
  double.register('b');
  expect(await drain(host)).toMatchObject({ instances: 1 });
  double.register('restarted', on(host));
  double.judge('a', 1);
  expect((await hosts()).hosts).toMatchObject([{ host, drained: 2, failing: 0 }, { callable: 1 }]);
  expect(await drain('/'.repeat(253))).toMatchObject({ instances: 0 });
  await expect(drain(`${host}n`)).rejects.toThrow('selector.host');
  await expect(open(8).drain('node')).rejects.toThrow('needs feature level 9');
});

it('searches addresses, tags and metadata, but not checks', async () => {
  const { double, search } = open();
  const check = { kind: 2, headers: [{ name: 'Authorization', value: 'hunter2' }] };
  double.register('a', { tags: ['Blue'], metadata: { team: 'pay' }, check });
  double.register('b');
  for (const text of ['10.0.0.1:80', 'bLUE', 'team=p']) {
    expect((await search({ text })).services).toMatchObject([{ service: 'web', instances: 1, otherCallable: 1 }]);
  }
  for (const request of [{ text: 'hunter2' }, { host: '10.0.0' }]) expect((await search(request)).services).toEqual([]);
  for (const text of ['', 'x'.repeat(257)]) await expect(search({ text })).rejects.toThrow('text');
});

it('rejects scans beyond the limit, and accepts them again afterwards', async () => {
  const { double, hosts } = open();
  const stats = () => double.api.getCallStats({ namespace: 'default', service: '', windowMs: 60_000 }, caller);
  for (const scan of [hosts, stats]) {
    const results = await Promise.allSettled(Array.from({ length: inventoryLimits.scansMax + 1 }, () => scan()));
    expect(results[0]?.status).toBe('fulfilled');
    expect(results.at(-1)).toMatchObject({ reason: { reason: 'OVERLOADED' } });
    await expect(scan()).resolves.toHaveProperty('header');
  }
});

it('limits the lists in its responses', async () => {
  const { hostsMax, instancesMax, servicesMax, zonesMax } = inventoryLimits;
  const { double, hosts, search } = open();
  // The mock copies its state at every revision, which is too slow for this many instances.
  const { state } = double.replica;
  for (let i = 0; i <= hostsMax; i++) {
    const name = { namespace: 'default', service: `s${i}`, id: 'a' };
    const spec = v1.InstanceSpec.encode({ ...name, locality: { zone: `${i}` }, ...on(`h${i}`) }).finish();
    const body = {
      kind: 'register',
      name,
      spec,
      lifetime: { kind: 'persistent' },
      ifAbsent: false,
      ifIncarnation: 0,
    } as const;
    const commands = [encodeCommand({ ...caller, reason: '', requestId: '', body })];
    state.apply({ index: state.position.index + 1, term: 1, data: encodeBatch({ wallMs: 1, elapsedMs: 1, commands }) });
  }
  const [listed, found] = await Promise.all([hosts(), search({ text: 'a' })]);
  expect([listed.hosts.length, listed.zones.length, listed.total]).toEqual([hostsMax, zonesMax, hostsMax + 1]);
  expect([found.instances.length, found.services.length, found.truncated]).toEqual([instancesMax, servicesMax, true]);
});
