import { expect } from 'vitest';
import { type ProcessCluster, waitFor } from '../../kit/processes/process-cluster.ts';
import { onCluster, type Start, stepMs } from './example-cluster.ts';
import type { Command, Line } from './example-program.ts';

const ttlSeconds = 6;
const batchEvents: ReadonlySet<string> = new Set(['snapshot', 'delta', 'reset']);

/**
 * Runs an example against three real members, killing the leader and then each other member. The registration must
 * survive, and the watch must have no gaps or duplicates. A process paused for too long expires and re-registers.
 * SIGTERM deregisters.
 */
export function expectSurvival(command: Command): Promise<void> {
  return onCluster(command, survive);
}

async function survive(cluster: ProcessCluster, start: Start): Promise<void> {
  const watch = start('watch', 'shop');
  await watch.line('snapshot', stepMs);
  const first = start('register', 'shop', 'first', '127.0.0.1:50001', '--ttl', `${ttlSeconds}`, '--tag', 'blue');
  const registered = await first.line('registered', stepMs);
  await watch.line('put', stepMs, ({ id }) => id === 'first');
  await expectDiscovered(start, registered['incarnation']);

  const leader = await cluster.leader(stepMs);
  await loseMember(cluster, leader);
  const second = start('register', 'shop', 'second', '127.0.0.1:50002', '--ttl', `${ttlSeconds}`);
  await second.line('registered', stepMs);
  await watch.line('put', stepMs, ({ id }) => id === 'second');
  // The streams may have been on the others: each member is lost once.
  for (const { id } of cluster.members.filter((member) => member.id !== leader)) {
    await regainMembers(cluster);
    await loseMember(cluster, id);
  }

  // Nobody renews the second one for as long as an instance stays at all; the first one stays meanwhile.
  second.pause();
  await watch.line('delete', stepMs, ({ id }) => id === 'second');
  const lines = watch.lines.length;
  second.resume();
  await watch.line('put', stepMs, ({ id }) => id === 'second', lines);
  await second.terminated();
  await watch.line('delete', stepMs, ({ id }) => id === 'second', lines);
  await first.terminated();
  expect(first.lines.at(-1)).toEqual({ event: 'deregistered' });
  await watch.line('delete', stepMs, ({ id }) => id === 'first');
  expectExactly(watch.lines, registered['incarnation']);
}

async function expectDiscovered(start: Start, incarnation: unknown): Promise<void> {
  const blue = start('discover', 'shop', '--tag', 'blue');
  const red = start('discover', 'shop', '--tag', 'red');
  await blue.succeeded();
  await red.succeeded();
  const endpoints = ['main=grpc://127.0.0.1:50001'];
  expect(blue.lines).toMatchObject([
    { event: 'instance', id: 'first', endpoints, tags: ['blue'], incarnation },
    { event: 'discovered', instances: 1 },
  ]);
  expect(red.lines).toMatchObject([{ event: 'discovered', instances: 0 }]);
}

/** Kills a member without warning; resolves once the others have a leader. */
async function loseMember(cluster: ProcessCluster, id: string): Promise<void> {
  await cluster.kill(id, 'SIGKILL');
  await cluster.leader(stepMs);
}

/** Starts the member that was killed again; resolves once all of them know one leader. */
async function regainMembers(cluster: ProcessCluster): Promise<void> {
  cluster.startAll();
  await cluster.leader(stepMs);
  await waitFor('every member to be at the same revision', stepMs, async () => {
    const revisions = [...(await cluster.statuses()).values()].map((status) => status.revision);
    return revisions.length === cluster.members.length && new Set(revisions).size === 1 ? true : undefined;
  });
}

/** Expects one snapshot, contiguous batches, and each change exactly once. */
function expectExactly(lines: readonly Line[], incarnation: unknown): void {
  const batches = lines.filter(({ event }) => batchEvents.has(event));
  expect(batches[0]).toMatchObject({ event: 'snapshot', instances: 0 });
  expect(batches.slice(1).filter(({ event }) => event === 'snapshot' || event === 'reset')).toEqual([]);
  let revision = batches[0]?.['toRevision'];
  for (const batch of batches.slice(1)) {
    expect(batch['fromRevision']).toBe(revision);
    revision = batch['toRevision'];
  }
  const changes = lines.filter(({ event }) => !batchEvents.has(event));
  expect(changes).toMatchObject([
    { event: 'put', id: 'first', incarnation },
    { event: 'put', id: 'second' },
    { event: 'delete', id: 'second', cause: 'lease-expired' },
    { event: 'put', id: 'second' },
    { event: 'delete', id: 'second', cause: 'deregistered' },
    { event: 'delete', id: 'first', incarnation, cause: 'deregistered' },
  ]);
}
