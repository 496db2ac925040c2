// Real members with TLS, one of which loses its disk while clients write.
import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { fastElections, startCluster } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const endpoints = [{ name: 'main', protocol: 'tcp', address: '127.0.0.1', port: 80 }];

it('a member that lost its disk rejoins as a voter automatically, and no acknowledged write is lost', async () => {
  const cluster = await startCluster({
    size: 3,
    processes: true,
    tls: true,
    configuration: `${fastElections}rejoin: true`,
  });
  const client = cluster.client();
  const voters = async (): Promise<string[]> => {
    const { members: all } = await client.cluster.members();
    return all.filter(({ kind }) => kind === 'voter').map(({ memberId }) => memberId);
  };
  const written: string[] = [];
  let isOver = false;
  const write = async (): Promise<void> => {
    while (!isOver) {
      const id = `i-${written.length}`;
      await client.register({ instance: { service: 'web', id, endpoints }, lifetime: { persistent: true } });
      written.push(id);
    }
  };
  const leader = await cluster.leader();
  const [lost = '', other = ''] = cluster.members.map(({ id }) => id).filter((id) => id !== leader);
  const writing = write();
  await until(() => written.length > 10, 'the first writes');
  await cluster.kill(lost, 'SIGKILL');
  rmSync(cluster.dataDirectoryOf(lost), { recursive: true });
  cluster.start(lost);
  const isBack = async (): Promise<string | undefined> => (await voters()).find((id) => id.startsWith(`${lost}.`));
  const id = await until(isBack, 'its vote');
  expect(await voters()).toEqual([id, leader, other].sort());
  const removal = await cluster.cli(`cluster remove ${lost}`);
  expect([removal.exitCode, removal.stderr]).toEqual([6, expect.stringContaining(`cluster remove ${id}`)]);
  // Now nothing is written without it.
  await cluster.kill(other, 'SIGKILL');
  const before = written.length;
  await until(() => written.length > before + 10, 'writes with its vote');
  await cluster.kill(lost, 'SIGTERM');
  cluster.start(lost);
  const again = written.length;
  await until(() => written.length > again + 10, 'writes after its restart');
  isOver = true;
  await writing;
  expect(await isBack()).toBe(id);
  const { instances } = await client.discover({ service: 'web', pageSize: 1_000 });
  const found = new Set(instances.map((one) => one.id));
  expect(written.filter((one) => !found.has(one))).toEqual([]);
});
