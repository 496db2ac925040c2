import type { IncomingMessage } from 'node:http';
import { expect, it } from 'vitest';
import { SharedQuota } from '../../../src/domain/limits/shared-quota.ts';
import { TimeSlices } from '../../../src/base/time-slices.ts';
import { prometheusTargetsRoute } from '../../../src/frontends/http/prometheus-targets.ts';
import { ViewBench } from '../../kit/doubles/view-bench.ts';
import { textOf } from '../../kit/doubles/consul-cluster.ts';
import type { Page } from '../../../src/daemon/http/routes.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

function get({ cache: views }: ViewBench, query: string, bytesMax = Infinity): Page | Promise<Page> {
  return prometheusTargetsRoute({
    call: async () => new Uint8Array(),
    callerOf: async () => ({ actor: 'a', origin: '' }),
    hold: async () => new SharedQuota(bytesMax).acquire('a', () => undefined, 0),
    slices: new TimeSlices(new ManualClock()),
    views,
  }).respond({ url: `/?${query}` } as IncomingMessage);
}

it('more than 100,000 targets cause an error, so that Prometheus keeps its current list', async () => {
  const bench = new ViewBench();
  for (let id = 0; id < 1_000; id++) bench.put(`default/web/${id}`, 80);
  bench.put('default/db/a', 80);
  const all = 'service=web&'.repeat(100);
  expect(await get(bench, all)).toMatchObject({ status: 200 });
  await expect(get(bench, 'service=web', 1_000)).rejects.toThrow('too many unread responses');
  await expect(get(bench, `${all}service=db`)).rejects.toMatchObject({ reason: 'OVERLOADED' });
});

it('follows changes for each namespace, endpoint and service', async () => {
  const bench = new ViewBench();
  const ports = async (query: string): Promise<string> => {
    const groups = JSON.parse(await textOf(await get(bench, query))) as { targets: [string] }[];
    return groups.map(({ targets }) => targets[0].split(':')[1]).join();
  };
  const all = () => Promise.all(['', 'service=web', 'namespace=shop', 'endpoint=metrics'].map(ports));
  ['default/db/a', 'default/web/a', 'default/web/b', 'shop/web/a'].forEach((name, at) => bench.put(name, at + 1));
  expect(await all()).toEqual(['1,2,3', '2,3', '4', '']);
  bench.put('default/web/a', 5);
  bench.remove('shop/web/a');
  expect(await all()).toEqual(['1,5,3', '5,3', '', '']);
});
