import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { everyService } from '../../../src/domain/instances/host.ts';
import {
  allDrains,
  drainTableName,
  type DrainCommand,
  encodeDrainCommand,
} from '../../../src/core/state-machine/tables/drain-table.ts';
import { encodePolicyCommand, policyTableName } from '../../../src/core/state-machine/tables/policy-table.ts';
import type { VersionShare } from '../../../src/domain/routing/guarded-route.ts';
import { storedRouteOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { CheckedCluster } from '../../kit/support/health/checked-cluster.ts';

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

it('marks the instances that a member left unmarked, and unmarks them when the drain ends', async () => {
  await put(0);
  await until(true);
  await change({ kind: 'remove', ...service, selector });
  expect(drained()).toEqual([true, true]);
  await until(false);
});

it('a new leader completes the marking that the old one began', async () => {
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

describe('the drain of a whole host', () => {
  const host = { ...everyService, selector: { kind: 'host', value: '10.0.0.1' } } as const;
  const putHost = (ttlMs: number): Promise<void> => change({ kind: 'put', ...host, reason: '', identity: '', ttlMs });

  it('is marked by the leader, and unmarked when it ends or expires', async () => {
    await putHost(0);
    await until(true);
    await cluster.run(10_000);
    await change({ kind: 'remove', ...host });
    expect(drained()).toEqual([true, true]);
    await until(false);
    await putHost(8_000);
    await until(true);
    await until(false);
  });

  it('is unmarked by a new leader', async () => {
    await putHost(0);
    await until(true);
    await change({ kind: 'remove', ...host });
    const former = await cluster.leader();
    cluster.crash(former);
    await cluster.leader();
    expect(drained()).toEqual([true, true]);
    await until(false);
    await cluster.start(former);
    await cluster.leader();
  });
});

it('a drain expires after its TTL, never before', async () => {
  const startMs = cluster.clock.monotonicMs();
  await put(8_000);
  await until(true);
  await until(false);
  const tookMs = cluster.clock.monotonicMs() - startMs;
  expect(tookMs).toBeGreaterThanOrEqual(8_000);
  expect(tookMs).toBeLessThan(10_100);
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

it.each([3_000, 20_000])('a drain of %d ms lasts its full TTL after a slow commit', async (ttlMs) => {
  const leader = await cluster.leader();
  const followers = cluster.members.filter(({ id }) => id !== leader);
  const releases = await Promise.all(followers.map(({ id }) => cluster.holdLog(id)));
  const write = (command: DrainCommand): Promise<unknown> =>
    cluster
      .execute(leader, { kind: 'change-table', table: drainTableName, command: encodeDrainCommand(command) })
      .catch(() => {});
  const isInForce = (): boolean => [...allDrains(cluster.replica(leader).state.table(drainTableName))].length > 0;
  void write({ kind: 'put', ...service, selector, reason: 'test', identity: 'anonymous', ttlMs });
  await cluster.run(6_000);
  // Its entry carries the time that has passed.
  void write({ kind: 'remove', ...service, service: 'other', selector });
  await cluster.run(100);
  expect(isInForce()).toBe(false);
  for (const release of releases) release();
  await cluster.until('the drain', () => isInForce() || undefined, 5_000);
  const startMs = cluster.clock.monotonicMs();
  await cluster.until('its end', () => !isInForce() || undefined, ttlMs + 3_000);
  expect(cluster.clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(ttlMs);
});

it('a new leader does not restart a long drain', async () => {
  await put(100_000);
  await cluster.run(95_000);
  await cluster.add('three', 3, undefined);
  const former = await cluster.leader();
  cluster.crash(former);
  await cluster.leader();
  expect(drained()).toEqual([true, true]);
  await cluster.run(45_000);
  expect(drained()).toEqual([false, false]);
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
