// Members reject what would bypass an enforced rule, or lock its callers out.
import { expect, it } from 'vitest';
import type { InstanceInput } from '../../../src/client/types.ts';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';

const cluster = await startCluster();
const client = cluster.client();
const lifetime = { persistent: true } as const;
const relayed = { 'rollcall-relay': 'loopback' };
const noRelay = /enforces a rule for its callers, but anybody could call \S+, since it has no relay; start it/;

function instanceOf(service: string, id: string, port: number, metadata = {}): InstanceInput {
  return { service, id, metadata, endpoints: [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }] };
}

const enforce = (service: string): Promise<string> =>
  cluster.must(`callers ${service} --mode enforce --allow web --force`);
const idsOf = async (service: string): Promise<string[]> =>
  (await client.discover({ service })).instances.map(({ id }) => id);

it('rejects a new instance without a relay on every path', async () => {
  await enforce('pay');
  const [bare, good] = [instanceOf('pay', 'bare', 1), instanceOf('pay', 'good', 2, relayed)];
  await expect(client.register({ instance: bare, lifetime })).rejects.toThrow(noRelay);
  await expect(client.batchRegister({ instances: [good, bare], lifetime })).rejects.toThrow(noRelay);
  await expect(client.openSession().register(bare)).rejects.toThrow(noRelay);
  const consul = await fetch(`${cluster.webOf()}/v1/agent/service/register`, {
    method: 'PUT',
    body: JSON.stringify({ Name: 'pay', ID: 'bare', Address: '127.0.0.1', Port: 1 }),
  });
  expect([consul.status, await consul.text()]).toEqual([400, expect.stringMatching(noRelay)]);
  const file = 'instances: [{ service: pay, id: bare, endpoints: [main=http://127.0.0.1:1] }]';
  expect(await cluster.cli('apply -f -', file)).toMatchObject({
    exitCode: exitCodes.usage,
    stderr: expect.stringMatching(noRelay) as string,
  });
  expect(await idsOf('pay')).toEqual([]);
});

it('lets no instance lose its relay, or add an endpoint without one', async () => {
  await enforce('tax');
  const { incarnation } = await client.register({ instance: instanceOf('tax', 'a', 1, relayed), lifetime });
  await expect(client.update({ instance: instanceOf('tax', 'a', 1), incarnation })).rejects.toThrow(noRelay);
  const partial = instanceOf('tax', 'b', 2, { ...relayed, 'rollcall-unrelayed': 'api' });
  await expect(client.register({ instance: partial, lifetime })).rejects.toThrow('add --relay api=PORT');
});

it('keeps an instance from before the rule at its address, and names it as a problem', async () => {
  await client.register({ instance: instanceOf('mail', 'fixed', 1), lifetime });
  let restored = 0;
  const session = client.openSession({ onRestored: ({ instances }) => (restored += instances) });
  await session.register(instanceOf('mail', 'live', 2));
  await enforce('mail');
  const { incarnation } = await client.register({
    instance: instanceOf('mail', 'fixed', 1, { changed: 'yes' }),
    lifetime,
  });
  await session.update(instanceOf('mail', 'live', 2, { changed: 'yes' }));
  await expect(client.update({ instance: instanceOf('mail', 'fixed', 3), incarnation })).rejects.toThrow(noRelay);

  // The session ends, as after a long outage, and the client restores its instance in a new one.
  await client.revokeLease({ leaseId: session.sessionId });
  await cluster.clock.advanceUntil(() => restored === 1);
  await eventually(async () => {
    await cluster.clock.advance(5_000);
    expect((await cluster.cli('problems')).stdout).toContain('instances of mail accept any caller');
  });
  expect(await idsOf('mail')).toEqual(['fixed', 'live']);
});

it('rejects `enforce` beside a TLS policy without a client certificate, in both orders', async () => {
  await cluster.must('secure db --trust ca');
  const rejected = {
    exitCode: exitCodes.conflict,
    stderr: expect.stringContaining('would reject its xDS callers') as string,
  };
  expect(await cluster.cli('callers db --mode enforce --allow web --force')).toMatchObject(rejected);
  await cluster.must('secure db --trust ca --client-certificate own');
  await enforce('db');
  expect(await cluster.cli('secure db --trust ca')).toMatchObject(rejected);
});
