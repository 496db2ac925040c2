import { describe, expect, it } from 'vitest';
import { InvariantError, must } from '../../../src/base/assert.ts';
import { StorageError } from '../../../src/domain/errors.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import { Driver, nameOf, register, reload, specBytes, start, write } from '../../kit/support/state-machine/driver.ts';

/** A state with every sort of record, and what a store would hold of it. */
function stored(): { readonly driver: Driver; readonly contents: Map<string, Uint8Array> } {
  const driver = new Driver({ eventsPerRevisionMax: 1 });
  driver.apply({ kind: 'grant-lease', ttlMs: 20_000 }, { requestId: 'grant' }, { elapsedMs: 5 });
  for (const id of ['a', 'b', 'c']) driver.apply(register(nameOf(id), { lifetime: { kind: 'lease', leaseId: 1 } }));
  driver.apply(register(nameOf('own'), { lifetime: { kind: 'ttl', ttlMs: 9_000 } }));
  driver.apply({ kind: 'revoke-lease', leaseId: 1 }, { reason: 'why' });
  driver.apply({ kind: 'open-session', ttlMs: 9_000 });
  for (const [i, id] of ['s', 't'].entries()) {
    driver.apply(write(3, i + 1, [start(id)]));
  }
  driver.apply(register(nameOf('s')));
  const contents = new Map<string, Uint8Array>();
  for (const { key, value } of driver.state.freeze().changes()) if (value !== undefined) contents.set(key, value);
  driver.state.releaseFrozen();
  return { driver, contents };
}

describe.each(['packed', 'by-key'] as const)('loading, %s', (way) => {
  const load: typeof reload = (contents, position, limits) => reload(contents, position, limits, way);

  it('restores the frozen state, which then behaves like the original', () => {
    const { driver, contents } = stored();
    const { state, stateHash } = load(contents, driver.state.position, driver.limits);
    expect(stateHash).toBe(driver.state.stateHash());
    expect(state.position).toEqual(driver.state.position);
    expect([...state.endedLeases()]).toEqual([...driver.state.endedLeases()]);
    expect(state.unflushedBytes).toBe(0);
    const reaped = driver.apply({ kind: 'reap-lease', leaseId: 1 });
    expect(reaped.events).toMatchObject([{ name: { id: 'b' }, cause: 'lease-revoked', reason: 'why' }]);
    expect(state.apply(must(driver.entries.at(-1), 'entry'))).toEqual({
      results: reaped.results,
      events: reaped.events,
      leases: reaped.leases,
      sessions: [],
    });
  });

  it('yields the initial state for an empty store', () => {
    const fresh = new RegistryState();
    const { state, stateHash } = load(new Map(), { index: 4, term: 2, revision: 0 });
    expect(stateHash).toBe(fresh.stateHash());
    expect(state.position).toEqual({ index: 4, term: 2, revision: 0, replicatedTimeMs: 0 });
    expect(state.freeze().keys).toBe(0);
    expect(() => load(new Map(), { index: 4, term: 2, revision: 1 })).toThrow(InvariantError);
  });

  it('halts or yields another hash if a record is truncated, missing, foreign or duplicated', () => {
    const { driver, contents } = stored();
    const { position } = driver.state;
    const differs = (changed: Map<string, Uint8Array>): void => {
      let stateHash: string;
      try {
        ({ stateHash } = load(changed, position, driver.limits));
      } catch (thrown) {
        // A record that replaces the counters may look like a future feature level.
        if (!(thrown instanceof StorageError)) expect(thrown).toBeInstanceOf(InvariantError);
        return;
      }
      expect(stateHash).not.toBe(driver.state.stateHash());
    };
    for (const [key, value] of contents) {
      const without = new Map(contents);
      without.delete(key);
      differs(without);
      for (let length = 0; length < value.length; length += 1) {
        differs(new Map(contents).set(key, value.subarray(0, length)));
      }
      // Flip a different bit in each byte.
      for (const [at, byte] of value.entries()) {
        const flipped = Uint8Array.from(value);
        flipped[at] = byte ^ (1 << (at & 7));
        differs(new Map(contents).set(key, flipped));
      }
    }
    differs(new Map(contents).set('z', new Uint8Array(1)));
    differs(new Map(contents).set('d/default/none', must(contents.get('d/default/web'), 'record')));
  });

  it('halts on an instance without its lease, and on a lease that should have been deleted', () => {
    const { driver, contents } = stored();
    const { position } = driver.state;
    const without = (...keys: string[]) => new Map([...contents].filter(([key]) => !keys.includes(key)));
    const lease = [...contents.keys()].filter((key) => key.startsWith('b/'));
    expect(() => load(without(must(lease[1], 'lease')), position)).toThrow('no lease 2');
    expect(() => load(without('c/default/web/own'), position)).toThrow('lease 2 should have gone');
    expect(() => load(without('a'), position)).toThrow('records without counters');
    expect(() => load(contents, { ...position, revision: 99 })).toThrow('revision of the counters');
  });
});

