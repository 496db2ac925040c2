import { expect, it } from 'vitest';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';

it('rejects a loopback address from another machine, but not a check of localhost', async () => {
  const cluster = await ConsulCluster.started();
  const register = (fields: object, host = 'registry.example:8500') =>
    cluster.call(
      'PUT agent/service/register',
      { Name: 'web', Port: 80, ...fields },
      { from: '192.0.2.7', headers: { host } },
    );
  expect(await register({ Address: '127.0.0.1' })).toMatchObject({
    status: 400,
    text: expect.stringContaining('would call themselves'),
  });
  expect(await cluster.json('catalog/service/web')).toEqual([]);
  const Check = { HTTP: 'http://localhost:80/', Interval: '10s' };
  expect(await register({ Address: '10.0.0.7', Check })).toMatchObject({ status: 200 });
  expect(await register({ Address: '127.0.0.1' }, '127.0.0.1:8500')).toMatchObject({ status: 200 });
  await cluster.stop();
});
