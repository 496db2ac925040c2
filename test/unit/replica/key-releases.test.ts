import { expect, it } from 'vitest';
import { encodeKeyCommand, type KeyCommand } from '../../../src/core/state-machine/tables/config-commands.ts';
import { configKeyIn } from '../../../src/core/state-machine/tables/config-table.ts';
import { keySessionsIn } from '../../../src/core/state-machine/tables/key-sessions.ts';
import type { CommandBody } from '../../../src/core/state-machine/types.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { othersOf, started } from './cluster-helpers.ts';

it('the keys of a session are free once it has ended, even if the leader fails before that', async () => {
  const cluster = new MemoryCluster();
  const leader = await started(cluster);
  const [other = ''] = othersOf(cluster, leader);
  const { state } = cluster.replica(other);
  await cluster.until('the level of sessions', () => state.featureLevel >= 8 || undefined);
  const run = (body: CommandBody) => cluster.outcome(cluster.execute(other, body));
  const change = (command: KeyCommand) =>
    run({ kind: 'change-table', table: 'config', command: encodeKeyCommand(command) });
  const leases: number[] = [];
  for (const key of ['a', 'b']) {
    const granted = await run({ kind: 'grant-lease', ttlMs: 60_000 });
    const leaseId = granted.kind === 'lease-granted' ? granted.leaseId : 0;
    leases.push(leaseId);
    const session = { leaseId, namespace: 'default', ttlMs: 30_000, lockDelayMs: 0, deletesKeys: true, about: '' };
    await change({ kind: 'open-session', ...session });
    const steps = [{ kind: 'lock', key, value: new Uint8Array(0), flags: 0, leaseId }] as const;
    await change({ kind: 'steps', namespace: 'default', locksFromMs: 0, revisionMin: 0, steps });
  }
  const [a = 0, b = 0] = leases;
  const table = state.table('config');
  const freed = (key: string): Promise<true> =>
    cluster.until(`${key} to be free`, () => configKeyIn(table, 'default', key) === undefined || undefined);
  await run({ kind: 'revoke-lease', leaseId: a });
  await freed('a');
  expect(configKeyIn(table, 'default', 'b')?.hold?.leaseId).toBe(b);

  // All members apply the revocation, but the leader is lost before its next command is applied.
  const ended = run({ kind: 'revoke-lease', leaseId: b });
  await cluster.until('the end', () => state.lease(b) === undefined || undefined);
  cluster.crash(leader);
  await ended;
  expect(configKeyIn(table, 'default', 'b')?.hold?.leaseId).toBe(b);
  await freed('b');
  expect([...keySessionsIn(table)]).toEqual([]);
  await cluster.stop();
});
