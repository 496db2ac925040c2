import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { slowElections } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RollcallClient } from '../../../src/client/client.ts';

const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 80 }];

it('sends its sessions to other members as soon as it is removed', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-removed-'));
  // A removed member stays for an election timeout: long enough here to see that nobody waits for its end.
  const cluster = new Cluster({ directory, members: await planMembers(3), configuration: slowElections });
  let client: RollcallClient | undefined;
  try {
    cluster.startAll();
    const leader = await cluster.leader(60_000);
    await cluster.whole(60_000);
    const position = cluster.members.findIndex(({ id }) => id !== leader);
    const gone = cluster.members[position]?.id ?? '';
    const addresses = cluster.clientAddresses;
    const servers = [...addresses.slice(position), ...addresses.slice(0, position)];
    client = new RollcallClient({ servers, spread: false });
    const streams = async (): Promise<number> =>
      Number((await cluster.statusOf(gone, 10_000))?.sessionStreams ?? Number.NaN);
    for (let i = 0; i < 12; i++) {
      await client.openSession({ ttlMs: 20_000 }).register({ service: 's', id: `${i}`, endpoints });
    }
    expect(await streams()).toBeGreaterThan(0);
    await client.cluster.removeMember({ memberId: gone });
    await until(async () => {
      const left = await streams();
      expect(cluster.isRunning(gone)).toBe(true);
      return left === 0 ? true : undefined;
    }, 'no session on the removed member');
  } finally {
    client?.close();
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
});
