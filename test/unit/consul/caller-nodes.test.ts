import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { forwardedAddress } from '../../../src/daemon/net/forwarded-address.ts';
import { parseNetwork } from '../../../src/daemon/net/targets.ts';
import { ConsulCluster, type RequestOptions } from '../../kit/doubles/consul-cluster.ts';

const trustedProxies = [must(parseNetwork('10.9.0.0/24'), 'a network')];
const register = 'PUT agent/service/register';
const web = { Name: 'web', Port: 80, Check: { TTL: '1h', Status: 'passing' } };
const proxied = (client: string): RequestOptions => ({ from: '10.9.0.1', headers: { 'x-forwarded-for': client } });

it.each([
  ['10.0.0.5', '10.0.0.1', undefined],
  ['10.9.0.1', '', undefined],
  ['10.9.0.1', '10.0.0.1, unknown', undefined],
  ['10.9.0.1', '10.0.0.7, 10.0.0.1, 10.9.0.2', '10.0.0.1'],
  ['10.9.0.1', '10.0.0.1:4711', '10.0.0.1'],
  ['10.9.0.1', '[fd00::1]:4711', 'fd00::1'],
  ['10.9.0.1', '::ffff:10.0.0.1', '10.0.0.1'],
  ['10.9.0.1', '127.0.0.1', '10.9.0.1'],
])('from %s, X-Forwarded-For "%s" names %s', (peer, header, client) => {
  expect(forwardedAddress(peer, header, trustedProxies)).toBe(client);
});

it("accepts a heartbeat for another machine's registration, but no other change", async () => {
  const cluster = await ConsulCluster.started();
  const other = { from: '10.0.0.2' };
  await cluster.call(register, web);
  for (const path of [
    'service/deregister/web',
    'service/maintenance/web?enable=true',
    'check/deregister/service:web',
  ]) {
    await cluster.call(`PUT agent/${path}`, '', other);
  }
  await cluster.call('PUT agent/check/register', { Name: 'c', ServiceID: 'web', TTL: '1s' }, other);
  await cluster.call('PUT agent/check/warn/service:web', '', other);
  expect(await cluster.json('health/checks/web')).toMatchObject([{ CheckID: 'service:web', Status: 'warning' }]);
});

it('deregisters through a second load balancer that is not trusted', async () => {
  const cluster = await ConsulCluster.started();
  await cluster.call(register, { ...web, Address: '10.0.0.1' }, { from: '10.9.0.1' });
  expect(await cluster.call('PUT agent/service/deregister/web', '', { from: '10.9.0.2' })).toMatchObject({
    status: 200,
  });
  expect(await cluster.json('catalog/service/web')).toEqual([]);
});

it('keeps the machines behind a trusted proxy apart', async () => {
  const cluster = await ConsulCluster.started({ trustedProxies });
  for (const client of ['10.0.0.1', '10.0.0.2', '10.0.0.3']) await cluster.call(register, web, proxied(client));
  await cluster.call('PUT agent/maintenance?enable=true', '', proxied('10.0.0.1'));
  for (let i = 0; i < 2; i++) await cluster.call('PUT agent/service/deregister/web', '', proxied('10.0.0.2'));
  expect(await cluster.json('health/service/web?passing')).toMatchObject([{ Node: { Address: '10.0.0.3' } }]);
  expect(await cluster.json('agent/services', proxied('10.0.0.2'))).toEqual({});
});

it("names the caller's node in agent/self and in sessions", async () => {
  const cluster = await ConsulCluster.started();
  for (const [from, name] of [
    ['10.0.0.1', '10.0.0.1'],
    ['127.0.0.1', cluster.follower],
  ] as const) {
    await cluster.call('PUT session/create', '', { from });
    expect(await cluster.json('agent/self', { from })).toMatchObject({ Config: { NodeName: name } });
    expect(await cluster.json(`session/node/${name}`)).toHaveLength(1);
  }
});
