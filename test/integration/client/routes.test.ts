// Tests routing in the client library and the CLI against a real member.
import { createServer as createTcpServer } from 'node:net';
import * as grpc from '@grpc/grpc-js';
import { expect, it, onTestFinished } from 'vitest';
import { standbyConnectionsMax } from '../../../src/client/grpc-js/standby.ts';
import { register } from '../../../src/client/grpc.ts';
import type { ResolverOptions } from '../../../src/client/resolve/resolver-types.ts';
import type { ServiceResolver } from '../../../src/client/resolve/service-resolver.ts';
import type { InstanceInput } from '../../../src/client/types.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { Greeter, GreeterClient } from './greeters.ts';

const cluster = await startCluster();
const client = cluster.client();

async function add(service: string, instances: readonly (Partial<InstanceInput> & { port?: number })[]): Promise<void> {
  for (const [i, { port = i + 1, ...own }] of instances.entries()) {
    const endpoints = [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port }];
    await client.register({ instance: { service, id: `i${i}`, endpoints, ...own }, lifetime: { persistent: true } });
  }
}

/** Resolves once every watcher knows. */
async function route(service: string, percent: number | null): Promise<void> {
  const { header } = await client.setPolicy(service, {
    route: percent === null ? null : { shares: [{ version: 'v2', percent }] },
  });
  const behind = async () => (await client.listWatchers(service, { behindRevision: header.revision })).watchers;
  await eventually(async () => expect(await behind()).toEqual([]));
}

async function resolverOf(service: string, options: ResolverOptions): Promise<ServiceResolver> {
  const resolver = client.resolver(service, { slowStartMs: 0, ...options });
  onTestFinished(() => resolver.close());
  await resolver.ready();
  return resolver;
}

const picks = (resolver: ServiceResolver, key = (_i: number): string | undefined => undefined) =>
  Array.from({ length: 1_000 }, (_, i) => {
    const picked = resolver.pick({ key: key(i) });
    picked.done();
    return picked;
  });
const canaries = (picked: readonly { version: string }[]): number =>
  picked.filter(({ version }) => version === 'v2').length;
const v1 = { version: 'v1', zone: 'a' };

it.each<ResolverOptions>([{}, { zone: 'a' }, { policy: 'round-robin' }, { policy: 'least-loaded' }, { limit: 2 }])(
  'a resolver with %j sends a tenth of the calls to the new version, and retries on the others',
  async (options) => {
    await add('web', [v1, v1, v1, { version: 'v2', zone: 'b' }]);
    const resolver = await resolverOf('web', options);
    await route('web', 10);
    expect(Math.abs(canaries(picks(resolver)) - 100)).toBeLessThan(4);
    for (let i = 0; i < 30; i++) expect(resolver.pick({ except: new Set(['i3']) }).version).toBe('v1');
    await route('web', 0);
    expect(canaries(picks(resolver))).toBe(0);
    expect(resolver.pick({ except: new Set(['i0', 'i1', 'i2']) }).version).toBe('v2');
  },
);

it("a hash key stays on its version as that version's share grows", async () => {
  await add('keyed', [v1, v1, { version: 'v2' }]);
  const resolver = await resolverOf('keyed', { policy: 'consistent-hash' });
  const moved = (): number[] =>
    picks(resolver, (i) => `user-${i}`).flatMap(({ version }, i) => (version === 'v2' ? [i] : []));
  await route('keyed', 10);
  const first = moved();
  expect(Math.abs(first.length - 100)).toBeLessThan(30);
  expect(moved()).toEqual(first);
  await route('keyed', 50);
  expect(moved()).toEqual(expect.arrayContaining(first));
});

it('subsetting applies weights only once', async () => {
  await add(
    'large',
    Array.from({ length: 60 }, (_, i) => ({ weight: i % 2 === 0 ? 10 : 1 })),
  );
  let light = 0;
  for (let i = 0; i < 100; i++) {
    const resolver = await resolverOf('large', { limit: 5, caller: `caller-${i}` });
    light += picks(resolver).filter(({ weight }) => weight === 1).length;
  }
  // One call in 11. Counted twice, it would be one in 80.
  expect(light / 100_000).toBeGreaterThan(0.06);
  expect(light / 100_000).toBeLessThan(0.13);
});

