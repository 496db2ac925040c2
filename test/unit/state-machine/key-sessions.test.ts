// Session locks on keys, and key transactions.
import { describe, expect, it } from 'vitest';
import { flagsMax, semaphoreFlags } from '../../../src/domain/settings/key-flags.ts';
import {
  decodeStepsResult,
  encodeKeyCommand,
  type KeyCommand,
} from '../../../src/core/state-machine/tables/config-commands.ts';
import {
  configKeyIn,
  configKeysIn,
  configVersionsIn,
  encodeConfigCommand,
} from '../../../src/core/state-machine/tables/config-table.ts';
import type { ConfigKey, ConfigOperation } from '../../../src/core/state-machine/tables/config-types.ts';
import { keySessionIn, leaseMsOf, sizeOfKeys } from '../../../src/core/state-machine/tables/key-sessions.ts';
import { type KeyStep, stepLimits, type StepsResult } from '../../../src/core/state-machine/tables/key-steps.ts';
import { movedBytesMax } from '../../../src/core/replica/entry-weight.ts';
import { golden } from '../../kit/project/golden.ts';
import { Driver, reload, specBytes } from '../../kit/support/state-machine/driver.ts';

const namespace = 'default';
const none = new Uint8Array(0);

function started(limits: ConstructorParameters<typeof Driver>[0] = {}): Driver {
  const driver = new Driver(limits);
  driver.raiseLevel(8);
  return driver;
}

function change(driver: Driver, command: KeyCommand, elapsedMs = 0): StepsResult {
  const body = { kind: 'change-table', table: 'config', command: encodeKeyCommand(command) } as const;
  const { result } = driver.apply(body, {}, { elapsedMs });
  if (result.kind !== 'table-changed') throw new Error(`answered with ${result.kind}`);
  return decodeStepsResult(result.result);
}

const steps = (driver: Driver, made: readonly KeyStep[], elapsedMs = 0): StepsResult =>
  change(driver, { kind: 'steps', namespace, locksFromMs: 0, revisionMin: 0, steps: made }, elapsedMs);
const problemsOf = ({ failures }: StepsResult): readonly string[] => failures.map(({ problem }) => problem);

function native(driver: Driver, operation: ConfigOperation): void {
  const command = encodeConfigCommand({ namespace, compare: [], then: [operation], otherwise: [] });
  driver.apply({ kind: 'change-table', table: 'config', command });
}

interface Opened {
  readonly deletesKeys?: boolean;
  readonly lockDelayMs?: number;
}

function open(driver: Driver, { deletesKeys = false, lockDelayMs = 0 }: Opened = {}): number {
  const { result } = driver.apply({ kind: 'grant-lease', ttlMs: 20_000 });
  const leaseId = result.kind === 'lease-granted' ? result.leaseId : 0;
  const session = { namespace, ttlMs: 10_000, lockDelayMs, deletesKeys, about: '{}' };
  expect(change(driver, { kind: 'open-session', leaseId, ...session }).failures).toEqual([]);
  return leaseId;
}

/** Ends a session as the leader does, until all keys are released. Returns the number of commands. */
function end(driver: Driver, leaseId: number): number {
  driver.apply({ kind: 'revoke-lease', leaseId });
  for (let count = 1; ; count += 1) {
    const { term } = driver.state.position;
    change(driver, { kind: 'end-session', leaseId, term });
    if (keySessionIn(driver.state.table('config'), leaseId) === undefined) return count;
  }
}

const set = (key: string, text: string, flags: number | bigint = 0): KeyStep => {
  return { kind: 'set', key, value: specBytes(text), flags };
};
const lock = (key: string, leaseId: number, text = ''): KeyStep => {
  return { kind: 'lock', key, value: specBytes(text), flags: 0, leaseId };
};
const unlock = (key: string, leaseId: number): KeyStep => ({ kind: 'unlock', key, value: none, flags: 0, leaseId });
const keyOf = (driver: Driver, key: string): ConfigKey | undefined =>
  configKeyIn(driver.state.table('config'), namespace, key);
