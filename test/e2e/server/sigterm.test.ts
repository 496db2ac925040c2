// A member is stopped under client load: no call in flight is lost, and the clients fail over.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RollcallClient } from '../../../src/client/client.ts';

let directory: string;
let cluster: Cluster;
let client: RollcallClient;
afterEach(async () => {
  client.close();
  await cluster.stop();
  rmSync(directory, { recursive: true, force: true });
});

const endpoints = [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port: 80 }];

describe('SIGTERM', () => {
  it('lets clients fail over, loses no write, and exits with 0', async () => {
    directory = mkdtempSync(join(tmpdir(), 'rollcall-sigterm-'));
    cluster = new Cluster({ directory, members: await planMembers(3) });
    cluster.startAll();
    const leader = await cluster.leader(50_000);
    // Stopping the leader is the hardest case, so the client connects to it first.
    const servers = cluster.members
      .toSorted((a, b) => Number(b.id === leader) - Number(a.id === leader))
      .map(({ client: port }) => `127.0.0.1:${port}`);
    client = new RollcallClient({ servers, spread: false, callTimeoutMs: 30_000 });
    const watch = client.watch({ namespace: 'stop', service: 's' });
    const kinds: string[] = [];
    const read = (async (): Promise<void> => {
      for await (const { kind } of watch) kinds.push(kind);
    })();
    let stopping = false;
    const acknowledged: string[] = [];
    const lane = async (name: string): Promise<void> => {
      for (let i = 0; !stopping; i++) {
        const id = `${name}-${i}`;
        const instance = { namespace: 'stop', service: 's', id, endpoints };
        await client.register({ instance, lifetime: { persistent: true } });
        acknowledged.push(id);
      }
    };
    const lanes = Promise.all(['a', 'b', 'c', 'd'].map((name) => lane(name)));
    // A failure surfaces where the promise is awaited.
    lanes.catch(() => {});
    await until(async () => (acknowledged.length >= 50 ? true : undefined), 'fifty writes');
    expect(await cluster.kill(leader, 'SIGTERM')).toBe(0);
    const then = acknowledged.length;
    await until(async () => (acknowledged.length >= then + 20 ? true : undefined), 'writes after the stop');
    stopping = true;
    await lanes;
    await until(async () =>
      acknowledged.every((id) => watch.instances.has(`s/${id}`)) ? true : undefined, 'the watch to hold them all');
    // The watch resumed without a new snapshot.
    expect(kinds.filter((kind) => kind === 'snapshot' || kind === 'reset')).toEqual(['snapshot']);
    const found = await client.discover({ namespace: 'stop', service: 's' });
    expect(found.instances.map(({ id }) => id).toSorted()).toEqual(acknowledged.toSorted());
    watch.close();
    await read;
  });
});
