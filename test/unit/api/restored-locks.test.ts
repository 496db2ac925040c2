import { expect, it, vi } from 'vitest';
import { SeededRandom } from '../../../src/base/random.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';
import { Admission } from '../../../src/registry/api/admission.ts';
import { KeysApi } from '../../../src/registry/api/config/keys-api.ts';
import { LocksApi, restoredPauseMs } from '../../../src/registry/api/locks/locks-api.ts';
import { RetriedWrites } from '../../../src/registry/api/retried-writes.ts';
import { ConfigDouble } from '../../kit/doubles/config-double.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { ReplicaDouble } from '../../kit/doubles/replica-double.ts';
import { caller } from '../../kit/doubles/traffic-double.ts';

async function restoredMember() {
  const { replica } = new ConfigDouble();
  const { clock, driver, state } = replica;
  driver.raiseLevel(9);
  vi.spyOn(state, 'restored', 'get').mockReturnValue(state.position);
  const parts = { replica, clock, admission: new Admission(), random: new SeededRandom(1), access: permissiveAccess() };
  const locks = new LocksApi({ ...parts, quotas: new Quotas() });
  const keys = new KeysApi({
    ...parts,
    writes: new RetriedWrites(parts),
    registry: { renewLease: vi.fn<() => never>() },
  });
  const namespace = 'default';
  const leaseId = await keys.openSession(
    { namespace, ttlMs: 0, lockDelayMs: 0, deletesKeys: false, about: '{}' },
    caller,
  );
  const lock = () =>
    locks.lock({ namespace, name: 'job', leaseId, reason: '', waitMs: 0 }, caller, new AbortController().signal);
  const step = { kind: 'lock', key: 'job', value: new Uint8Array(), flags: 0, leaseId } as const;
  const lockKey = async () => (await keys.make({ namespace, steps: [step] }, caller)).failures;
  return { clock, lock, lockKey, replica, state };
}

it('grants locks a minute after a restore, even if replicated time has not advanced', async () => {
  const { clock, lock, lockKey, state } = await restoredMember();
  clock.advance(restoredPauseMs - 1);
  await expect(lock()).rejects.toThrow('restored a moment ago');
  expect(await lockKey()).toHaveLength(1);

  clock.advance(1);
  await expect(lock()).resolves.toHaveProperty('fence');
  expect(await lockKey()).toEqual([]);
  expect(state.position.replicatedTimeMs).toBeLessThan(restoredPauseMs);
});

it('grants no lock in that minute to a request that arrives before the snapshot', async () => {
  const { lock, lockKey, replica } = await restoredMember();
  const empty = vi.spyOn(replica, 'state', 'get').mockReturnValue(new ReplicaDouble().state);
  vi.spyOn(replica, 'readBarrier').mockImplementation(() => Promise.resolve().then(() => empty.mockRestore()));
  const [failures, error] = await Promise.all([lockKey(), lock().catch(String)]);
  expect(failures).toHaveLength(1);
  expect(error).toContain('restored a moment ago');
});
