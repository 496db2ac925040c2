import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, it, vi } from 'vitest';
import type { ServerOptions } from '../../../src/client/index.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';

/** Each client stands for one worker of the server. */
async function setUp() {
  const cluster = await startCluster();
  const server = createServer((_, response) => response.end());
  cleanUp(() => server.close().closeAllConnections());
  cleanUp(() => vi.unstubAllEnvs());
  const warnings: string[] = [];
  const connect = () => cluster.client({ onWarning: (text) => warnings.push(text) });
  const admin = connect();
  // It does not listen yet when the first worker registers it.
  server.listen(0, '127.0.0.1');
  const worker = async (options: Partial<ServerOptions> = {}) => {
    const client = connect();
    return { client, registration: await client.registerServer(server, { service: 'web', ...options }) };
  };
  const retire = ({ registration }: Awaited<ReturnType<typeof worker>>) =>
    cluster.clock.advanceDuring(registration.retire());
  const instances = async () => (await admin.discover({ service: 'web' })).instances;
  const versions = async () => (await instances()).map(({ status, version }) => `${version} ${status}`);
  return { admin, cluster, instances, retire, server, versions, warnings, worker };
}

it("registers the server's address, until the server closes", async () => {
  const { cluster, instances, server, worker } = await setUp();
  await worker();
  const { port } = server.address() as AddressInfo;
  const endpoints = [{ address: '127.0.0.1', port, protocol: 'http' }];
  await expect.poll(instances).toMatchObject([{ id: `127.0.0.1:${port}`, endpoints }]);
  server.close();
  await cluster.clock.advanceUntil(async () => expect(await instances()).toEqual([]));
});

it('keeps the instance until the last worker retires', async () => {
  const { admin, retire, versions, worker } = await setUp();
  const first = await worker({ version: 'a' });
  const second = await worker({ version: 'b' });
  await retire(first);
  await expect.poll(versions).toEqual(['b up']);
  const third = await worker({ version: 'c' });
  // Like a crash.
  second.client.close();
  await expect.poll(versions).toEqual(['c up']);
  const { changes } = await admin.history({ service: 'web' });
  expect(changes.map(({ instance }) => instance?.status)).toEqual(['up', 'up', 'up']);
  await retire(third);
  await expect.poll(versions).toEqual([]);
});

it('lets another worker register after a rejected takeover', async () => {
  const { retire, versions, warnings, worker } = await setUp();
  const first = await worker({ version: 'a' });
  await worker({ version: 'b', metadata: { note: 'x'.repeat(100_000) } });
  await retire(first);
  await expect.poll(() => warnings.join()).toContain('cannot register web/');
  await worker({ version: 'c' });
  await expect.poll(versions).toEqual(['c up']);
});

it('starts and retires all workers at once', async () => {
  const { retire, versions, worker } = await setUp();
  const onLost = vi.fn<() => void>();
  const workers = await Promise.all([1, 2, 3].map(() => worker({ version: 'a', ttlMs: 600_000, onLost })));
  await expect.poll(versions).toEqual(['a up']);
  await Promise.all(workers.map(retire));
  await expect.poll(versions).toEqual([]);
  expect(onLost).not.toHaveBeenCalled();
});

it('leaves the id to another program that has taken it', async () => {
  const { retire, versions, warnings, worker } = await setUp();
  const own = await worker({ id: 'x', version: 'a' });
  const sibling = await worker({ id: 'x', version: 'a' });
  await worker({ id: 'x', version: 'b', port: 1 });
  await expect.poll(() => warnings.join()).toContain('web/x is no longer registered by this program (superseded)');
  await retire(own);
  await retire(sibling);
  expect(await versions()).toEqual(['b up']);
});

it('starts and stops without a member, and says so', async () => {
  const { cluster, retire, warnings, worker } = await setUp();
  await cluster.kill('a', 'SIGTERM');
  await retire(await cluster.clock.advanceDuring(worker({ drainTimeoutMs: 1 })));
  expect(warnings).toEqual([expect.stringContaining('is not registered yet'), expect.stringContaining('will expire')]);
});

it('warns about an address at which the server does not listen', async () => {
  const { warnings, worker } = await setUp();
  await worker({ address: '::1' });
  expect(warnings).toContain('web is registered at ::1, but listens on 127.0.0.1; correct one of them');
});

it('rejects invalid options, and registers nothing under rollcall run', async () => {
  const { instances, worker } = await setUp();
  await expect(worker({ service: 'a b' })).rejects.toMatchObject({ field: 'service' });
  await expect(worker({ endpoints: [] } as object)).rejects.toMatchObject({ field: 'endpoints' });
  vi.stubEnv('ROLLCALL_RUN', '1');
  await worker();
  expect(await instances()).toEqual([]);
});