const textOf = (driver: Driver, key: string): string => Buffer.from(keyOf(driver, key)?.value ?? none).toString();
const keysOf = (driver: Driver): readonly string[] =>
  Array.from(configKeysIn(driver.state.table('config'), namespace, '', ''), ({ key }) => key);

describe('transaction steps', () => {
  it('run in order in one revision, each seeing the earlier ones', () => {
    const driver = started();
    steps(driver, [set('a/1', 'one'), set('b', 'two')]);
    const { revision } = driver.state.position;
    const { rows } = steps(driver, [
      { kind: 'get', key: 'b' },
      set('a/2', 'new', 2n ** 64n - 1n),
      { kind: 'delete', key: 'a/1' },
      set('a/.next', 'hidden'),
      { kind: 'get-all', prefix: 'a/' },
      { kind: 'check-absent', key: 'a/1' },
      { kind: 'delete-all', prefix: 'b' },
      { kind: 'get-if-there', key: 'b' },
      set('b', 'again'),
    ]);
    expect(driver.state.position.revision).toBe(revision + 1);
    expect(rows.map(({ key, step, value }) => [step, key, Buffer.from(value).toString()])).toEqual([
      [0, 'b', 'two'],
      [1, 'a/2', ''],
      [3, 'a/.next', ''],
      [4, 'a/2', 'new'],
      [8, 'b', ''],
    ]);
    expect(rows[1]?.flags).toBe(2n ** 64n - 1n);
    expect(keysOf(driver)).toEqual(['a/.next', 'a/2', 'b']);
    expect([textOf(driver, 'b'), keyOf(driver, 'a/2')?.flags]).toEqual(['again', 2n ** 64n - 1n]);
  });

  it('change nothing if a condition fails, and report every failure', () => {
    const driver = started();
    const leaseId = open(driver);
    steps(driver, [set('a', '1')]);
    const hash = driver.state.stateHash();
    const { revision } = driver.state.position;
    const conditions: readonly (readonly [KeyStep, string | undefined])[] = [
      [set('c', '1'), undefined],
      [{ ...set('a', '2'), kind: 'set-at', revision: revision - 1 } as KeyStep, 'changed'],
      [{ ...set('a', '2'), kind: 'set-at', revision: 0 } as KeyStep, 'changed'],
      [{ kind: 'check-at', key: 'a', revision }, undefined],
      [{ kind: 'check-at', key: 'b', revision }, 'absent'],
      // Written by this very change.
      [{ kind: 'check-at', key: 'c', revision: 0 }, 'changed'],
      [{ kind: 'delete-at', key: 'a', revision: 1_000 }, 'changed'],
      [{ kind: 'delete-at', key: 'b', revision: 1_000 }, undefined],
      [{ kind: 'get', key: 'b' }, 'absent'],
      [{ kind: 'check-absent', key: 'a' }, 'there'],
      [{ kind: 'check-lock', key: 'a', leaseId: 0 }, undefined],
      [{ kind: 'check-lock', key: 'a', leaseId }, 'locked'],
      [unlock('a', leaseId), 'locked'],
      [unlock('a', 0), 'locked'],
      [lock('a', leaseId + 1), 'no-session'],
    ];
    const { failures, rows } = steps(
      driver,
      conditions.map(([step]) => step),
    );
    const expected = conditions.flatMap(([, problem], step) => (problem === undefined ? [] : [[step, problem]]));
    expect(failures.map(({ problem, step }) => [step, problem])).toEqual(expected);
    expect(rows).toEqual([]);
    expect([driver.state.stateHash(), driver.state.position.revision]).toEqual([hash, revision]);
  });

  it('treat revisions before a restore as the restore revision, as clients see them', () => {
    const driver = started();
    steps(driver, [set('a', '1')]);
    const command = { kind: 'steps', namespace, locksFromMs: 0, revisionMin: 500 } as const;
    const setAt = (revision: number): KeyStep => ({ ...set('a', '2'), kind: 'set-at', revision }) as KeyStep;
    expect(problemsOf(change(driver, { ...command, steps: [setAt(1)] }))).toEqual(['changed']);
    expect(problemsOf(change(driver, { ...command, steps: [setAt(500)] }))).toEqual([]);
  });

  it("preserve Rollcall-only fields, and native writes preserve Consul's", () => {
    const driver = started();
    const leaseId = open(driver);
    native(driver, { kind: 'put', key: 'a', value: specBytes('1'), flags: 7, isSecret: true });
    steps(driver, [lock('a', leaseId)]);
    steps(driver, [set('a', '2', 2n ** 63n)]);
    expect(keyOf(driver, 'a')).toMatchObject({ isSecret: true, flags: 2n ** 63n, hold: { leaseId, lockIndex: 1 } });
    native(driver, { kind: 'put', key: 'a', value: specBytes('3'), flags: 0, isSecret: false });
    expect(keyOf(driver, 'a')).toMatchObject({ isSecret: false, flags: 2n ** 63n, hold: { leaseId, lockIndex: 1 } });
    native(driver, { kind: 'put', key: 'a', value: specBytes('3'), flags: 8, isSecret: false });
    expect(keyOf(driver, 'a')).toMatchObject({ flags: 8, hold: { leaseId, lockIndex: 1 } });
    // A key without Consul flags behaves as in earlier releases.
    native(driver, { kind: 'put', key: 'b', value: specBytes('1'), flags: 7, isSecret: false });
    native(driver, { kind: 'put', key: 'b', value: specBytes('1'), flags: 0, isSecret: false });
    expect(keyOf(driver, 'b')).toMatchObject({ flags: 0, hold: undefined });
  });
});

