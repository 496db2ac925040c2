// Calls that need the current feature level, on a member that has just started.
import { expect, it } from 'vitest';
import { planCluster } from '../../kit/cluster/test-cluster.ts';

it('config writes and drains never fail permanently on a starting member or a new cluster', async () => {
  const cluster = await planCluster({ size: 3, processes: true });
  cluster.startAll();
  await cluster.leader();
  // The only address: nobody else can take the calls.
  const client = cluster.client({ servers: cluster.addressOf('a') });
  const change = async (i: number): Promise<void> => {
    await client.config.put('web/limit', `${i}`);
    await client.drain('web', { selector: { version: `${i % 9}` }, force: true });
  };
  await change(0);
  await cluster.ready();
  await cluster.kill('a', 'SIGKILL');
  cluster.start('a');
  for (let i = 1; i < 20; i++) await change(i);
  expect((await client.config.get('web/limit')).entry?.text).toBe('19');
});
