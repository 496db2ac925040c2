import { expect, it } from 'vitest';
import { Shop } from './shop.ts';

async function warmShop(duration = '50s') {
  const shop = await Shop.start('v1');
  await shop.run(`policy web --warm-up ${duration}`);
  return shop;
}

it('raises a new instance in steps, which a change of leader does not repeat', async () => {
  const shop = await warmShop();
  await shop.add('v1');
  const seen = [];
  for (let second = 0; second < 62; second++) {
    if (second === 25) shop.cluster.kill(shop.cluster.leader ?? '');
    seen.push((await shop.percents()).join());
    await shop.net.elapse(1_000);
  }
  expect(seen.filter((each, i, all) => each !== all[i - 1])).toEqual([10, 20, 40, 60, 80, 100].map((n) => `100,${n}`));
});

it('puts the steps of many instances into few revisions', async () => {
  const shop = await warmShop();
  for (let i = 0; i < 100; i++) await shop.add('v1').then(() => shop.net.elapse(50));
  const before = await shop.client.discover({ service: 'web' });
  await shop.net.elapse(55_000);
  const after = await shop.client.discover({ service: 'web' });
  expect(after.instances.filter(({ warmUpPercent }) => warmUpPercent)).toEqual([]);
  expect(after.header.revision - before.header.revision).toBeLessThanOrEqual(20);
});

it('begins when an instance becomes callable, and again only for a new process', async () => {
  const shop = await warmShop('10s');
  const { client, net } = shop;
  const spec = shop.spec('v1');
  const percentAfter = async (change: Promise<unknown>, ms = 0) => {
    await change;
    await net.elapse(ms);
    return (await shop.percents())[1];
  };
  const register = (fields: object = {}) =>
    client.register({ instance: { ...spec, ...fields }, lifetime: { persistent: true } });
  expect(await percentAfter(register({ status: 'starting' }), 30_000)).toBe(10);
  expect(await percentAfter(register(), 3_000)).toBe(20);
  expect(await percentAfter(register())).toBe(20);
  expect(await percentAfter(register(), 9_000)).toBe(100);
  await client.drain('web', { selector: { id: spec.id } });
  expect(await percentAfter(client.undrain('web', { selector: { id: spec.id } }))).toBe(100);
  expect(await percentAfter(register({ version: 'v2' }))).toBe(10);
  expect(await percentAfter(shop.run('policy web --warm-up off'))).toBe(100);
});

it('does not begin again for a session that is restored', async () => {
  const shop = await warmShop('10s');
  const { net } = shop;
  const program = net.client(shop.cluster.addresses, { onWarning: () => undefined });
  await program.openSession({ ttlMs: 3_000 }).register(shop.spec('v1'));
  expect(await shop.percents()).toEqual([100, 10]);
  await net.elapse(12_000);
  net.disconnectLastClient();
  await net.elapse(10_000);
  expect(await shop.percents()).toEqual([100]);
  net.reconnectClients();
  while ((await shop.percents()).length < 2) await net.elapse(200);
  expect(await shop.percents()).toEqual([100, 100]);
});

it('orders the endpoints of Resolve by their share', async () => {
  const shop = await warmShop('1h');
  await shop.add('v1');
  const firsts = [];
  for (let i = 0; i < 300; i++)
    firsts.push(...(await shop.client.resolve('web', { limit: 1, caller: `${i}` })).endpoints);
  expect(firsts.filter(({ id }) => id === 'web-2').length).toBeLessThan(50);
});

it('`policy` shows everything that governs a service', async () => {
  const shop = await warmShop();
  for (const line of ['policy web --zones balanced', 'fail-open * off', 'route web v2=5 --guard']) await shop.run(line);
  const rows = (await shop.run('policy web')).text.split('\n').map((row) => row.split(/ {2,}/).slice(0, 2).join(': '));
  expect(rows.slice(1, 7)).toEqual([
    'route: v2=5 (v2 guarded)',
    'warm-up: 50s',
    'zones: balanced',
    'fail-open: off',
    'fallback: none',
    'tls: none',
  ]);
});