describe('a key of a session', () => {
  it('has one holder at a time, and reacquiring it changes nothing', () => {
    const driver = started();
    const [a, b] = [open(driver), open(driver)];
    expect(problemsOf(steps(driver, [lock('job', a, 'a')]))).toEqual([]);
    const { revision } = driver.state.position;
    expect(problemsOf(steps(driver, [lock('job', b, 'b')]))).toEqual(['locked']);
    expect(steps(driver, [lock('job', a, 'a')]).rows).toMatchObject([{ lockIndex: 1, modifyRevision: revision }]);
    expect(driver.state.position.revision).toBe(revision);
    expect(problemsOf(steps(driver, [unlock('job', b)]))).toEqual(['locked']);
    expect(problemsOf(steps(driver, [unlock('job', a)]))).toEqual([]);
    expect(steps(driver, [lock('job', b, 'b')]).rows).toMatchObject([{ leaseId: b, lockIndex: 2 }]);
    native(driver, { kind: 'delete', key: 'job' });
    expect(end(driver, b)).toBe(1);
    expect(sizeOfKeys(driver.state.table('config')).followed).toBe(0);
  });

  it('is released or deleted when the session ends, and cannot be acquired during the lock delay', () => {
    const driver = started();
    const released = open(driver, { lockDelayMs: 5_000 });
    const deleted = open(driver, { deletesKeys: true, lockDelayMs: 5_000 });
    steps(driver, [lock('kept', released, 'x'), lock('freed', released), lock('gone', deleted)]);
    steps(driver, [unlock('freed', released)]);
    end(driver, released);
    end(driver, deleted);
    expect(keysOf(driver)).toEqual(['freed', 'kept']);
    expect([textOf(driver, 'kept'), keyOf(driver, 'kept')?.hold]).toEqual(['x', { leaseId: 0, lockIndex: 1 }]);
    const next = open(driver);
    const lockAll = (elapsedMs: number): readonly string[] =>
      ['kept', 'gone', 'freed'].flatMap((key, i) =>
        problemsOf(steps(driver, [lock(key, next)], i === 0 ? elapsedMs : 0)).map((problem) => `${key} ${problem}`),
      );
    expect(lockAll(4_999)).toEqual(['kept not-given-yet', 'gone not-given-yet']);
    expect(lockAll(1)).toEqual([]);
    // Expired lock delays are removed when the next session ends.
    end(driver, next);
    const table = driver.state.table('config');
    expect([table.count('delays'), table.count('delayends'), table.count('sessions')]).toEqual([0, 0, 0]);
  });

  it('is not released for a live session or in another term, nor acquired too soon after a restore', () => {
    const driver = started();
    const leaseId = open(driver);
    const early = {
      kind: 'steps',
      namespace,
      locksFromMs: 1_000,
      revisionMin: 0,
      steps: [lock('a', leaseId)],
    } as const;
    expect(problemsOf(change(driver, early, 999))).toEqual(['not-given-yet']);
    expect(problemsOf(change(driver, early, 1))).toEqual([]);
    const { term } = driver.state.position;
    change(driver, { kind: 'end-session', leaseId, term });
    expect(keyOf(driver, 'a')?.hold?.leaseId).toBe(leaseId);
    driver.apply({ kind: 'revoke-lease', leaseId });
    change(driver, { kind: 'end-session', leaseId, term: term - 1 });
    expect(keyOf(driver, 'a')?.hold?.leaseId).toBe(leaseId);
    change(driver, { kind: 'end-session', leaseId, term });
    expect(keyOf(driver, 'a')?.hold?.leaseId).toBe(0);
  });

  it('has no version history, and evicts no deleted setting', () => {
    const driver = started({ deletedKeysMax: 2 });
    native(driver, { kind: 'put', key: 'setting', value: specBytes('1'), flags: 0, isSecret: false });
    native(driver, { kind: 'delete', key: 'setting' });
    native(driver, { kind: 'put', key: 'was', value: specBytes('1'), flags: 0, isSecret: false });
    const versionsOf = (key: string): number => configVersionsIn(driver.state.table('config'), namespace, key).length;
    for (let i = 0; i < 5; i += 1) {
      const leaseId = open(driver, { deletesKeys: true });
      for (const text of ['1', '2', '3']) steps(driver, [lock('job', leaseId, text), set(`lock${i}`, text, 2n ** 63n)]);
      expect([versionsOf('job'), versionsOf(`lock${i}`)]).toEqual([1, 1]);
      end(driver, leaseId);
      steps(driver, [{ kind: 'delete', key: `lock${i}` }]);
      expect([versionsOf('job'), versionsOf(`lock${i}`)]).toEqual([0, 0]);
    }
    expect(versionsOf('setting')).toBe(2);
    // A key that used to be a setting keeps that history.
    const leaseId = open(driver, { deletesKeys: true });
    steps(driver, [lock('was', leaseId, '2')]);
    end(driver, leaseId);
    native(driver, { kind: 'restore', key: 'was', version: 0 });
    expect(textOf(driver, 'was')).toBe('1');
  });
});

