// A member is stopped under client load: no call in flight is lost, and the clients fail over.
import { describe, expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const endpoints = [{ name: 'main', protocol: 'grpc', address: '127.0.0.1', port: 80 }];

describe('SIGTERM', () => {
  it('lets clients fail over, loses no write, and exits with 0', async () => {
    const cluster = await startCluster({ size: 3, processes: true });
    const leader = await cluster.leader();
    // Stopping the leader is the hardest case, so the client connects to it first.
    const servers = cluster.members
      .toSorted((a, b) => Number(b.id === leader) - Number(a.id === leader))
      .map(({ client: port }) => `127.0.0.1:${port}`);
    const client = cluster.client({ servers, spread: false });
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
    await until(() => acknowledged.length >= 50, 'fifty writes');
    expect(await cluster.kill(leader, 'SIGTERM')).toBe(0);
    const then = acknowledged.length;
    await until(() => acknowledged.length >= then + 20, 'writes after the stop');
    stopping = true;
    await lanes;
    await until(() => acknowledged.every((id) => watch.instances.has(`s/${id}`)), 'the watch to hold them all');
    // The watch resumed without a new snapshot.
    expect(kinds.filter((kind) => kind === 'snapshot' || kind === 'reset')).toEqual(['snapshot']);
    const found = await client.discover({ namespace: 'stop', service: 's' });
    expect(found.instances.map(({ id }) => id).toSorted()).toEqual(acknowledged.toSorted());
    watch.close();
    await read;
  });
});
