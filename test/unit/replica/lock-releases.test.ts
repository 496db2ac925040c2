import { expect, it } from 'vitest';
import {
  encodeLockCommand,
  lockIn,
  lockTableName,
  waitersIn,
} from '../../../src/core/state-machine/tables/lock-table.ts';
import type { CommandBody } from '../../../src/core/state-machine/types.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { othersOf, started } from './cluster-helpers.ts';

const lock = { namespace: 'default', name: 'job' };

it('a lock passes on when the lease of its holder ends, even if the leader fails before that', async () => {
  const cluster = new MemoryCluster();
  const leader = await started(cluster);
  const [other = ''] = othersOf(cluster, leader);
  const { state } = cluster.replica(other);
  await cluster.until('the level of locks', () => state.featureLevel >= 7 || undefined);
  const run = (body: CommandBody) => cluster.outcome(cluster.execute(other, body));
  const leases: number[] = [];
  for (let i = 0; i < 4; i++) {
    const granted = await run({ kind: 'grant-lease', ttlMs: 60_000 });
    const leaseId = granted.kind === 'lease-granted' ? granted.leaseId : 0;
    leases.push(leaseId);
    const owner = { leaseId, identity: 'a', origin: 'o', reason: '' };
    const command = encodeLockCommand({ kind: 'lock', ...lock, ...owner, call: 1, waits: true });
    await run({ kind: 'change-table', table: lockTableName, command });
  }
  const [a = 0, b = 0, c = 0, d = 0] = leases;
  const table = state.table(lockTableName);
  const holds = (leaseId: number): Promise<true> =>
    cluster.until(`lease ${leaseId} to hold it`, () => lockIn(table, lock)?.holder.leaseId === leaseId || undefined);
  await holds(a);
  await run({ kind: 'revoke-lease', leaseId: a });
  await holds(b);
  await run({ kind: 'revoke-lease', leaseId: c });
  await cluster.until('no ended lease to wait', () => [...waitersIn(table, lock)].length === 1 || undefined);

  // All members apply the revocation, but the leader is lost before its next command is applied.
  const ended = run({ kind: 'revoke-lease', leaseId: b });
  await cluster.until('the end', () => state.lease(b) === undefined || undefined);
  cluster.crash(leader);
  await ended;
  expect(lockIn(table, lock)?.holder.leaseId).toBe(b);
  await holds(d);
  await cluster.stop();
});
