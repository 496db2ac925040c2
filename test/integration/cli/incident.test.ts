// `problems`, `top`, `history` and `undo` against a whole member.
import { Resolver } from 'node:dns/promises';
import { Client, credentials } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';

const cluster = await startCluster();
const client = cluster.client();
const web = cluster.webOf();
const run = (line: string) => cluster.cli(line);
const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 1 }];

it('top names callers on every interface, and a flapping service', async () => {
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${cluster.member().dns}`]);
  const grpc = new Client(cluster.servers, credentials.createInsecure());
  cleanUp(() => grpc.close());
  const ads = '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources';
  const raw = (bytes: Buffer): Buffer => bytes;
  const callAndLook = async (): Promise<void> => {
    for (const version of '12345')
      await client.register({
        instance: { service: 'pay', id: 'p', endpoints, version },
        lifetime: { persistent: true },
      });
    await resolver.resolve4('pay.service.consul');
    for (const path of ['v1/health/service/pay', 'api/v1/cluster/status']) await (await fetch(`${web}/${path}`)).text();
    grpc
      .makeBidiStreamRequest(ads, raw, raw)
      .on('error', () => undefined)
      .end(Buffer.alloc(0));
    const top = jsonDocuments['rollcall.top.v1'].parse(
      JSON.parse((await run('top --interval 10ms --output json')).stdout),
    );
    expect(top.callers.map(({ via }) => via).sort()).toEqual(['consul', 'dns', 'grpc', 'http', 'xds']);
    const { stdout } = await run('top --interval 10ms');
    expect(stdout).toMatch(/CALLER\n[\d.]+ +grpc +127\.0\.0\.1 +anonymous\n/);
    expect(stdout).toMatch(/WORST\n[\d.]+ +default\/pay +1 +p\n/);
  };
  await cluster.clock.advanceUntil(callAndLook);
});

it('history and undo show a removal, and say when another service has displaced it', async () => {
  await client.register({ instance: { service: 'web', id: 'a', endpoints }, lifetime: { persistent: true } });
  await run('deregister web --id a');
  const { stderr, stdout } = await run('history --since 10m');
  expect(stdout).toMatch(/ web +a +deregistered +anonymous +\S+ +main=http:\/\/127\.0\.0\.1:1\n/);
  expect(stderr).not.toContain('not retained');
  expect((await run('undo --since 10m --yes')).stdout).toContain('restored 1 instance\n');
  expect((await run('resolve web')).stdout).toContain('127.0.0.1:1');

  const noisy = { namespace: 'other', service: 'noisy', endpoints, metadata: { padding: 'x'.repeat(8_000) } };
  const instances = Array.from({ length: 100 }, (_, i) => ({ ...noisy, id: `n${i}` }));
  while ((await client.history({ service: 'web' })).changes.length > 0)
    await client.batchRegister({ instances, lifetime: { persistent: true } });
  for (const line of ['history web', 'history --since 10m', 'undo --since 10m']) {
    expect((await run(line)).stderr).toMatch(/the history goes back only to revision \d+ \(20\S+ UTC\)/);
  }
  expect((await run('history --since 1ms')).stderr).not.toContain('not retained');
});

it('every command, the HTTP API and the metrics show the same problem, until it ends', async () => {
  const textAt = async (url: string): Promise<string> => (await fetch(url)).text();
  const register = (status: 'down' | 'up') =>
    client.register({ instance: { service: 'db', id: 'd', endpoints, status }, lifetime: { persistent: true } });
  const title = 'db has no healthy instance';
  await register('down');
  await cluster.clock.advanceUntil(async () => {
    expect(await run('problems db')).toMatchObject({
      exitCode: 1,
      stdout: expect.stringContaining(`critical: ${title}`),
    });
    expect(await run('status')).toMatchObject({ exitCode: 0, stdout: expect.stringContaining(title) });
    expect((await run('top --interval 10ms')).stdout).toContain(title);
    expect((await run('services')).stdout).toMatch(/^db .* critical: .*service-down/m);
    expect(await textAt(`${web}/api/v1/cluster/list-problems`)).toContain(title);
    expect(await textAt(`${cluster.httpOf()}/metrics`)).toContain(
      'rollcall_problems{kind="service-down",severity="critical"} 1',
    );
  });
  await register('up');
  await cluster.clock.advanceUntil(async () => {
    expect(await run('problems db')).toMatchObject({ exitCode: 0, stdout: expect.stringContaining(`ended: ${title}`) });
    expect(await run('problems d')).toMatchObject({ exitCode: 3 });
  });
});

it('the next steps for a lost host and for other namespaces work as printed', async () => {
  const lose = (namespace: string, service: string, host: string) => {
    const instance = { namespace, service, id: 'one', endpoints, metadata: { 'rollcall-host': host } };
    return client.register({ instance, lifetime: { ttlMs: 1_000 } });
  };
  await Promise.all([lose('default', 'mail', 'gone'), lose('default', 'sms', 'gone'), lose('team', 'api', 'other')]);
  const look = async () => {
    const { stdout } = await run('--namespace team problems');
    expect(stdout).toContain('host gone: 2 instances of mail, sms are down');
    expect(stdout).toContain('`rollcall explain api --namespace team`');
    expect(stdout).toContain('`rollcall explain mail --namespace default`');
  };
  await cluster.clock.advanceUntil(look);
  for (const line of ['hosts', 'hosts gone'])
    expect(await run(line)).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining('gone has lost 2 instances'),
    });
  expect(await run('drain --host gone')).toMatchObject({ exitCode: 0 });
  await cluster.clock.advanceUntil(async () =>
    expect((await client.problems()).lostHosts).toMatchObject([{ host: 'other' }]),
  );
});

it('services, explain and history show a service whose only program has crashed', async () => {
  const instance = { service: 'mail', id: 'm', endpoints };
  await client.register({ instance, lifetime: { ttlMs: 60_000 } });
  await client.deregister({ service: 'mail', id: 'm', reason: 'its command exited with 137' });
  expect((await run('explain mail')).stderr).toContain('`rollcall history mail`');
  expect((await run('history mail')).stdout).toContain('deregistered: its command exited with 137');
  const listed = async () =>
    expect((await run('services')).stderr).toContain('mail has no instance (critical: service-down)');
  await cluster.clock.advanceUntil(listed);
  expect((await run('services --prefix web')).stderr).not.toContain('mail');
});

it("explain names Consul's maintenance mode, with its reason", async () => {
  const put = (path: string, body = '') => fetch(`${web}/v1/agent/service/${path}`, { method: 'PUT', body });
  await put('register', JSON.stringify({ Name: 'cache', Port: 80 }));
  await put('maintenance/cache?enable=true&reason=upgrade');
  expect((await run('explain cache')).stdout).toContain('it is in maintenance mode: upgrade');
});

it('the list does not call an outage healthy after all members have restarted', async () => {
  const own = await startCluster();
  const instance = { service: 'db', id: 'd', endpoints, status: 'down' } as const;
  await own.client().register({ instance, lifetime: { persistent: true } });
  await own.kill('a', 'SIGTERM');
  own.startAll();
  await own.leader();
  expect(await own.cli('problems')).toMatchObject({ exitCode: 1 });
});
