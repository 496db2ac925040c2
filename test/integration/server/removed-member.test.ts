import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 80 }];

it('sends its sessions to other members as soon as it is removed', async () => {
  // A removed member stays for an election timeout: long enough here to see that nobody waits for its end.
  const cluster = await startCluster({ size: 3 });
  const leader = await cluster.leader();
  const [gone = '', other = ''] = cluster.members.map(({ id }) => id).filter((id) => id !== leader);
  const client = cluster.client({ servers: [gone, other, leader].map((id) => cluster.addressOf(id)), spread: false });
  const streams = async (): Promise<number> => Number((await cluster.statusOf(gone, 10_000))?.sessionStreams);
  for (let i = 0; i < 12; i++) {
    await client.openSession({ ttlMs: 20_000 }).register({ service: 's', id: `${i}`, endpoints });
  }
  expect(await streams()).toBeGreaterThan(0);
  await client.cluster.removeMember({ memberId: gone });
  await until(async () => {
    const left = await streams();
    expect(cluster.isRunning(gone)).toBe(true);
    return left === 0;
  }, 'no session on the removed member');
});