describe('large flags', () => {
  it.each([
    [8, flagsMax, 1],
    [9, flagsMax, 2],
    [9, semaphoreFlags, 1],
  ])('at level %i, a key with the flags %s keeps %i of two versions', (level, flags, kept) => {
    const driver = started();
    driver.raiseLevel(level);
    for (const text of ['1', '2']) steps(driver, [set('k', text, flags)]);
    expect(configVersionsIn(driver.state.table('config'), namespace, 'k')).toHaveLength(kept);
  });

  it('are set and cleared by an exact put, and come back with a rollback', () => {
    const driver = started();
    driver.raiseLevel(9);
    for (const flags of [flagsMax, 0]) {
      native(driver, { kind: 'put-exact', key: 'k', value: none, flags, isSecret: false });
      expect(keyOf(driver, 'k')?.flags).toBe(flags);
    }
    native(driver, { kind: 'restore', key: 'k', version: 0 });
    expect(keyOf(driver, 'k')?.flags).toBe(flagsMax);
  });

  it('are encoded as in the golden file', () => {
    const then = [{ kind: 'put-exact', key: 'k', value: specBytes('v'), flags: flagsMax, isSecret: true }] as const;
    const command = new Uint8Array(encodeConfigCommand({ namespace, compare: [], then, otherwise: [] }));
    expect(golden('config-command-v9.hex', new Map([['put-exact', command]])).get('put-exact')).toEqual(command);
  });
});