describe('loading', () => {
  /** The hash, or why the load halts. */
  function outcome(driver: Driver, contents: Map<string, Uint8Array>, way: Parameters<typeof reload>[3]): string {
    try {
      return reload(contents, driver.state.position, driver.limits, way).stateHash;
    } catch (thrown) {
      return String(thrown);
    }
  }

  it('handles any changed key or value identically on both load paths', () => {
    const { driver, contents } = stored();
    const expectAlike = (changed: Map<string, Uint8Array>): void =>
      expect(outcome(driver, changed, 'packed')).toBe(outcome(driver, changed, 'by-key'));
    for (const [key, value] of [...contents].filter(([one]) => /^[cf]/.test(one))) {
      const others = [...contents].filter(([other]) => other !== key);
      for (let at = 0; at <= key.length; at += 1) {
        for (const text of ['', '/', '0', 'g', ' ', 'x'.repeat(257)]) {
          expectAlike(new Map(others).set(key.slice(0, at) + text + key.slice(at + 1), value));
        }
      }
      for (const [at, byte] of value.entries()) expectAlike(new Map(others).set(key, value.with(at, byte ^ 1)));
    }
  });

  it('rejects a packed instance that comes twice or out of order', () => {
    const { driver, contents } = stored();
    for (const last of ['c/default/web/c', 'c/default/web/b0']) {
      const state = new RegistryState(driver.limits);
      state.beginLoad(driver.state.position);
      const add = (key: string, from = key): void => {
        const bytes = Buffer.concat([Buffer.of(0, 0, 0, key.length), Buffer.from(key), must(contents.get(from), from)]);
        state.addPacked(bytes, 4, 4 + key.length, bytes.length);
      };
      for (const key of [...contents.keys()].toSorted()) if (key <= 'c/default/web/c') add(key);
      expect(() => add(last, 'c/default/web/c')).toThrow('twice or out of order');
    }
  });

  it('requires ordered records, a new object, and no other calls meanwhile', () => {
    const { driver, contents } = stored();
    const state = new RegistryState();
    expect(() => state.addLoaded('a', new Uint8Array(0))).toThrow(InvariantError);
    state.beginLoad(driver.state.position);
    expect(() => state.beginLoad(driver.state.position)).toThrow(InvariantError);
    expect(() => state.apply({ index: 1, term: 1, data: new Uint8Array(0) })).toThrow('apply during a load');
    expect(() => state.freeze()).toThrow(InvariantError);
    state.addLoaded('a', must(contents.get('a'), 'counters'));
    expect(() => state.addLoaded('a', must(contents.get('a'), 'counters'))).toThrow('loaded after');
    expect(() => driver.state.beginLoad(driver.state.position)).toThrow(InvariantError);
  });
});

describe('freezing', () => {
  it('holds exactly the frozen index while later entries change the same keys', () => {
    const driver = new Driver();
    driver.apply(register(nameOf('a')));
    driver.apply(register(nameOf('gone')));
    const viewThen = Uint8Array.from(must(driver.state.view('default', 'web', 'a'), 'view'));
    const frozen = driver.state.freeze();
    const bytesFrozen = driver.state.unflushedBytes;
    expect(bytesFrozen).toBe(frozen.bytes);
    for (let i = 0; i < 500; i += 1) {
      driver.apply({ kind: 'update', name: nameOf('a'), spec: specBytes(`spec ${i}`), incarnation: 1 });
    }
    driver.apply({ kind: 'deregister', name: nameOf('gone'), incarnation: 0 });
    const changes = new Map([...frozen.changes()].map(({ key, value }) => [key, value]));
    expect([...changes.keys()].toSorted()).toEqual([
      'a',
      'c/default/web/a',
      'c/default/web/gone',
      'f/00000000000001/0000',
      'f/00000000000002/0000',
    ]);
    expect(frozen.keys).toBe(5);
    expect(changes.get('c/default/web/a')).toEqual(viewThen);
    expect(changes.get('c/default/web/gone')).toBeDefined();
    expect(frozen.position).toMatchObject({ index: 2, revision: 2 });
    expect(driver.state.unflushedBytes).toBeGreaterThan(bytesFrozen);
    expect(() => driver.state.freeze()).toThrow('freeze while a frozen set is held');
    driver.state.releaseFrozen();
    const next = new Map([...driver.state.freeze().changes()].map(({ key, value }) => [key, value]));
    expect(next.get('c/default/web/gone')).toBeUndefined();
    expect(next.has('c/default/web/gone')).toBe(true);
    expect(next.get('c/default/web/a')).toEqual(driver.state.view('default', 'web', 'a'));
    driver.state.releaseFrozen();
    expect(driver.state.unflushedBytes).toBe(0);
    expect(driver.state.freeze().keys).toBe(0);
  });
});
