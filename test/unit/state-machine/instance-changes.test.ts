import { beforeEach, expect, it } from 'vitest';
import { decodeCommand, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { commandLimits } from '../../../src/core/state-machine/codecs/command-shapes.ts';
import { type InstanceChange, mayGrow } from '../../../src/core/state-machine/types.ts';
import { storedConditionOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { golden } from '../../kit/project/golden.ts';
import { command, Driver, nameOf, reload, specBytes } from '../../kit/support/state-machine/driver.ts';

let driver: Driver;
const put = (id: string, ifRevision: number, spec = 'one'): InstanceChange => ({
  kind: 'put',
  name: nameOf(id),
  ifRevision,
  spec: specBytes(spec),
});
const remove = (id: string, ifRevision: number): InstanceChange => ({ kind: 'remove', name: nameOf(id), ifRevision });
const verify = (id: string, ifRevision: number): InstanceChange => ({ kind: 'verify', name: nameOf(id), ifRevision });
const bodyOf = (...items: InstanceChange[]) => ({ kind: 'change-instances', items }) as const;
const apply = (...items: InstanceChange[]) => driver.apply(bodyOf(...items)).result;
const incarnationOf = (id: string) => driver.state.incarnationOf('default', nameOf(id).service, id);

beforeEach(() => {
  driver = new Driver();
  driver.raiseLevel(9);
  apply(put('a', 0), put('b', 0));
});

it('the change-instances command keeps its format', () => {
  const written = command(bodyOf(put('a', 0), remove('b', 300), verify('c', 2 ** 40)));
  const stored = golden('instance-changes-v9.hex', new Map([['all', encodeCommand(written)]]));
  expect([...stored.values()].map((bytes) => decodeCommand(Uint8Array.from(bytes)))).toEqual([written]);
});

it('adds, updates and removes in one revision', () => {
  expect(apply(put('a', 1, 'two'), remove('b', 1), put('c', 0))).toEqual({
    kind: 'updated',
    revision: 2,
    changed: true,
  });
  expect(['a', 'b', 'c'].map(incarnationOf)).toEqual([1, undefined, 2]);
});

it('opens no revision if nothing changes', () => {
  expect(apply(put('a', 1), verify('b', 1), remove('c', 0))).toEqual({ kind: 'updated', revision: 1, changed: false });
});

it.each([put('b', 0), put('b', 1), remove('b', 1), verify('b', 3), verify('c', 1)])(
  'changes nothing if a condition fails: %#',
  (item) => {
    apply(put('b', 1, 'two'));
    expect(apply(remove('a', 1), item)).toMatchObject({ reason: 'CHANGED_MEANWHILE', item: 1, revision: 2 });
    expect(incarnationOf('a')).toBe(1);
  },
);

it('takes over and removes the largest number of leased instances', () => {
  const ids = Array.from({ length: commandLimits.itemsMax }, (_, i) => `i${i}`);
  const conditions = { ifAbsent: false, ifIncarnation: 0, keepEqual: false };
  const items = ids.map((id) => ({ name: nameOf(id), spec: specBytes('one'), ...conditions }));
  driver.apply({ kind: 'batch-register', lifetime: { kind: 'ttl', ttlMs: 1_000 }, items });
  apply(...ids.map((id, i) => (i % 2 === 0 ? put(id, 2) : remove(id, 2))));
  expect([incarnationOf('i0'), driver.state.counts()]).toMatchObject([3, { instances: 502, leases: 0 }]);
  expect(reload(driver.flush(), driver.state.position).stateHash).toBe(driver.state.stateHash());
});

it('lets a deregistration update other instances while the registry is full', () => {
  const bodies = [bodyOf(remove('a', 1), put('b', 1)), bodyOf(remove('a', 1), put('c', 0)), bodyOf(put('b', 1))];
  expect(bodies.map((body) => mayGrow(command(body)))).toEqual([false, true, true]);
});

it('sets the condition together with the spec, unless the command is from an earlier term', () => {
  const name = nameOf('c');
  const checked = {
    kind: 'put-checked',
    name,
    ifRevision: 0,
    spec: specBytes('one'),
    failure: 2,
    isStatusOnly: true,
    term: 0,
  } as const;
  const failure = () => storedConditionOf(driver.state.view('default', name.service, 'c') ?? new Uint8Array())?.failure;
  expect(apply({ ...checked, term: 99 })).toMatchObject({ reason: 'CHANGED_MEANWHILE' });
  const { revision } = apply(checked);
  expect(failure()).toBe(2);
  apply({ ...checked, ifRevision: revision, failure: 0 });
  expect(failure()).toBeUndefined();
  expect([true, false].map((isStatusOnly) => mayGrow(command(bodyOf({ ...checked, isStatusOnly }))))).toEqual([
    false,
    true,
  ]);
});
