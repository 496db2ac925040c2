// Sessions and watches while a member is killed or frozen.
import { beforeEach, expect, it } from 'vitest';
import type { ClientError } from '../../../src/client/client-error.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { eventsOf, instanceOf, open } from '../../kit/support/client/sessions.ts';

const cluster = await startCluster({ size: 3, processes: true });
const client = () => cluster.client();

beforeEach(async () => {
  cluster.startAll();
  await cluster.whole();
});

/** Twenty sessions of ten instances each, spread over all members, and their watcher. */
async function startFleet(service: string) {
  const from = client();
  const trouble: ClientError[] = [];
  const sessions = Array.from({ length: 20 }, () => open(from, { onTrouble: (error) => trouble.push(error) }));
  const incarnations = new Map<string, number>();
  await Promise.all(
    sessions.map(async ({ session }, s) => {
      for (let i = 0; i < 10; i++)
        incarnations.set(`${s}-${i}`, (await session.register(instanceOf(service, `${s}-${i}`))).incarnation);
    }),
  );
  const events = await eventsOf(client(), service);
  /** Resolves when every session has had a write confirmed. The writes change nothing. */
  const confirm = () => Promise.all(sessions.map(({ session }, s) => session.update(instanceOf(service, `${s}-0`))));
  const expectUnchanged = async (): Promise<void> => {
    const { instances } = await client().discover({ service });
    expect(new Map(instances.map(({ id, incarnation }) => [id, incarnation]))).toEqual(incarnations);
    for (const { session, told } of sessions)
      expect([session.state, told]).toEqual(['live', { lost: [], restored: [] }]);
    expect(events).toEqual([]);
  };
  return { confirm, expectUnchanged, trouble };
}

it('keeps everything registered without any event while the leader is killed', async () => {
  const { confirm, expectUnchanged } = await startFleet('failover');
  await cluster.kill(await cluster.leader(), 'SIGKILL');
  await confirm();
  await expectUnchanged();
});

it('keeps everything registered without any event while a member is stalled', async () => {
  const { confirm, expectUnchanged, trouble } = await startFleet('standstill');
  const follower = (await cluster.leader()) === 'a' ? 'b' : 'a';
  // The member stops responding, but its connections stay open.
  cluster.signal(follower, 'SIGSTOP');
  await confirm().finally(() => cluster.signal(follower, 'SIGCONT'));
  expect(trouble.length).toBeGreaterThan(0);
  await expectUnchanged();
});

it('watches with a filter, acknowledges batches, and resumes when the member is killed', async () => {
  const service = 'filtered';
  const { session } = open(client());
  const set = client().watchSet({ service, filter: { tags: ['canary'] } });
  await session.register(instanceOf(service, '1', { tags: ['canary'] }));
  await set.ready();
  await until(() => set.instances.size === 1, 'the instance');
  await session.update(instanceOf(service, '1', { tags: [] }));
  await until(() => set.instances.size === 0, 'it leaves');
  const trouble: string[] = [];
  const acknowledged = client().watch({ service, onInterrupted: ({ reason }) => trouble.push(reason) });
  await acknowledged.next();
  for (let i = 0; i < 20; i++) {
    await session.update(instanceOf(service, '1', { version: String(i) }));
    await acknowledged.next();
    await sleep(20);
  }
  await cluster.kill(await cluster.leader(), 'SIGKILL');
  await session.update(instanceOf(service, '1', { tags: ['canary'] }));
  await acknowledged.next();
  await until(() => set.instances.size === 1, 'the set goes on');
  await session.deregister({ service, id: '1' });
  await acknowledged.next();
  expect(trouble.every((reason) => reason === 'BROKEN' || reason === 'UNREACHABLE')).toBe(true);
  await expect.poll(() => set.ageMs).toBeLessThan(10_000);
});
