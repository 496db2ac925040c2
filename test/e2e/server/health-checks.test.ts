// Real members check real ports on this machine.
import { type AddressInfo, createServer, type Server } from 'node:net';
import { afterAll, expect, inject, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import type { InstanceReport } from '../../../src/client/types.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const client = new RollcallClient({ servers: inject('members') });
const service = 'health-checks';

afterAll(() => client.close());

function listen(port = 0): Promise<Server> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.end());
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

async function register(id: string, port: number): Promise<void> {
  const endpoints = [{ name: 'main', protocol: 'tcp', address: '127.0.0.1', port }];
  const check = { kind: 'tcp', intervalMs: 1_000 } as const;
  await client.register({ instance: { service, id, endpoints, check }, lifetime: { persistent: true } });
}

/** Waits until the report of an instance is as wanted, and returns it. */
function reported(id: string, isWanted: (report: InstanceReport) => boolean): Promise<InstanceReport> {
  return until(async () => {
    const { instances } = await client.explain(service, { id });
    return instances.find(isWanted);
  }, `the report of ${id}`);
}

it('an instance is callable while its port accepts connections', async () => {
  const [kept, stopped] = [await listen(), await listen()];
  const { port } = stopped.address() as AddressInfo;
  await register('kept', (kept.address() as AddressInfo).port);
  await register('stopped', port);
  await reported('stopped', ({ checks }) => checks.length === 1);
  stopped.close();
  await reported('stopped', ({ instance }) => !instance.callable);
  const resolved = await client.resolve(service);
  expect(resolved.endpoints.map(({ id }) => id)).toEqual(['kept']);
  const again = await listen(port);
  await reported('stopped', ({ instance }) => instance.callable);
  again.close();
  kept.close();
});

it('members do not check their own ports, and say so', async () => {
  const port = Number(inject('members').split(',')[0]?.split(':')[1]);
  await register('member', port);
  const { checks, instance } = await reported('member', (report) => report.checks.length > 0);
  expect(checks[0]).toMatchObject({ refused: 'port of a member' });
  expect(instance.callable).toBe(true);
});
