// Real members with TLS, one of which loses its disk while clients write.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { makeTls } from '../../kit/cluster/tls-files.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

const endpoints = [{ name: 'main', protocol: 'tcp', address: '127.0.0.1', port: 80 }];

it('a member that lost its disk rejoins as a voter automatically, and no acknowledged write is lost', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-rejoin-'));
  const members = await planMembers(3);
  const { configurations, client: files } = await makeTls(join(directory, 'tls'), members);
  const configuration = new Map([...configurations].map(([id, tls]) => [id, `rejoin: true\n${tls}`]));
  const cluster = new Cluster({ directory, members, configuration });
  const tls = { ca: files.ROLLCALL_CA, certificate: files.ROLLCALL_CERTIFICATE, key: files.ROLLCALL_KEY };
  const client = new RollcallClient({ servers: cluster.clientAddresses, tls, callTimeoutMs: 60_000 });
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
  try {
    cluster.startAll();
    const leader = await cluster.leader(60_000);
    const [lost = '', other = ''] = members.map(({ id }) => id).filter((id) => id !== leader);
    const writing = write();
    await until(async () => written.length > 10 || undefined, 'the first writes');
    await cluster.kill(lost, 'SIGKILL');
    rmSync(cluster.dataDirectoryOf(lost), { recursive: true });
    cluster.start(lost);
    const isBack = async (): Promise<string | undefined> => (await voters()).find((id) => id.startsWith(`${lost}.`));
    const id = await until(isBack, 'its vote');
    expect(await voters()).toEqual([id, ...members.map((one) => one.id).filter((one) => one !== lost)].sort());
    const flags = Object.entries(tls).flatMap(([name, path]) => [`--${name}`, path]);
    const removal = await cli('cluster', 'remove', lost, '--server', cluster.clientAddresses.join(','), ...flags);
    expect([removal.exitCode, removal.stderr]).toEqual([6, expect.stringContaining(`cluster remove ${id}`)]);
    // Now nothing is written without it.
    await cluster.kill(other, 'SIGKILL');
    const before = written.length;
    await until(async () => written.length > before + 10 || undefined, 'writes with its vote');
    await cluster.kill(lost, 'SIGTERM');
    cluster.start(lost);
    const again = written.length;
    await until(async () => written.length > again + 10 || undefined, 'writes after its restart');
    isOver = true;
    await writing;
    expect(await isBack()).toBe(id);
    const { instances } = await client.discover({ service: 'web', pageSize: 1_000 });
    const found = new Set(instances.map((one) => one.id));
    expect(written.filter((one) => !found.has(one))).toEqual([]);
  } finally {
    isOver = true;
    client.close();
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
});