describe('limits', () => {
  it('a session with more keys than one revision may change is released in several commands', () => {
    const driver = started({ locksReleasedMax: 10, revisionBytesMax: 1_000 });
    const leaseId = open(driver, { deletesKeys: true, lockDelayMs: 1 });
    const keys = Array.from({ length: 25 }, (_, i) => `k${i}`);
    steps(
      driver,
      keys.map((key) => lock(key, leaseId)),
    );
    for (const key of ['large1', 'large2']) steps(driver, [lock(key, leaseId, 'x'.repeat(900))]);
    expect(end(driver, leaseId)).toBe(4);
    expect(keysOf(driver)).toEqual([]);
  });

  it('the maximum number of steps and the largest values are accepted', () => {
    const driver = started();
    const leaseId = open(driver);
    const { rowsMax, stepsMax } = stepLimits;
    const many = Array.from({ length: stepsMax }, (_, i) => lock(`k${i}`, leaseId));
    expect(steps(driver, many).rows).toHaveLength(stepsMax);
    expect(() => steps(driver, [...many, lock('x', leaseId)])).toThrow(/a list of 129/);
    const value = new Uint8Array(512 * 1024 - 100);
    const large = ['v1', 'v2'].map((key): KeyStep => ({ kind: 'set', key, value, flags: 0 }));
    expect(problemsOf(steps(driver, [...large, { kind: 'get-all', prefix: 'v' }]))).toEqual([]);
    for (let at = 0; at < rowsMax; at += 100) {
      steps(
        driver,
        Array.from({ length: 100 }, (_, i) => set(`many/${at + i}`, '')),
      );
    }
    const all = [{ kind: 'get-all', prefix: 'many/' }] as const;
    expect(steps(driver, all).rows).toHaveLength(rowsMax);
    steps(driver, [set('many/more', '')]);
    expect(problemsOf(steps(driver, all))).toEqual(['too-much']);
    expect(problemsOf(steps(driver, [{ kind: 'delete-all', prefix: 'many/' }]))).toEqual(['too-much']);
    steps(driver, [{ kind: 'delete', key: 'many/more' }]);
    expect(problemsOf(steps(driver, [{ kind: 'delete-all', prefix: 'many/' }]))).toEqual([]);
    expect(keysOf(driver)).toHaveLength(stepsMax + 2);
  });

  it("a deletion that moves too many bytes exceeds the leader's work limit", () => {
    const driver = started();
    const value = new Uint8Array(512 * 1024);
    for (let i = 0; i < 50; i += 1) steps(driver, [{ kind: 'set', key: `v${i}`, value, flags: 0 }]);
    const command = { kind: 'steps', namespace, locksFromMs: 0, revisionMin: 0 } as const;
    const bytesOf = (prefix: string): number =>
      driver.state
        .table('config')
        .movedBytes(encodeKeyCommand({ ...command, steps: [{ kind: 'delete-all', prefix }] }));
    expect(bytesOf('v')).toBeGreaterThan(movedBytesMax);
    expect(bytesOf('v1')).toBeLessThan(movedBytesMax);
  });

  it("a session's lease lasts twice its TTL up to the maximum, or a minute without a TTL", () => {
    expect([10_000, 86_400_000, 0].map((ttlMs) => leaseMsOf({ ttlMs }))).toEqual([20_000, 86_400_000, 60_000]);
  });

  it('a state with sessions and their keys reloads unchanged', () => {
    const driver = started();
    const [a, b] = [open(driver, { lockDelayMs: 5 }), open(driver, { deletesKeys: true })];
    steps(driver, [lock('a', a), lock('b', b), set('c', '', 2n ** 60n)]);
    end(driver, a);
    const { state, stateHash } = reload(driver.flush(), driver.state.position);
    expect(stateHash).toBe(driver.state.stateHash());
    expect(configKeyIn(state.table('config'), namespace, 'b')).toEqual(keyOf(driver, 'b'));
    expect(sizeOfKeys(state.table('config'))).toEqual(sizeOfKeys(driver.state.table('config')));
  });
});
