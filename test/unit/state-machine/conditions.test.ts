import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { pendingFailure } from '../../../src/domain/instances/check-failures.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { DrainSelector } from '../../../src/core/state-machine/codecs/condition-codec.ts';
import {
  allDrains,
  decodeDrainResult,
  drainsOf,
  drainTableName,
  encodeDrainCommand,
} from '../../../src/core/state-machine/tables/drain-table.ts';
import type { CommandBody, InstanceCheckResult, SessionOperation } from '../../../src/core/state-machine/types.ts';
import { conditionOf, isCallable, metaOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { Driver, nameOf, register, reload, start, write } from '../../kit/support/state-machine/driver.ts';

const web = { namespace: 'default', service: 'web' } as const;
const all: DrainSelector = { kind: 'all', value: '' };
const mark = { kind: 'mark-drained', ...web, afterId: '' } as const;

const specOf = (id: string, version = '1.0', zone = 'a', status = 0): Uint8Array =>
  rollcall.v1.InstanceSpec.encode({ service: 'web', id, version, locality: { region: 'r', zone }, status }).finish();

function drain(selector: DrainSelector, ttlMs = 0): CommandBody {
  const command = encodeDrainCommand({ kind: 'put', ...web, selector, reason: 'repair', identity: 'cert:ops', ttlMs });
  return { kind: 'change-table', table: drainTableName, command };
}

function judge(term: number, ...verdicts: [id: string, specRevision: number, failure: number][]): CommandBody {
  const judged = ([id, specRevision, failure]: (typeof verdicts)[number]): InstanceCheckResult => {
    return { name: nameOf(id), incarnation: specRevision, specRevision, failure };
  };
  return { kind: 'judge-instances', term, verdicts: verdicts.map(judged) };
}

function started(...ids: readonly string[]): Driver {
  const driver = new Driver({ eventsPerRevisionMax: 3, markedPerCommandMax: 5 });
  driver.raiseLevel(6);
  for (const id of ids) driver.apply(register(nameOf(id), { spec: specOf(id) }));
  return driver;
}

function markAll(driver: Driver): void {
  for (let afterId: string | undefined = ''; afterId !== undefined;) {
    const { result } = driver.apply({ ...mark, afterId });
    afterId = result.kind === 'drain-marked' && result.lastId !== '' ? result.lastId : undefined;
  }
}

const viewOf = ({ state }: Driver, id: string): Uint8Array => must(state.view('default', 'web', id), id);
const callable = (driver: Driver): string =>
  driver.state
    .views('default', 'web', '', 100, 1_000_000)
    .views.map((view) => (isCallable(view) ? '+' : '-'))
    .join('');

describe('check results', () => {
  it('notify watchers and change only the condition', () => {
    const driver = started('a', 'b');
    const before = metaOf(viewOf(driver, 'a'));
    const { events, result } = driver.apply(judge(1, ['a', 1, 2], ['b', 2, 0]), {}, { wallMs: 5_000 });
    expect(result).toEqual({ kind: 'judged', revision: 3, changed: 1 });
    expect(events).toMatchObject([{ kind: 'put', revision: 3, name: { id: 'a' } }]);
    expect(conditionOf(viewOf(driver, 'a'))).toEqual({ failure: 2, failingSinceMs: 5_000, drain: undefined });
    const changed = { modifyRevision: 3, modifyTimeMs: 5_000, specRevision: 1 };
    expect(metaOf(viewOf(driver, 'a'))).toEqual({ ...before, ...changed });
    expect(callable(driver)).toBe('-+');
    expect(driver.apply(judge(1, ['a', 1, 0])).result).toMatchObject({ changed: 1 });
    expect(conditionOf(viewOf(driver, 'a'))).toBeUndefined();
  });

  it('have no effect in another term, on another spec or incarnation, or if nothing changes', () => {
    const driver = started('a', 'b');
    const update = { kind: 'update', name: nameOf('a'), spec: specOf('a', '2.0'), incarnation: 1 } as const;
    driver.apply(update);
    const void4 = [judge(2, ['b', 2, 1]), judge(1, ['a', 1, 1]), judge(1, ['b', 2, 0]), judge(1, ['c', 1, 1])];
    for (const body of void4) expect(driver.apply(body).result).toEqual({ kind: 'judged', revision: 3, changed: 0 });
    driver.apply(judge(1, ['b', 2, 1]));
    expect(driver.apply(judge(1, ['b', 2, 3])).result).toMatchObject({ changed: 0 });
  });

  it('survive a spec update, but below feature level 11 not a new incarnation', () => {
    const driver = started('a');
    driver.apply(judge(1, ['a', 1, 2]));
    driver.apply({ kind: 'update', name: nameOf('a'), spec: specOf('a', '2.0'), incarnation: 1 });
    expect(conditionOf(viewOf(driver, 'a'))).toMatchObject({ failure: 2 });
    expect(metaOf(viewOf(driver, 'a'))).toMatchObject({ modifyRevision: 3, specRevision: 0 });
    driver.apply(register(nameOf('a'), { spec: specOf('a') }));
    expect(conditionOf(viewOf(driver, 'a'))).toBeUndefined();
  });

  it.each([
    [12, { check: { kind: 1 } }, false, pendingFailure],
    [12, { check: { kind: 4 }, moreChecks: [{ kind: 2 }] }, false, pendingFailure],
    [12, { check: { kind: 1 } }, true, undefined],
    [12, { check: { kind: 4 } }, false, undefined],
    [12, { check: { kind: 1 }, consul: '{}' }, false, undefined],
    [11, { check: { kind: 1 } }, false, undefined],
  ])(
    'at feature level %i, a new instance with %j, restored: %s, has the failure %s',
    (level, fields, restore, failure) => {
      const driver = started();
      driver.raiseLevel(level);
      const { result } = driver.apply({ kind: 'open-session', ttlMs: 10_000 });
      const spec = rollcall.v1.InstanceSpec.encode({ service: 'web', id: 'a', ...fields }).finish();
      driver.apply(
        write('sessionId' in result ? result.sessionId : 0, 1, [{ ...start('a'), spec, restore } as SessionOperation]),
      );
      expect(conditionOf(viewOf(driver, 'a'))?.failure).toBe(failure);
    },
  );

  it.each([
    [11, { tags: ['new'], version: '2' }, '-'],
    [11, { endpoints: [{ port: 2 }] }, '+'],
    [11, { check: { kind: 2 } }, '+'],
    [11, { check: null }, '+'],
    [11, { moreChecks: [{ kind: 1 }] }, '+'],
    [10, { tags: ['new'] }, '+'],
  ])('at feature level %i, after any registration with %j: %s', (level, change, expected) => {
    const checked = { service: 'web', id: 'a', endpoints: [{ port: 1 }], check: { kind: 1 } };
    const encoded = (more: object): Uint8Array => rollcall.v1.InstanceSpec.encode({ ...checked, ...more }).finish();
    const item = { name: nameOf('a'), spec: encoded(change), ifAbsent: false, ifIncarnation: 0, keepEqual: true };
    const registrations: ((sessionId: number) => CommandBody)[] = [
      () => register(item.name, { spec: item.spec, lifetime: { kind: 'ttl', ttlMs: 10_000 } }),
      () => ({ kind: 'batch-register', lifetime: { kind: 'persistent' }, items: [item] }),
      (sessionId) => write(sessionId, 1, [{ ...start('a'), spec: item.spec } as SessionOperation]),
    ];
    for (const registration of registrations) {
      const driver = started();
      driver.raiseLevel(level);
      driver.apply(register(item.name, { spec: encoded({}) }));
      driver.apply(judge(1, ['a', 1, 2]));
      const { result } = driver.apply({ kind: 'open-session', ttlMs: 10_000 });
      driver.apply(registration('sessionId' in result ? result.sessionId : 0));
      expect([callable(driver), metaOf(viewOf(driver, 'a')).incarnation > 1]).toEqual([expected, true]);
    }
  });

  it('do not block an update by a client that saw the current spec', () => {
    const driver = started('a');
    driver.apply(judge(1, ['a', 1, 2]));
    const update = { kind: 'update-at', name: nameOf('a'), incarnation: 1 } as const;
    const updated = driver.apply({ ...update, spec: specOf('a', '2.0'), modifyRevision: 1 });
    expect(updated.result).toMatchObject({ kind: 'updated', changed: true });
    const late = driver.apply({ ...update, spec: specOf('a', '3.0'), modifyRevision: 2 });
    expect(late.result).toMatchObject({ kind: 'refused', reason: 'CHANGED_MEANWHILE', found: 3 });
  });
});

describe('drains', () => {
  it('cover a whole service in steps, and each instance that registers meanwhile', () => {
    const ids = ['a', 'b', 'c', 'd', 'e', 'f', 'g'];
    const driver = started(...ids);
    driver.apply(drain(all));
    driver.apply(register(nameOf('new'), { spec: specOf('new') }));
    expect(callable(driver)).toBe('+++++++-');
    expect(driver.apply(mark).result).toMatchObject({ changed: 3, lastId: 'c' });
    expect(driver.apply({ ...mark, afterId: 'c' }).result).toMatchObject({ changed: 3, lastId: 'f' });
    expect(driver.apply({ ...mark, afterId: 'f' }).result).toMatchObject({ changed: 1, lastId: '' });
    expect(callable(driver)).toBe('--------');
    // The scan stops at its limit, even if nothing needs to change.
    expect(driver.apply(mark).result).toMatchObject({ changed: 0, lastId: 'e' });
  });

  it.each([
    ['id', 'b', '+-++'],
    ['version', '2.0 β', '++-+'],
    ['zone', 'z/1', '+++-'],
  ] as const)('by %s cover only matching instances, and follow spec changes', (kind, value, expected) => {
    const driver = started('a', 'b');
    driver.apply(register(nameOf('c'), { spec: specOf('c', '2.0 β') }));
    driver.apply(register(nameOf('d'), { spec: specOf('d', '1.0', 'z/1') }));
    driver.apply(drain({ kind, value }));
    markAll(driver);
    expect(callable(driver)).toBe(expected);
    for (const [i, id] of ['a', 'b', 'c', 'd'].entries()) {
      driver.apply({ kind: 'update', name: nameOf(id), spec: specOf(id, '2.0 β', 'z/1'), incarnation: i + 1 });
    }
    expect(callable(driver)).toBe(kind === 'id' ? '+-++' : '----');
    const remove = encodeDrainCommand({ kind: 'remove', ...web, selector: { kind, value } });
    const { result } = driver.apply({ kind: 'change-table', table: drainTableName, command: remove });
    expect(result.kind === 'table-changed' && decodeDrainResult(result.result)).toEqual({ outcome: 'changed' });
    markAll(driver);
    expect(callable(driver)).toBe('++++');
  });

  it('record their author, and expire by replicated time unless renewed', () => {
    const driver = started('a');
    driver.apply(drain(all, 1_000), {}, { wallMs: 10_000, elapsedMs: 50 });
    const table = driver.state.table(drainTableName);
    const kept = { ...web, selector: all, reason: 'repair', identity: 'cert:ops' };
    expect([...drainsOf(table, 'default', 'web')]).toEqual([
      { ...kept, timeMs: 10_000, expiresMs: 11_000, endsAtMs: 1_050 },
    ]);
    expect([...drainsOf(table, 'default', 'we')]).toEqual([]);
    driver.apply(drain(all, 5_000), {}, { elapsedMs: 10 });
    const expire = (endsAtMs: number): CommandBody => {
      const command = encodeDrainCommand({ kind: 'expire', ...web, selector: all, endsAtMs });
      return { kind: 'change-table', table: drainTableName, command };
    };
    driver.apply(expire(1_050));
    expect([...allDrains(table)]).toHaveLength(1);
    driver.apply(expire(5_060));
    expect([...allDrains(table)]).toEqual([]);
  });

  it('survive a restart with the same hash', () => {
    const driver = started('a', 'b');
    driver.apply(drain({ kind: 'id', value: 'a' }));
    markAll(driver);
    driver.apply(judge(1, ['a', 1, 4]));
    const { state, stateHash } = reload(driver.flush(), driver.state.position, driver.limits);
    expect(stateHash).toBe(driver.state.stateHash());
    const view = must(state.view('default', 'web', 'a'), 'a');
    expect(conditionOf(view)).toMatchObject({ failure: 4, drain: { selector: { kind: 'id', value: 'a' } } });
  });

  it('add no condition to an instance that reports that it is not up', () => {
    const driver = started('a');
    driver.apply(register(nameOf('down'), { spec: specOf('down', '1.0', 'a', 4) }));
    expect(callable(driver)).toBe('+-');
    expect(conditionOf(viewOf(driver, 'down'))).toBeUndefined();
  });
});
