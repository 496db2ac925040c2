import { beforeEach, describe, expect, it } from 'vitest';
import { InvariantError } from '../../../src/base/assert.ts';
import { encoded, fields, text } from '../../../src/base/encoding/record-shape.ts';
import { encodeBatch, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { parseKey, tableChangeKey, tableRecordKey } from '../../../src/core/state-machine/keys.ts';
import { RegistryState } from '../../../src/core/state-machine/registry-state.ts';
import type { Table } from '../../../src/core/state-machine/tables/table.ts';
import { type CommandBody, stateMachineLimits } from '../../../src/core/state-machine/types.ts';

type Note = { scope: string; id: string; value: string };
const note = fields<Note>({ scope: text, id: text, value: text });

/** Texts by name; an empty one removes. */
const notes: Table<Note, { revision: number }> = {
  name: 'notes',
  commands: note,
  results: fields({
    revision: { write: (writer, value) => void writer.varint(value), read: (reader) => reader.varint() },
  }),
  changesMax: 3,
  apply: (turn, { scope, id, value }) => {
    if (value !== '') return { revision: turn.put(scope, id, Buffer.from(value), 'written') };
    if (turn.get(scope, id) === undefined) return { revision: 0 };
    return { revision: turn.remove(scope, id, 'removed') };
  },
};

const levels = { min: 1, max: 5 };
const limits = { ...stateMachineLimits, historyRevisionsMax: 2 };
let state: RegistryState;

function run(...bodies: readonly CommandBody[]): void {
  const commands = bodies.map((body) => encodeCommand({ actor: 'a', origin: 'o', reason: '', requestId: '', body }));
  const data = encodeBatch({ wallMs: 1, elapsedMs: 0, commands });
  state.apply({ index: state.position.index + 1, term: 1, data });
}

function put(scope: string, id: string, value: string): CommandBody {
  return { kind: 'change-table', table: 'notes', command: encoded(note, { scope, id, value }) };
}

function register(id: string): CommandBody {
  const name = { namespace: 'default', service: 'web', id };
  const rest = { lifetime: { kind: 'persistent' }, ifAbsent: false, ifIncarnation: 0 } as const;
  return { kind: 'register', name, spec: new Uint8Array(2), ...rest };
}

const shown = (scope: string, from: number): string[] =>
  [...state.table('notes').changes(scope, from, state.position.revision)].map(
    ({ id, revision, before = '-', after = '-', cause }) =>
      `${revision} ${id}: ${Buffer.from(before).toString()} to ${Buffer.from(after).toString()}, ${cause}`,
  );

beforeEach(() => {
  state = new RegistryState(limits, levels, [notes]);
  state.apply({ index: 1, term: 1, data: new Uint8Array(), featureLevel: 5 });
});

describe('a table', () => {
  it('has records by scope, in order of their ids, with their revisions', () => {
    run(put('eu', 'b/2', 'two'), put('eu', 'a', 'one'), put('us', 'a', 'other'), put('eu', 'a', 'uno'));
    const records = [...state.table('notes').records('eu')];
    expect(records.map(({ id, createRevision, modifyRevision }) => [id, createRevision, modifyRevision])).toEqual([
      ['a', 2, 4],
      ['b/2', 1, 1],
    ]);
    expect([...state.table('notes').records('eu', 'a')].map(({ id }) => id)).toEqual(['b/2']);
  });

  it("lists a scope's retained changes after a revision", () => {
    run(put('eu', 'a', 'one'), put('us', 'a', 'x'), put('eu', 'a', 'uno'), put('eu', 'a', ''));
    expect(shown('eu', 1)).toEqual(['3 a: one to uno, written', '4 a: uno to -, removed']);
    expect(state.table('notes').floor).toBe(1);
    expect(() => shown('eu', 0)).toThrow(InvariantError);
    expect([state.table('notes').changedAt('eu'), state.table('notes').changedAt('none')]).toEqual([4, 0]);
  });

  it('never trims the instance history, however often it changes', () => {
    run(register('one'), register('two'));
    for (let i = 0; i < 10; i++) run(put('eu', 'a', `value ${i}`));
    const changes = [...state.changes('default', 'web', state.historyFloor, state.position.revision)];
    expect([state.historyFloor, changes.length]).toEqual([0, 2]);
    run(register('three'));
    expect(state.historyFloor).toBe(1);
  });

  it('reloads with its changes and the same hash', () => {
    run(register('one'), put('eu', 'a', 'one'), put('eu', 'a', 'uno'), put('us', 'b', 'x'), put('eu', 'b', 'two'));
    const { position } = state;
    const before = {
      records: [...state.table('notes').records('eu')],
      changes: shown('eu', 4),
      hash: state.stateHash(),
    };
    const stored = [...state.freeze().changes()].toSorted((a, b) => (a.key < b.key ? -1 : 1));
    state = new RegistryState(limits, levels, [notes]);
    state.beginLoad(position);
    for (const { key, value } of stored) if (value !== undefined) state.addLoaded(key, value);
    expect(state.finishLoad().stateHash).toBe(before.hash);
    expect([...state.table('notes').records('eu')]).toEqual(before.records);
    expect(shown('eu', 4)).toEqual(before.changes);
    run(register('two'), put('eu', 'a', 'eins'));
    expect(shown('eu', 5)).toEqual(['7 a: uno to eins, written']);
  });

  it('halts on a malformed command or an unknown table', () => {
    const command = new Uint8Array([1]);
    expect(() => run({ kind: 'change-table', table: 'notes', command })).toThrow(InvariantError);
    expect(() => run({ kind: 'change-table', table: 'other', command })).toThrow(InvariantError);
  });
});

it('table keys round-trip and reject invalid names', () => {
  const record = { kind: 'table-record', table: 'notes', scope: 'eu', id: 'a/b' };
  expect(parseKey(tableRecordKey('notes', 'eu', 'a/b'))).toEqual(record);
  expect(parseKey(tableChangeKey('notes', 7))).toEqual({ kind: 'table-change', table: 'notes', sequence: 7 });
  for (const [scope, id] of [
    ['a/b', 'c'],
    ['a', ''],
    ['a b', 'c'],
    ['a', 'ü'.repeat(2_000)],
  ] as const) {
    expect(() => tableRecordKey('notes', scope, id)).toThrow(InvariantError);
  }
});
