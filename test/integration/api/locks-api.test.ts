// Locks as programs use them: clients and a real member in this process.
import { expect, it } from 'vitest';
import type { ListedLock } from '../../../src/client/locks/lock-types.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { startProxy } from '../../kit/support/client/proxy.ts';

const cluster = await startCluster();
const [client, other] = [cluster.client(), cluster.client()];

async function listed(name: string): Promise<ListedLock | undefined> {
  const { locks } = await client.listLocks({ prefix: name });
  return locks.find((lock) => lock.name === name);
}

const queueOf = (name: string, length: number): Promise<true> =>
  until(async () => (await listed(name))?.waiting === length);

it('grants a lock in order, with increasing fencing tokens', async () => {
  const first = await client.lock('report', { reason: 'host-1' });
  expect(first.remainingMs).toBeGreaterThan(5_000);
  const second = other.lock('report', { reason: 'host-2' });
  await queueOf('report', 1);
  const third = client.lock('report', { reason: 'host-3' });
  await queueOf('report', 2);
  const shown = await listed('report');
  expect(shown).toMatchObject({ fence: first.fence, holder: { reason: 'host-1', identity: 'anonymous' } });
  expect(shown?.waiters.map(({ reason }) => reason)).toEqual(['host-2', 'host-3']);
  await first.unlock();
  const next = await second;
  expect(next.fence).toBeGreaterThan(first.fence);
  await next.unlock();
  const last = await third;
  expect(last.fence).toBeGreaterThan(next.fence);
  expect([first, next, last].map(({ lost }) => lost.aborted)).toEqual([false, false, false]);
  await last.unlock();
  expect(await listed('report')).toBeUndefined();
});

it('a failed or timed-out lock request names the holder and leaves nothing behind', async () => {
  const lock = await client.lock('taken', { reason: 'host-1' });
  for (const waitMs of [0, 50]) {
    await expect(other.lock('taken', { waitMs })).rejects.toMatchObject({
      reason: 'LOCKED',
      message: expect.stringContaining('taken is locked by anonymous, host-1, 127.0.0.1:') as string,
    });
  }
  const stop = new AbortController();
  const aborted = other.lock('taken', { signal: stop.signal });
  await queueOf('taken', 1);
  stop.abort();
  await expect(aborted).rejects.toMatchObject({ reason: 'CANCELLED' });
  await queueOf('taken', 0);
  await lock.unlock();
});

it('a lock passes on when its client closes or its lease ends', async () => {
  const gone = cluster.client();
  const lock = await gone.lock('left', { ttlMs: 1_000 });
  const waits = client.lock('left');
  await queueOf('left', 1);
  gone.close();
  expect(lock.lost.aborted).toBe(true);
  const next = await cluster.clock.advanceDuring(waits);
  expect(next.fence).toBeGreaterThan(lock.fence);

  const { holder } = (await listed('left')) ?? {};
  const isLost = new Promise((resolve) => next.lost.addEventListener('abort', resolve));
  await other.revokeLease({ leaseId: holder?.leaseId ?? 0 });
  await cluster.clock.advanceDuring(isLost);
  expect(next.remainingMs).toBe(0);
});

it('a client that cannot renew considers its lock lost before the lease can expire', async () => {
  const proxy = await startProxy(cluster.member().client);
  const lock = await cluster.client({ servers: proxy.address }).lock('cut', { ttlMs: 3_000 });
  const isLost = new Promise<number>((resolve) => {
    lock.lost.addEventListener('abort', () => resolve(lock.remainingMs));
  });
  proxy.disconnect();
  expect(await cluster.clock.advanceDuring(isLost)).toBeGreaterThan(0);
  proxy.reconnect();
  const next = await cluster.clock.advanceDuring(other.lock('cut'));
  expect(next.fence).toBeGreaterThan(lock.fence);
  await next.unlock();
});

it('invalid names and times are rejected with a field error', async () => {
  await expect(client.lock('')).rejects.toMatchObject({ reason: 'INVALID_FIELD', field: 'name' });
  await expect(client.lock('a b')).rejects.toMatchObject({ reason: 'INVALID_FIELD', field: 'name' });
  await expect(client.lock('a', { ttlMs: 5 })).rejects.toMatchObject({ field: 'ttlMs' });
  await expect(client.lock('a', { waitMs: -1 })).rejects.toMatchObject({ field: 'waitMs' });
});

it('many locks, views and watches on one client cause no listener leak warning', async () => {
  const warnings: Error[] = [];
  const onWarning = (warning: Error): void => void warnings.push(warning);
  process.on('warning', onWarning);
  const { signal } = new AbortController();
  const many = Array.from({ length: 12 }, (_, i) => `many-${i}`);
  cleanUp(() => process.off('warning', onWarning));
  for (const name of many) await (await client.lock(name)).unlock();
  const open = many.map(async (prefix) => client.config.view({ prefix, signal, parse: () => prefix }));
  const watches = many.map((service) => client.watch({ service, signal }));
  for (const view of open) (await view).close();
  for (const watch of watches) watch.close();
  await Promise.all(many.map(async (name) => (await client.lock(name)).unlock()));
  expect(warnings).toEqual([]);
});
