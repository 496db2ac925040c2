import { afterAll, beforeAll, expect, it } from 'vitest';
import { runCli } from '../../../src/cli/program.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { startRegistry, type TestRegistry } from '../../../src/testkit/index.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { Captured, testIo } from '../../kit/fixtures/run-cli.ts';

let registry: TestRegistry;
let client: RollcallClient;
beforeAll(async () => {
  registry = await startRegistry();
  client = new RollcallClient({ servers: registry.address });
});
afterAll(async () => {
  client.close();
  await registry.stop();
});

it('rollcall run finds its address, passes the zone, and retires its instance', async () => {
  const ctrlC = new AbortController();
  const stderr = new Captured();
  const endpoints = ['a=http://:1', 'b=http://0.0.0.0:2', 'c=http://[::]:3', 'd=http://[::1]:4'];
  const options = [...endpoints.flatMap((each) => ['--endpoint', each]), '--zone', '5', '--no-wait'];
  const command = ['/bin/sh', '-c', 'trap "exit $ROLLCALL_ZONE" INT; while :; do sleep 0.05; done'];
  const exitCode = runCli(
    ['--server', registry.address, 'run', 'web', ...options, '--', ...command],
    testIo({ signal: ctrlC.signal, stderr }),
  );
  try {
    await until(() => stderr.text.includes('registered web/'), 'it is registered');
    const [instance] = (await client.discover({ service: 'web' })).instances;
    expect(instance?.endpoints.map(({ address }) => address)).toEqual(['127.0.0.1', '127.0.0.1', '127.0.0.1', '::1']);
    expect(stderr.text).toContain('using 127.0.0.1, since the members are on loopback');
  } finally {
    ctrlC.abort();
  }
  expect(await exitCode).toBe(5);
  expect((await client.discover({ service: 'web' })).instances).toEqual([]);
});

it('rollcall run rejects an IPv4 wildcard if it reaches the members only over IPv6', async () => {
  const stderr = new Captured();
  const args = ['--server', '[::1]:1', 'run', 'web', '--endpoint', 'a=http://0.0.0.0:1', '--', 'true'];
  expect(await runCli(args, testIo({ stderr }))).toBe(2);
  expect(stderr.text).toContain('no IPv4 address of this machine reaches [::1]:1');
});

it('a member fills in the address of a session', async () => {
  const session = client.openSession();
  await session.register({ service: 'db', id: 'x', endpoints: [{ address: '', port: 1 }] });
  expect((await client.discover({ service: 'db' })).instances).toMatchObject([
    { endpoints: [{ address: '127.0.0.1' }] },
  ]);
  await session.close();
});