it('rollcall:/// applies a new route without losing calls', async () => {
  const greeters = await Promise.all(['v1', 'v2'].map((id) => Greeter.start(id, {})));
  await add(
    'greeter',
    greeters.map(({ id, port }) => ({ port, version: id })),
  );
  // A pause of the machine must not change the equal shares.
  register(grpc, cluster.client({ passOverSlow: false }));
  const caller = new GreeterClient('rollcall:///greeter', {});
  const expectShare = (count: number) =>
    eventually(async () => {
      const responses = [];
      for (let i = 0; i < 100; i++) responses.push({ version: await caller.hello().catch(() => String(failed++)) });
      expect(Math.abs(canaries(responses) - count)).toBeLessThan(3);
    });
  let failed = 0;
  await expectShare(50);
  await Promise.all([route('greeter', 10), expectShare(10)]);
  await Promise.all([route('greeter', null), expectShare(50)]);
  expect(failed).toBe(0);
});

it("rollcall:/// prefers the client's zone", async () => {
  const greeters = await Promise.all(['a', 'b'].map((id) => Greeter.start(id, {})));
  await add(
    'zoned',
    greeters.map(({ id, port }) => ({ port, zone: id })),
  );
  register(grpc, cluster.client({ zone: 'a' }));
  const caller = new GreeterClient('rollcall:///zoned', {});
  await eventually(async () => expect(await caller.hello()).toBe('a'));
  for (let i = 0; i < 50; i++) expect(await caller.hello()).toBe('a');
});

it('rollcall:/// fails over from a silent zone, to a limited number of standby instances', async () => {
  const greeters = await Promise.all(
    Array.from({ length: standbyConnectionsMax + 8 }, (_, i) => Greeter.start(`b${i}`)),
  );
  const silent = createTcpServer((socket) => socket.on('error', () => undefined).resume());
  const near = { port: await listen(silent), zone: 'a' };
  await add('standby', [near, ...greeters.map(({ port }) => ({ port, zone: 'b' }))]);
  register(grpc, cluster.client({ zone: 'a' }));
  const caller = new GreeterClient('rollcall:///standby', {});
  const called = new Set<string>();
  for (let i = 0; i < 100 || called.size < standbyConnectionsMax; i++) called.add(await caller.hello());
  expect(called.size).toBe(standbyConnectionsMax);
});

const run = (...args: readonly string[]) => cluster.cli(args);

it("rollcall route shows each version's share, and watchers that may ignore routes", async () => {
  await add('shop', [v1, { version: 'v2' }]);
  await resolverOf('shop', {});
  const watch = client.watch({ service: 'shop' });
  onTestFinished(() => watch.close());
  await watch.next();
  const { stderr, stdout } = await run('route', 'shop', 'v2=10%', 'v3=50', '--reason', 'prices', '--review', '1s');
  expect(stdout).toMatch(
    /^set the route of shop to v2=10 v3=50: revision \d+\nshop: routed by anonymous .* ago: prices;/,
  );
  expect(stdout).toMatch(/v2 +10% +20% +1 of 1\nv3 +50% +0% +0 of 0\nv1 +the rest +80% +1 of 1\n$/);
  expect(stderr).toContain('v3 has no callable instance');
  expect(stderr).toContain('1 watcher may ignore the route');
  await eventually(async () => expect((await run('status')).stdout).toContain('the route of shop is overdue'));
  expect((await run('explain', 'shop')).stdout).toContain('the route gives its version 10%');
  expect((await run('route', 'shop', '--remove')).stdout).toContain('removed the route of shop');
  expect((await run('route', 'shop', '--history')).stdout).toMatch(/shop +removed +by anonymous.*\nshop +v2=10 v3=50 /);
  expect((await run('route')).stdout).not.toContain('shop');
});

it('rollcall secure sets, shows and removes secret names', async () => {
  const { stderr } = await run('secure', 'vault', '--trust', 'ca', '--client-certificate', 'own');
  expect(stderr).toContain('without --name, every certificate signed by ca is accepted for vault');
  expect((await run('secure')).stdout).toMatch(/vault +trust ca, certificate own +by anonymous/);
  await run('secure', 'vault', '--remove');
  expect((await run('secure', 'vault')).stderr).toContain('vault has no TLS policy');
});

it.each([
  [['route', 'v2=10'], 'the service is missing'],
  [['route', 'web', 'v2=0.5'], '"v2=0.5" is not a valid version share'],
  [['route', 'web', 'a=60', 'b=60'], 'add up to 120 percent'],
  [['route', 'web', 'v2=1', '--remove'], 'shares conflict with --remove'],
  [['route', 'web', 'v2=1', '--review', '2001-01-01'], 'is not in the future'],
  [['secure', 'web', '--name', 'web'], '--trust is missing'],
])('%j is rejected: %s', async (args, why) => {
  expect((await run(...args)).stderr).toContain(why);
});
