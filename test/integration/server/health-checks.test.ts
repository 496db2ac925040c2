// Real members check real ports on this machine.
import { createServer, type Server } from 'node:net';
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import type { InstanceReport } from '../../../src/client/types.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { listen } from '../../kit/fixtures/servers.ts';

const cluster = await startCluster({ size: 3 });
const client = cluster.client();
const service = 'health-checks';
const newServer = (): Server => createServer((socket) => socket.end());

async function register(id: string, port: number): Promise<void> {
  const endpoints = [{ name: 'main', protocol: 'tcp', address: '127.0.0.1', port }];
  const check = { kind: 'tcp', intervalMs: 1_000 } as const;
  await client.register({ instance: { service, id, endpoints, check }, lifetime: { persistent: true } });
}

/** Waits until the report of an instance is as wanted, and returns it. */
function reported(id: string, isWanted: (report: InstanceReport) => boolean): Promise<InstanceReport> {
  return cluster.clock.advanceUntil(async () => {
    const { instances } = await client.explain(service, { id });
    return must(instances.find(isWanted), `the wanted report among ${JSON.stringify(instances)}`);
  }, 250);
}

it('an instance is callable while its port accepts connections', async () => {
  const stopped = newServer();
  const port = await listen(stopped);
  await register('kept', await listen(newServer()));
  await register('stopped', port);
  for (const id of ['kept', 'stopped']) await reported(id, ({ instance }) => instance.callable);
  stopped.close();
  await reported('stopped', ({ instance }) => !instance.callable);
  const resolved = await client.resolve(service);
  expect(resolved.endpoints.map(({ id }) => id)).toEqual(['kept']);
  await listen(newServer(), port);
  await reported('stopped', ({ instance }) => instance.callable);
});

it('members do not check their own ports, and say so', async () => {
  await register('member', cluster.member().client);
  const { checks, instance } = await reported('member', (report) => report.checks.length > 0);
  expect(checks[0]).toMatchObject({ refused: 'port of a member' });
  expect(instance).toMatchObject({ callable: false, condition: { failure: 'pending' } });
});
