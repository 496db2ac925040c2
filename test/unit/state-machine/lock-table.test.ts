import { beforeEach, describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../src/base/random.ts';
import {
  decodeLockResult,
  encodeLockCommand,
  leaseScope,
  type LockCommand,
  lockIn,
  type LockResult,
  locksIn,
  lockTableName,
  claimIn,
  waitersIn,
} from '../../../src/core/state-machine/tables/lock-table.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';
import { Driver, reload } from '../../kit/support/state-machine/driver.ts';

const at = (name: string) => ({ namespace: 'default', name });
let driver: Driver;

beforeEach(() => {
  driver = new Driver();
  driver.raiseLevel(7);
});

function change(command: LockCommand, term = 1): LockResult {
  const body = { kind: 'change-table', table: lockTableName, command: encodeLockCommand(command) } as const;
  const { result } = driver.apply(body, {}, { term });
  if (result.kind !== 'table-changed') throw new Error(`answered with ${result.kind}`);
  return decodeLockResult(result.result);
}

function grant(): number {
  const { result } = driver.apply({ kind: 'grant-lease', ttlMs: 10_000 });
  return result.kind === 'lease-granted' ? result.leaseId : 0;
}

function lock(leaseId: number, { call = 1, name = 'job', waits = true } = {}): LockResult {
  return change({ kind: 'lock', ...at(name), leaseId, call, waits, identity: 'cert:a', origin: 'o', reason: '' });
}

const unlock = (leaseId: number, call = 0): LockResult => change({ kind: 'unlock', ...at('job'), leaseId, call });
const table = () => driver.state.table(lockTableName);
const holder = (name = 'job'): number => lockIn(table(), at(name))?.holder.leaseId ?? 0;
const waiting = (name = 'job'): number[] => [...waitersIn(table(), at(name))].map(({ leaseId }) => leaseId);
const end = (leaseId: number): void => void driver.apply({ kind: 'revoke-lease', leaseId });

describe('a lock', () => {
  it('is granted in request order, with increasing fencing tokens', () => {
    const [a, b, c] = [grant(), grant(), grant()];
    const first = lock(a);
    expect(first.outcome).toBe('held');
    expect([lock(b), lock(c)].map(({ outcome }) => outcome)).toEqual(['waiting', 'waiting']);
    expect(waiting()).toEqual([b, c]);
    expect(unlock(a).outcome).toBe('released');
    const second = lockIn(table(), at('job'));
    expect(second).toMatchObject({ holder: { leaseId: b } });
    expect(second?.fence).toBeGreaterThan(first.fence);
    unlock(b);
    expect([holder(), waiting()]).toEqual([c, []]);
    unlock(c);
    expect([...table().records('held'), ...table().records('queue'), ...table().records(leaseScope(c))]).toEqual([]);
  });

  it('keeps the fencing token and queue position when a lease repeats its request', () => {
    const [a, b, c] = [grant(), grant(), grant()];
    const { fence } = lock(a);
    lock(b);
    lock(c);
    expect(lock(a, { call: 2 })).toEqual({ outcome: 'held', fence });
    expect(lock(b, { call: 2 }).outcome).toBe('waiting');
    expect(waiting()).toEqual([b, c]);
  });

  it('is not released by a superseded call of the same lease', () => {
    const [a, b] = [grant(), grant()];
    lock(a, { call: 1 });
    lock(a, { call: 2 });
    lock(b, { call: 3 });
    expect(unlock(a, 1).outcome).toBe('absent');
    expect(holder()).toBe(a);
    expect(unlock(a, 2).outcome).toBe('released');
    expect(holder()).toBe(b);
  });

  it('is denied if held and the caller will not wait, or if the lease is ended or unknown', () => {
    const [a, b] = [grant(), grant()];
    lock(a);
    expect(lock(b, { waits: false }).outcome).toBe('taken');
    expect(waiting()).toEqual([]);
    end(b);
    expect(lock(b).outcome).toBe('lease-absent');
    expect(lock(12_345).outcome).toBe('lease-absent');
  });

  it('stays with an ended lease until that is released in the same term, and skips other ended ones', () => {
    const [a, b, c] = [grant(), grant(), grant()];
    for (const leaseId of [a, b, c]) lock(leaseId);
    end(a);
    end(b);
    expect(holder()).toBe(a);
    expect(change({ kind: 'release', leaseId: a, term: 1 }, 2).outcome).toBe('absent');
    expect(change({ kind: 'release', leaseId: c, term: 2 }, 2).outcome).toBe('absent');
    expect(holder()).toBe(a);
    expect(change({ kind: 'release', leaseId: a, term: 2 }, 2).outcome).toBe('released');
    expect([holder(), waiting()]).toEqual([c, [b]]);
    change({ kind: 'release', leaseId: b, term: 2 }, 2);
    expect(waiting()).toEqual([]);
  });

  it('passes from an ended lease to the first waiter, ahead of a new caller', () => {
    const [a, b, c] = [grant(), grant(), grant()];
    lock(a);
    lock(b);
    end(a);
    expect(lock(c).outcome).toBe('waiting');
    expect([holder(), waiting()]).toEqual([b, [c]]);
  });

  it('is listed by name prefix, and has its own queue', () => {
    const [a, b] = [grant(), grant()];
    const names = ['job', 'job~0000000000000001', 'jobs/1', 'other'];
    for (const name of names) lock(a, { name });
    for (const name of names.slice(0, 2)) lock(b, { name });
    const listed = (prefix: string, after = ''): string[] =>
      [...locksIn(table(), 'default', prefix, after)].map(({ name }) => name);
    expect(listed('')).toEqual(['job', 'jobs/1', 'job~0000000000000001', 'other']);
    expect(listed('job', 'job')).toEqual(['jobs/1', 'job~0000000000000001']);
    expect(names.map((name) => waiting(name).length)).toEqual([1, 1, 0, 0]);
  });
});

it('after random calls, each lock has one live holder, tokens increase, and ended leases leave nothing', () => {
  for (let seed = firstSeed; seed < firstSeed + cases(50); seed++) {
    const random = new SeededRandom(seed);
    driver = new Driver();
    driver.raiseLevel(7);
    const leases = Array.from({ length: 6 }, grant);
    const live = new Set(leases);
    let queue: number[] = [];
    let last = { fence: 0, leaseId: 0 };
    for (let step = 0; step < 100; step++) {
      const leaseId = leases[random.below('lease', leases.length)] ?? 0;
      switch (random.below('step', 8)) {
        case 0:
          if (live.size === 1 || !live.delete(leaseId)) break;
          end(leaseId);
          change({ kind: 'release', leaseId, term: 1 });
          queue = queue.filter((one) => one !== leaseId);
          break;
        case 1:
        case 2:
        case 3:
          unlock(leaseId);
          queue = queue.filter((one) => one !== leaseId);
          break;
        default:
          lock(leaseId);
          if (live.has(leaseId) && !queue.includes(leaseId)) queue.push(leaseId);
      }
      const held = lockIn(table(), at('job'));
      expect([holder(), ...waiting()], `seed ${seed}, step ${step}`).toEqual(queue.length === 0 ? [0] : queue);
      if (held !== undefined) {
        const isSame = held.holder.leaseId === last.leaseId && held.fence === last.fence;
        expect(isSame || held.fence > last.fence).toBe(true);
        last = { fence: held.fence, leaseId: held.holder.leaseId };
      }
      for (const each of leases)
        expect(claimIn(table(), each, at('job'))?.isHeld).toBe(queue.includes(each) ? each === queue[0] : undefined);
    }
    const { stateHash } = reload(driver.flush(), driver.state.position);
    expect(stateHash).toBe(driver.state.stateHash());
  }
});
