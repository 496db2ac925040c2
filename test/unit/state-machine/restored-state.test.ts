import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { accessTableName, encodeAccessCommand, tokensIn } from '../../../src/core/state-machine/tables/access-table.ts';
import { encodeKeyCommand, type KeyCommand } from '../../../src/core/state-machine/tables/config-commands.ts';
import {
  configKeyIn,
  configVersionsIn,
  encodeConfigCommand,
  heldScope,
} from '../../../src/core/state-machine/tables/config-table.ts';
import { keySessionsIn } from '../../../src/core/state-machine/tables/key-sessions.ts';
import {
  encodeLockCommand,
  leaseScope,
  lockIn,
  lockTableName,
  waitersIn,
} from '../../../src/core/state-machine/tables/lock-table.ts';
import {
  type RestoredStateOptions,
  RestoredState,
} from '../../../src/core/state-machine/persistence/restored-state.ts';
import type { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { metaOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { golden } from '../../kit/project/golden.ts';
import { Driver, nameOf, register, reload, specBytes, start, write } from '../../kit/support/state-machine/driver.ts';

const lock = { namespace: 'default', name: 'job' } as const;
/** Offset added to lease ids. The old cluster's first lease is 2. */
const shift = 2 ** 40;
const order: RestoredStateOptions = {
  revision: 2 ** 50,
  featureLevel: 8,
  firstLeaseId: shift + 2,
  revokesTokens: false,
};

/** Leases 2 (holds the lock and an instance), 3 (waits for it), 4 (of an instance), and a session, 5. */
function formerCluster(): Driver {
  const driver = new Driver();
  driver.raiseLevel(8);
  const lockCall = { ...lock, identity: 'cert:a', origin: 'o', reason: '', call: 1, waits: true } as const;
  for (let i = 0; i < 3; i += 1) driver.apply({ kind: 'grant-lease', ttlMs: 20_000 });
  for (const leaseId of [2, 3]) {
    const command = encodeLockCommand({ kind: 'lock', ...lockCall, leaseId });
    driver.apply({ kind: 'change-table', table: lockTableName, command });
  }
  driver.apply(register(nameOf('of-2'), { lifetime: { kind: 'lease', leaseId: 2 } }), { requestId: 'once' });
  driver.apply({ kind: 'revoke-lease', leaseId: 1 });
  driver.apply(register(nameOf('own'), { lifetime: { kind: 'ttl', ttlMs: 900_000 } }));
  driver.apply({ kind: 'open-session', ttlMs: 9_000 });
  driver.apply(write(5, 1, [start('s')]));
  driver.apply(register(nameOf('stays')));
  const token = { kind: 'put-token', hash: 'ab'.repeat(32), name: 'ci', createdBy: 'o', createdMs: 1, expiresMs: 0 };
  const role = { kind: 'put-role', name: 'web', rules: [], identities: ['token:ci'] };
  for (const change of [token, role] as const) {
    const command = encodeAccessCommand(change as Parameters<typeof encodeAccessCommand>[0]);
    driver.apply({ kind: 'change-table', table: accessTableName, command });
  }
  const put = { kind: 'put', key: 'web/timeout', value: specBytes('5s'), flags: 0, isSecret: false } as const;
  const command = encodeConfigCommand({ namespace: 'default', compare: [], then: [put], otherwise: [] });
  driver.apply({ kind: 'change-table', table: 'config', command });
  return driver;
}

function restoredFrom(from: Pick<Driver, 'state' | 'flush'>, change: Partial<RestoredStateOptions> = {}) {
  const restored = new RestoredState(from.state, { ...order, ...change });
  const counters = restored.counters();
  const records = new Map([[counters.key, counters.value]]);
  for (const [key, value] of from.flush()) {
    const record = restored.changed({ key, value });
    if (record !== undefined) records.set(record.key, record.value);
  }
  return records;
}

const loaded = (records: ReadonlyMap<string, Uint8Array>, { revision }: { readonly revision: number }): RegistryState =>
  reload(records, { index: 30, term: 2, revision }).state;

describe('a restored state', () => {
  it('has all instances, keys, roles and tokens, and a revision above all before', () => {
    const driver = formerCluster();
    const state = loaded(restoredFrom(driver), order);
    expect(state.position).toMatchObject({ revision: order.revision });
    expect([state.restored?.revision, state.featureLevel]).toEqual([order.revision, 8]);
    const { views } = state.views('default', 'web', '', 100, 1_000_000);
    const leases = views.map((view) => metaOf(view).leaseId);
    expect(leases).toEqual([shift + 2, shift + 4, shift + 5, 0]);
    expect(configVersionsIn(state.table('config'), 'default', 'web/timeout')).toHaveLength(1);
    expect([...tokensIn(state.table('access'))]).toHaveLength(1);
    const before = driver.state.view('default', 'web', 'stays');
    expect(state.view('default', 'web', 'stays')).toEqual(before);
  });

  it('renumbers leases, and gives those with instances at least ten minutes', () => {
    const driver = formerCluster();
    const state = loaded(restoredFrom(driver), order);
    for (let leaseId = 1; leaseId <= 6; leaseId += 1) expect(state.lease(leaseId)).toBeUndefined();
    const found = state.liveLeases(0, 10).map(({ instances, leaseId, ttlMs }) => [leaseId - shift, instances, ttlMs]);
    expect(found).toEqual([
      [2, 1, 600_000],
      [3, 0, 20_000],
      [4, 1, 900_000],
      [5, 1, 600_000],
    ]);
    expect(state.nextLeaseId).toBe(shift + 6);
    expect(state.counts().sessions).toBe(0);
  });

  it('keeps lock holders and their tokens, but drops waiters', () => {
    const driver = formerCluster();
    const state = loaded(restoredFrom(driver), order);
    const table = state.table(lockTableName);
    const before = must(lockIn(driver.state.table(lockTableName), lock), 'lock');
    expect(lockIn(table, lock)).toMatchObject({ fence: before.fence, holder: { leaseId: shift + 2 } });
    expect([...waitersIn(table, lock)]).toEqual([]);
    expect([...table.records(leaseScope(shift + 2))]).toHaveLength(1);
    expect([...table.records(leaseScope(shift + 3))]).toEqual([]);
  });

  it('renumbers Consul sessions and lets them expire, even those without a TTL', () => {
    const driver = formerCluster();
    const session = { namespace: 'default', lockDelayMs: 0, deletesKeys: true, about: '{}' };
    const command = (change: KeyCommand): void => {
      const body = { kind: 'change-table', table: 'config', command: encodeKeyCommand(change) } as const;
      expect(driver.apply(body).result.kind).toBe('table-changed');
    };
    for (const [leaseId, ttlMs] of [
      [2, 10_000],
      [3, 0],
    ] as const) {
      command({ kind: 'open-session', leaseId, ttlMs, ...session });
      const lockKey = { kind: 'lock', key: `job${leaseId}`, value: specBytes(''), flags: 0, leaseId } as const;
      command({ kind: 'steps', namespace: 'default', locksFromMs: 0, revisionMin: 0, steps: [lockKey] });
    }
    const table = loaded(restoredFrom(driver), order).table('config');
    expect([...keySessionsIn(table)]).toMatchObject([
      { leaseId: shift + 2, ttlMs: 10_000 },
      { leaseId: shift + 3, ttlMs: 30_000 },
    ]);
    for (const leaseId of [2, 3]) {
      expect(configKeyIn(table, 'default', `job${leaseId}`)?.hold).toEqual({ leaseId: shift + leaseId, lockIndex: 1 });
      expect([...table.records(heldScope(shift + leaseId))]).toMatchObject([{ id: `default/job${leaseId}` }]);
    }
  });

  it('serves no history from the old cluster', () => {
    const driver = formerCluster();
    const state = loaded(restoredFrom(driver), order);
    expect(state.historyFloor).toBe(order.revision);
    expect(state.table('config').floor).toBe(order.revision);
  });

  it('has no token if they are revoked, and keeps the roles', () => {
    const driver = formerCluster();
    const records = restoredFrom(driver, { revokesTokens: true });
    const table = loaded(records, order).table('access');
    expect([...tokensIn(table)]).toEqual([]);
    expect([...table.records('role')]).toHaveLength(1);
  });

  it('accepts commands, persists, and can be restored again', () => {
    const first = formerCluster();
    const state = loaded(restoredFrom(first), order);
    const store = new Map(restoredFrom(first));
    const driver = new Driver();
    const flush = (): ReadonlyMap<string, Uint8Array> => {
      for (const { key, value } of state.freeze().changes()) {
        if (value === undefined) store.delete(key);
        else store.set(key, Uint8Array.from(value));
      }
      state.releaseFrozen();
      return store;
    };
    driver.apply({ kind: 'revoke-lease', leaseId: shift + 2 });
    driver.apply(register(nameOf('late')));
    for (const { data } of driver.entries) state.apply({ index: state.position.index + 1, term: 2, data });
    expect(metaOf(must(state.view('default', 'web', 'late'), 'late')).incarnation).toBeGreaterThan(order.revision);
    const { state: again, stateHash } = reload(flush(), state.position);
    expect(stateHash).toBe(state.stateHash());
    expect(again.restored?.revision).toBe(order.revision);
    const next = { ...order, revision: 2 ** 51, firstLeaseId: 2 ** 33 };
    const twice = loaded(restoredFrom({ state, flush }, next), next);
    expect(twice.restored?.revision).toBe(2 ** 51);
    expect(twice.counts()).toMatchObject({ instances: 4 });
  });

  it('converts records of the first version to the current level', () => {
    const first = new Driver();
    first.apply({ kind: 'grant-lease', ttlMs: 20_000 });
    first.apply(register(nameOf('leased'), { lifetime: { kind: 'lease', leaseId: 1 } }));
    first.apply(register(nameOf('stays')));
    const records = new Map(restoredFrom(first, { firstLeaseId: shift + 1 }));
    const state = loaded(records, order);
    expect([first.state.featureLevel, state.featureLevel, state.counts().instances]).toEqual([1, 8, 2]);
    const later = new Driver();
    later.raiseLevel(8);
    const before = later.entries.length;
    later.apply(register(nameOf('stays'), { lifetime: { kind: 'ttl', ttlMs: 900_000 } }));
    later.apply({ kind: 'revoke-lease', leaseId: shift + 1 });
    later.apply({ kind: 'open-session', ttlMs: 9_000 });
    for (const { data } of later.entries.slice(before)) {
      state.apply({ index: state.position.index + 1, term: 2, data });
    }
    for (const { key, value } of state.freeze().changes()) {
      if (value === undefined) records.delete(key);
      else records.set(key, Uint8Array.from(value));
    }
    state.releaseFrozen();
    expect(state.view('default', 'web', 'leased')).toBeUndefined();
    expect(reload(records, state.position).stateHash).toBe(state.stateHash());
  });

  it('keeps its stored format', () => {
    const driver = formerCluster();
    const records = restoredFrom(driver);
    const kept = golden('state-restored-v8.hex', new Map([...records].toSorted(([a], [b]) => (a < b ? -1 : 1))));
    expect(loaded(kept, order).restored?.revision).toBe(order.revision);
  });
});
