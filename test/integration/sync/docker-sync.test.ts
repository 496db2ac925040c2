// `rollcall sync --docker` with a real member and a mock engine. test/release/deployment has real engines.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import { copyLeaseOf } from '../../../src/sync/copy-lease.ts';
import { SyncError } from '../../../src/sync/connector.ts';
import { Link, type LinkOptions } from '../../../src/sync/link.ts';
import { failOnDeadSocket } from '../../../src/sync/registries/docker/dead-socket.ts';
import { DockerApi } from '../../../src/sync/registries/docker/docker-api.ts';
import { startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { eventually, until, waitTimeoutMs } from '../../kit/fixtures/waiting.ts';
import { registry, remoteOf } from '../../kit/support/sync/helpers.ts';
import { MockDocker } from './mock-docker.ts';

const { ttlMs } = copyLeaseOf('docker');
const cart = { labels: { 'rollcall.service': 'cart' } };

let cluster: TestCluster;
let client: RollcallClient;
let docker: MockDocker;

beforeEach(async () => {
  [cluster, docker] = await Promise.all([startCluster(), MockDocker.start()]);
  client = cluster.client();
  vi.stubEnv('DOCKER_HOST', docker.url);
  return () => vi.unstubAllEnvs();
});

function startLink(engine: MockDocker = docker, name = 'one') {
  const [end, own, writes] = [new AbortController(), cluster.client(), vi.fn<LinkOptions['onChanged']>()];
  const running = new Link({
    config: registry({ kind: 'docker', url: engine.url }, name),
    client: own,
    memberHost: 'rollcall',
    clock: cluster.clock,
    logger: { info: () => undefined, warn: () => undefined },
    takesOver: false,
    onChanged: writes,
  }).run(end.signal);
  const stop = (): Promise<void> => (end.abort(), running);
  onTestFinished(stop);
  /** Leaves the lock held. */
  const crash = (): Promise<void> => (own.close(), stop());
  return { crash, stop, writes };
}

async function instances(): Promise<readonly string[]> {
  const found = (await client.discoverStream({ namespace: 'default' })).instances;
  return found.map(({ id, service }) => `${service}/${id.replace(/_+/, '')}`).sort();
}

/** @param stepMs The time that is skipped before each look. */
function expectInstances(expected: readonly string[], stepMs = 0): Promise<void> {
  return eventually(async () => {
    if (stepMs > 0) await cluster.clock.advance(stepMs);
    expect(await instances()).toEqual(expected);
  }, 20_000);
}

it('names itself after the host, says why it skips a container, and is removed without a file', async () => {
  docker.set('a');
  docker.set('b', { exposed: [] });
  const sync = cluster.startCli('sync --docker');
  await expectInstances(['web/a@docker-node-1']);
  await eventually(async () =>
    expect(await cluster.must('sync status')).toContain('left out web/b: it exposes no TCP port'),
  );
  // As at a shutdown, the engine stops responding first.
  docker.stop();
  await eventually(async () => expect((await cluster.cli('sync status')).stdout).toContain('docker.sock'));
  sync.interrupt();
  expect(await sync.exitCode).toBe(0);
  expect((await client.discover({ service: 'web' })).instances).toMatchObject([{ status: 'up' }]);
  expect(await cluster.must('sync remove docker-node-1 --docker')).toContain('removed 1 copy from docker-node-1');
});

it('at its stop, leaves an address to gateways alone if another service has its port, and restores it', async () => {
  const id = 'aaaaaaaaaaaa';
  docker.set(id, { names: { Aliases: [id] } });
  docker.set('b', cart);
  docker.set('c', { labels: { 'rollcall.service': 'stock' }, exposed: ['81/tcp'] });
  const found = async () =>
    (await client.discoverStream({ namespace: 'default' })).instances.map(
      ({ endpoints, service, status }) => `${service} ${endpoints[0]?.address} ${status}`,
    );
  const sync = cluster.startCli('sync --docker');
  await expect.poll(found).toHaveLength(3);
  const before = await found();
  sync.interrupt();
  expect(await sync.exitCode).toBe(0);
  expect(await found()).toEqual([
    before[0]?.replace(/up$/, 'draining'),
    before[1],
    before[2]?.replace(/ (\S+) /, ` ${id}.$1.unconfirmed.invalid `),
  ]);
  startLink(docker, 'docker-node-1');
  await expect.poll(found).toEqual(before);
});

it('names itself after its address, and leaves the published ports of running containers at its stop', async () => {
  docker.set('a', { published: [['0.0.0.0', 30_001]] });
  docker.set('b', { published: [['0.0.0.0', 30_002]] });
  const sync = cluster.startCli('sync --docker --host-address 10.0.0.7 --namespace shop');
  const found = async () => (await client.discover({ namespace: 'shop', service: 'web' })).instances;
  await expect
    .poll(found)
    .toMatchObject([{ id: 'a___________@docker-10-0-0-7', endpoints: [{ address: '10.0.0.7', port: 30_001 }] }, {}]);
  // As in `docker compose down`.
  sync.interrupt();
  docker.emit('b', 'kill', { signal: '15' });
  expect(await sync.exitCode).toBe(0);
  expect(await found()).toMatchObject([{ status: 'up' }, { status: 'draining' }]);
});

it.each([
  ['sync --docker --host-address 127.0.0.1', '--host-address is no address for other hosts'],
  ['sync --docker --host-address 10.0.0.7 --network a', '--network has no effect with a host address'],
  ['sync --docker --host-address=', '--host-address is empty'],
  ['sync --docker --name A_1', '--name is not a registry name'],
  ['sync --docker --config sync.yaml', '--docker cannot be combined with --config'],
  ['sync --docker --take-over', '--take-over has no effect with --docker'],
  ['sync --config sync.yaml --network a', '--network needs --docker'],
  ['sync remove one --docker --network a', '--network has no effect on a removal'],
  ['import --from docker', 'run `rollcall sync --docker` instead'],
])('rejects `%s`', async (command, message) => {
  expect(await cluster.cli(command)).toMatchObject({ exitCode: 2, stderr: expect.stringContaining(message) });
});

it('fails at once, with advice, if it cannot use the engine', async () => {
  const errorOf = async (): Promise<string> => (await cluster.cli('sync --docker')).stderr;
  docker.faults.set('/info', 403);
  expect(await errorOf()).toContain('name this host with --name');
  docker.stop();
  expect(await errorOf()).toContain('mount its socket into this container, or set DOCKER_HOST');
  vi.stubEnv('DOCKER_HOST', 'ssh://me@127.0.0.1');
  expect(await errorOf()).toContain('DOCKER_HOST names no engine that the sync can reach');

  // Root may open any socket.
  const { http } = remoteOf({ kind: 'docker', url: docker.url });
  vi.spyOn(http, 'headers').mockRejectedValue(new SyncError('denied', { cause: { code: 'EACCES' } }));
  await expect(new DockerApi(http).ping(new AbortController().signal)).rejects.toThrow(/as root.*group.*SELinux/);
});

it('ends if its socket stays dead, as after a restart of the engine with live-restore', async () => {
  const path = new Scratch().file('dead.sock');
  const listenAndDie = `net.createServer().listen(process.argv[1], () => process.kill(process.pid, 'SIGKILL'))`;
  await once(spawn(process.execPath, ['-e', listenAndDie, path]), 'exit');
  const end = new AbortController();
  const alive = failOnDeadSocket(docker.path, cluster.clock, end.signal);
  const dead = failOnDeadSocket(path, cluster.clock, end.signal).catch((error: unknown) => error);
  expect(await cluster.clock.advanceDuring(dead)).toMatchObject({ message: `Docker no longer listens on ${path}` });
  end.abort();
  await alive;
});

it.each(['stop', 'crash'] as const)(
  'removes at its start what has gone since its %s, so a reused address is safe',
  async (how) => {
    docker.set('a');
    const first = startLink();
    await expectInstances(['web/a@one']);
    await first[how]();
    docker.delete('a');
    docker.set('b', cart);
    const revoked = vi.spyOn(Object.getPrototypeOf(client) as RollcallClient, 'revokeLease');
    onTestFinished(() => revoked.mockRestore());
    const { writes } = startLink();
    await expectInstances(['cart/b@one']);
    // The sync has removed it, and has not waited for a lease or a lock to expire.
    await expect.poll(() => writes.mock.calls).toContainEqual(['import', 0, 1]);
    expect(revoked.mock.calls.length).toBe(how === 'crash' ? 1 : 0);
  },
);

it('takes the lock at its start from a sync of its engine, whatever its host name, but from no other', async () => {
  const holder = async () => (await client.listLocks({ namespace: 'rollcall-sync' })).locks[0];
  docker.set('a');
  startLink();
  await expectInstances(['web/a@one']);
  const first = await holder();
  expect(first?.holder.reason).toMatch(/^the engine .+ at Node\.1$/);
  const other = startLink(await MockDocker.start());
  await expect.poll(holder).toMatchObject({ fence: first?.fence, waiting: 1 });
  await other.stop();
  startLink();
  await expect.poll(async () => (await holder())?.fence).toBeGreaterThan(first?.fence ?? Infinity);
});

it('withdraws shared ports when the member gets SIGTERM, and keeps following the containers meanwhile', async () => {
  for (const name of ['a', 'b', 'c']) docker.set(name);
  docker.set('e', cart);
  docker.set('member', { labels: { 'com.docker.compose.service': 'rollcall' } });
  const { writes } = startLink();
  await expectInstances(['cart/e@one', 'web/a@one', 'web/b@one', 'web/c@one']);
  const statuses = async () => (await client.discover({ service: 'web' })).instances.map(({ status }) => status);
  docker.emit('member', 'kill', { signal: '15' });
  await expect.poll(statuses).toEqual(['draining', 'draining', 'draining']);
  writes.mockClear();
  docker.emit('c', 'kill', { signal: '15' });
  docker.delete('a');
  docker.emit('a', 'die');
  docker.set('d', cart);
  docker.emit('d', 'start');
  await expectInstances(['cart/d@one', 'cart/e@one', 'web/b@one', 'web/c@one'], 200);
  await expect.poll(statuses).toEqual(['up', 'draining']);
  expect(writes.mock.calls[0]).toEqual(['import', 0, 1]);
});

it('does not wait for its own lock after it has lost the member for a while', async () => {
  docker.set('a');
  startLink();
  await expectInstances(['web/a@one']);
  const fence = async () => (await client.listLocks({ namespace: 'rollcall-sync' })).locks[0]?.fence;
  const before = await fence();
  const revoked = vi.spyOn(Object.getPrototypeOf(client) as RollcallClient, 'revokeLease');
  onTestFinished(() => revoked.mockRestore());
  await cluster.kill('a', 'SIGTERM');
  // Longer than the timeout of its unlock.
  await cluster.clock.advance(waitTimeoutMs + 30_000);
  cluster.start('a');
  await cluster.ready();
  await cluster.clock.advanceUntil(async () => expect(await fence()).toBeGreaterThan(before ?? Infinity), 200);
  expect(revoked).toHaveBeenCalledWith(expect.objectContaining({ reason: 'the sync has restarted' }));
});

it('withdraws nothing at its stop if a successor has taken over', async () => {
  docker.set('a');
  docker.set('b', cart);
  const old = cluster.startCli('sync --docker');
  await expectInstances(['cart/b@docker-node-1', 'web/a@docker-node-1']);
  startLink(docker, 'docker-node-1');
  await until(() => docker.heard.filter((path) => path === '/events').length === 2);
  old.interrupt();
  expect(await old.exitCode).toBe(0);
  expect((await client.discover({ service: 'web' })).instances).toMatchObject([{ status: 'up' }]);
});

it('keeps its instances through a restart, and writes only differences', async () => {
  docker.set('a', { health: 'healthy' });
  const first = startLink();
  await expectInstances(['web/a@one']);
  const before = (await client.discover({ service: 'web' })).instances;
  await first.crash();
  await cluster.clock.advance(ttlMs / 3);
  const { writes } = startLink();
  await until(() => docker.heard.filter((path) => path === '/events').length === 2);
  for (let i = 0; i < 3; i++) docker.emit('a', 'health_status: healthy');
  await cluster.clock.advance(2 * ttlMs);
  expect((await client.discover({ service: 'web' })).instances).toEqual(before);
  expect(writes).not.toHaveBeenCalled();
});

it('loses only the instances of a host whose sync or engine has died, until it returns', async () => {
  const other = await MockDocker.start();
  docker.set('a');
  other.set('b', { networks: { bridge: '172.17.0.2' } });
  const first = startLink();
  startLink(other, 'two');
  await expectInstances(['web/a@one', 'web/b@two']);
  await first.crash();
  await expectInstances(['web/b@two'], 2_000);
  other.stop();
  await expectInstances([], 2_000);
  await other.listen();
  await expectInstances(['web/b@two'], 1_000);
});

it('registers again if its lease ends', async () => {
  docker.set('a');
  const { writes } = startLink();
  await until(() => writes.mock.calls.length === 1);
  const [instance] = (await client.discover({ service: 'web' })).instances;
  await client.revokeLease({ leaseId: instance?.leaseId ?? 0 });
  // Too short for the periodic repair.
  await cluster.clock.advance(ttlMs / 3);
  await expectInstances(['web/a@one']);
});

it('removes a container before it registers the next one at that address', async () => {
  docker.set('a');
  const { stop } = startLink();
  await expectInstances(['web/a@one']);
  await stop();
  docker.delete('a');
  docker.set('b', cart);
  const { writes } = startLink();
  await until(() => writes.mock.calls.length > 1);
  expect(writes.mock.calls.map(([, written, removed]) => [written, removed])).toEqual([
    [0, 1],
    [1, 0],
  ]);
});
