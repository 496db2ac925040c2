import { afterAll, beforeAll, expect, it } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { drainTableName, type DrainCommand, encodeDrainCommand } from '../../src/state-machine/drain-table.ts';
import { encodePolicyCommand, policyTableName, type VersionShare } from '../../src/state-machine/policy-table.ts';
import { storedRouteOf } from '../../src/state-machine/view-codec.ts';
import { CheckedCluster } from './checked-cluster.ts';

const cluster = new CheckedCluster();
const service = { namespace: 'default', service: 'web' };
const selector = { kind: 'all', value: '' } as const;

beforeAll(async () => {
  await cluster.startAll();
  await cluster.leader();
  await cluster.add('one', 1, undefined);
  await cluster.add('two', 2, undefined);
});
afterAll(() => cluster.stop());

/** Changes the drains, and leaves the instances as they are. */
async function change(command: DrainCommand): Promise<void> {
  const body = { kind: 'change-table', table: drainTableName, command: encodeDrainCommand(command) } as const;
  await cluster.outcome(cluster.execute(cluster.running, body));
}

function put(ttlMs: number): Promise<void> {
  return change({ kind: 'put', ...service, selector, reason: 'test', identity: 'anonymous', ttlMs });
}

const drained = (): boolean[] => ['one', 'two'].map((id) => cluster.condition(id)?.drain !== undefined);
const until = (isDrained: boolean): Promise<true> =>
  cluster.until(`drained: ${isDrained}`, () => drained().every((one) => one === isDrained) || undefined, 12_000);

it('instances that a member has left unmarked are marked, and unmarked with the end of the drain', async () => {
  await put(0);
  await until(true);
  await change({ kind: 'remove', ...service, selector });
  expect(drained()).toEqual([true, true]);
  await until(false);
});

it('the next leader finishes what the last one has begun', async () => {
  await put(0);
  await until(true);
  await change({ kind: 'remove', ...service, selector });
  const former = await cluster.leader();
  cluster.crash(former);
  await cluster.leader();
  expect(drained()).toEqual([true, true]);
  await until(false);
  await cluster.start(former);
  await cluster.leader();
});

it('a drain ends by itself after its time, never before', async () => {
  const startMs = cluster.clock.monotonicMs();
  await put(8_000);
  await until(true);
  await until(false);
  const tookMs = cluster.clock.monotonicMs() - startMs;
  expect(tookMs).toBeGreaterThanOrEqual(8_000);
  // It waits so long for a write of the drain that may have taken its time.
  const writeMsMax = 2 * cluster.replica(await cluster.leader()).electionTimeoutMs;
  expect(tookMs).toBeLessThan(10_000 + writeMsMax);
});

it('a drain that is the first write of a new leader lasts as long as any other', async () => {
  const former = await cluster.leader();
  cluster.crash(former);
  await cluster.leader();
  await cluster.run(10_000);
  const startMs = cluster.clock.monotonicMs();
  await put(7_000);
  await until(true);
  await until(false);
  expect(cluster.clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(7_000);
  await cluster.start(former);
});

it('without changes, nothing is written', async () => {
  await cluster.run(7_000);
  const { lastIndex } = cluster.replica(cluster.running).status();
  await cluster.run(7_000);
  expect(cluster.replica(cluster.running).status().lastIndex).toBe(lastIndex);
});

it('the next leader finishes the removal of a route, and then forgets it', async () => {
  const route = async (shares: readonly VersionShare[]): Promise<void> => {
    const command = encodePolicyCommand({
      kind: 'set',
      ...service,
      policy: { kind: 'route', shares, reviewAfterMs: 1 },
    });
    await cluster.outcome(cluster.execute(cluster.running, { kind: 'change-table', table: policyTableName, command }));
  };
  const state = () => must(cluster.member(cluster.running).replica, 'replica').state;
  const isMarked = (): boolean => storedRouteOf(must(state().view('default', 'web', 'one'), 'one')) !== undefined;
  await route([{ version: 'v2', percent: 10 }]);
  await cluster.until('the mark of the route', () => isMarked() || undefined, 12_000);
  await route([]);
  cluster.crash(await cluster.leader());
  await cluster.until('no record', () => state().table(policyTableName).count('route') === 0 || undefined, 20_000);
  expect(isMarked()).toBe(false);
});
