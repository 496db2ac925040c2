import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const cluster = await startCluster();
const client = cluster.client();

it('rollcall run finds its address, passes the zone, and retires its instance', async () => {
  const endpoints = ['a=http://:1', 'b=http://0.0.0.0:2', 'c=http://[::]:3', 'd=http://[::1]:4'];
  const options = [...endpoints.flatMap((each) => ['--endpoint', each]), '--zone', '5', '--no-wait'];
  const command = ['/bin/sh', '-c', 'trap "exit $ROLLCALL_ZONE" INT; while :; do sleep 0.05; done'];
  const run = cluster.startCli(['run', 'web', ...options, '--', ...command]);
  cleanUp(() => run.interrupt());
  await until(() => run.stderr().includes('registered web/'));
  const [instance] = (await client.discover({ service: 'web' })).instances;
  expect(instance?.endpoints.map(({ address }) => address)).toEqual(['127.0.0.1', '127.0.0.1', '127.0.0.1', '::1']);
  expect(run.stderr()).toContain('using 127.0.0.1, since the members are on loopback');
  run.interrupt();
  expect(await run.exitCode).toBe(5);
  expect((await client.discover({ service: 'web' })).instances).toEqual([]);
});

it('rollcall run rejects an IPv4 wildcard if it reaches the members only over IPv6', async () => {
  const { exitCode, stderr } = await cluster.cli('--server [::1]:1 run web --endpoint a=http://0.0.0.0:1 -- true');
  expect([exitCode, stderr]).toEqual([2, expect.stringContaining('no IPv4 address of this machine reaches [::1]:1')]);
});

it('a member fills in the address of a session', async () => {
  const session = client.openSession();
  await session.register({ service: 'db', id: 'x', endpoints: [{ address: '', port: 1 }] });
  expect((await client.discover({ service: 'db' })).instances).toMatchObject([
    { endpoints: [{ address: '127.0.0.1' }] },
  ]);
  await session.close();
});
