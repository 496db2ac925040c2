// The formats of sessions that hold keys, as in golden.test.ts.
import { expect, it } from 'vitest';
import {
  decodeStepsResult,
  encodeKeyCommand,
  type KeyCommand,
} from '../../../src/core/state-machine/tables/config-commands.ts';
import { configKeyIn, configVersionsIn } from '../../../src/core/state-machine/tables/config-table.ts';
import { golden } from '../../kit/project/golden.ts';
import { Driver, reload, specBytes } from '../../kit/support/state-machine/driver.ts';

it('golden files for Consul sessions (feature level 8)', () => {
  const session = { namespace: 'default', ttlMs: 10_000, lockDelayMs: 15_000, deletesKeys: false, about: '{}' };
  const value = specBytes('v');
  const written = { key: 'web/leader', value, flags: 3304740253564472344n };
  const head = { kind: 'steps', namespace: 'default', locksFromMs: 0, revisionMin: 0 } as const;
  const changes: Readonly<Record<string, KeyCommand>> = {
    open: { kind: 'open-session', leaseId: 1, ...session },
    'open-other': { kind: 'open-session', leaseId: 2, ...session, deletesKeys: true },
    locks: {
      ...head,
      steps: [
        { kind: 'lock', ...written, leaseId: 1 },
        { kind: 'lock', ...written, key: 'job', leaseId: 2 },
        { kind: 'set-at', key: 'setting', value, flags: 300, revision: 0 },
        { kind: 'get', key: 'setting' },
      ],
    },
    // None of these conditions holds.
    refused: {
      ...head,
      steps: [
        { kind: 'unlock', ...written, leaseId: 300 },
        { kind: 'check-at', key: 'absent', revision: 2 ** 40 },
        { kind: 'check-lock', key: 'setting', leaseId: 1 },
        { kind: 'check-absent', key: 'setting' },
        { kind: 'delete-at', key: 'setting', revision: 300 },
        { kind: 'set', ...written },
        { kind: 'get-if-there', key: 'absent' },
        { kind: 'get-all', prefix: '' },
        { kind: 'delete', key: 'job' },
        { kind: 'delete-all', prefix: 'web/' },
      ],
    },
    end: { kind: 'end-session', leaseId: 1, term: 1 },
  };
  const kept = golden(
    'keys-v8.hex',
    new Map(Object.entries(changes).map(([key, each]) => [key, encodeKeyCommand(each)])),
  );
  const driver = new Driver();
  driver.raiseLevel(8);
  for (let i = 0; i < 2; i++) driver.apply({ kind: 'grant-lease', ttlMs: 20_000 });
  const responses = new Map<string, Uint8Array>();
  for (const [key, bytes] of kept) {
    if (key === 'end') driver.apply({ kind: 'revoke-lease', leaseId: 1 });
    const { result } = driver.apply({ kind: 'change-table', table: 'config', command: bytes });
    if (result.kind === 'table-changed') responses.set(key, result.result);
  }
  const results = golden('key-results-v8.hex', responses);
  expect([...results.keys()]).toEqual(Object.keys(changes));
  expect([...results.values()].map((each) => decodeStepsResult(each).failures.length)).toEqual([0, 0, 0, 5, 0]);
  const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const { state, stateHash } = reload(golden('state-keys-v8.hex', new Map(records)), driver.state.position);
  expect(stateHash).toBe(driver.state.stateHash());
  const holds = ['job', 'web/leader'].map((key) => configKeyIn(state.table('config'), 'default', key));
  expect(holds).toMatchObject([
    { hold: { leaseId: 2, lockIndex: 1 } },
    { flags: written.flags, hold: { leaseId: 0, lockIndex: 1 } },
  ]);
});

it('golden file for keys with spaces and other letters (feature level 9)', () => {
  const keys = ['a', 'a 0', 'café'];
  const driver = new Driver();
  driver.raiseLevel(9);
  for (const value of ['1', '2'].map((text) => specBytes(text))) {
    const steps = keys.map((key) => ({ kind: 'set', key, value, flags: 0 }) as const);
    const command = encodeKeyCommand({ kind: 'steps', namespace: 'default', locksFromMs: 0, revisionMin: 0, steps });
    driver.apply({ kind: 'change-table', table: 'config', command });
  }
  const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
  const { state, stateHash } = reload(golden('state-keys-v9.hex', new Map(records)), driver.state.position);
  expect(stateHash).toBe(driver.state.stateHash());
  expect(keys.map((key) => configVersionsIn(state.table('config'), 'default', key).length)).toEqual([2, 2, 2]);
});
