// The formats of the log's commands, of results and of the persisted state, as the first release wrote them. A failure
// means that members of two versions would not understand each other: add a format, never change one. `REWRITE=1`
// writes the files anew.
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { tokensIn } from '../../../src/core/state-machine/tables/access-table.ts';
import { configVersionsIn } from '../../../src/core/state-machine/tables/config-table.ts';
import {
  decodeBatch,
  decodeCommand,
  encodeBatch,
  encodeCommand,
} from '../../../src/core/state-machine/codecs/command-codec.ts';
import { decodeResult, encodeResult } from '../../../src/core/state-machine/codecs/result-codec.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import {
  encodeLockCommand,
  type LockCommand,
  lockIn,
  waitersIn,
} from '../../../src/core/state-machine/tables/lock-table.ts';
import type { Command, CommandResult, InstanceName } from '../../../src/core/state-machine/types.ts';
import { conditionOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { golden } from '../../kit/project/golden.ts';
import { problems } from './arbitraries.ts';
import { command, Driver, nameOf, register, reload, specBytes } from '../../kit/support/state-machine/driver.ts';
import {
  who,
  name,
  commands,
  commandsOfLevel4,
  accessChanges,
  changeAccess,
  commandsOfLevel5,
  resultsOfLevel5,
  commandsOfLevel6,
  resultsOfLevel6,
  commandsOfLevel7,
  tokenChangesOfLevel8,
  resultsOfLevel4,
  results,
  second,
  third,
} from './golden-samples.ts';

function encoded<T>(samples: Readonly<Record<string, T>>, encode: (sample: T) => Uint8Array): Map<string, Uint8Array> {
  return new Map(Object.entries(samples).map(([key, sample]) => [key, encode(sample)]));
}

/** A session that wrote, lost one instance to another process and one to an operator, and closed no stream. */
function openedSession(driver: Driver, service = 'web'): void {
  const nameOfIts = (id: string): InstanceName => nameOf(id, service);
  const ids = ['s-1', 's-2', 's-3'];
  const { result } = driver.apply({ kind: 'open-session', ttlMs: 10_000 });
  const sessionId = result.kind === 'session-opened' ? result.sessionId : 0;
  driver.apply({
    kind: 'write-session',
    sessionId,
    attachment: 1,
    sequence: 1,
    operations: ids.map((id) => ({
      kind: 'register',
      name: nameOfIts(id),
      spec: specBytes(id),
      restore: false,
      ownIncarnation: 0,
    })),
  });
  driver.apply(register(nameOfIts('s-1')));
  driver.apply({ kind: 'deregister', name: nameOfIts('s-2'), incarnation: 0 });
  driver.apply({ kind: 'attach-session', sessionId, attachment: 2 });
}

describe('golden files', () => {
  it('commands and a batch', () => {
    const kept = golden('command-v1.hex', encoded(commands, encodeCommand));
    for (const [key, bytes] of kept) expect(decodeCommand(bytes)).toEqual(commands[key]);
    const two = { wallMs: 1_790_000_000_000, elapsedMs: 12, commands: [...kept.values()].slice(5, 7) };
    const batch = golden('batch-v1.hex', new Map([['batch', encodeBatch(two)]]));
    const decoded = decodeBatch(must(batch.get('batch'), 'batch'));
    expect(decoded).toMatchObject({ wallMs: two.wallMs, elapsedMs: two.elapsedMs });
    expect(decoded.commands.map((one) => one.command)).toEqual([commands['grant-lease'], commands['revoke-lease']]);
  });

  it('feature level 4: commands and results', () => {
    const keptCommands = golden('command-v4.hex', encoded(commandsOfLevel4, encodeCommand));
    for (const [key, bytes] of keptCommands) expect(decodeCommand(bytes)).toEqual(commandsOfLevel4[key]);
    const keptResults = golden('result-v4.hex', encoded(resultsOfLevel4, encodeResult));
    for (const [key, bytes] of keptResults) expect(decodeResult(bytes)).toEqual(resultsOfLevel4[key]);
  });

  it('feature level 5: access rules, lease owners and change authors', () => {
    const keptCommands = golden('command-v5.hex', encoded(commandsOfLevel5, encodeCommand));
    for (const [key, bytes] of keptCommands) expect(decodeCommand(bytes)).toEqual(commandsOfLevel5[key]);
    const keptResults = golden('result-v5.hex', encoded(resultsOfLevel5, encodeResult));
    for (const [key, bytes] of keptResults) expect(decodeResult(bytes)).toEqual(resultsOfLevel5[key]);
    const driver = new Driver();
    driver.raiseLevel(5);
    for (const change of accessChanges) driver.apply(changeAccess(change));
    const owned = { ...who, actor: 'cert:web', requestId: '' };
    driver.apply(register(name, { lifetime: { kind: 'ttl', ttlMs: 10_000 } }), owned);
    driver.apply({ kind: 'deregister', name: nameOf('absent'), incarnation: 0 }, owned);
    const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
    const kept = golden('state-v5.hex', new Map(records));
    expect(new Set([...kept.keys()].map((key) => key[0]))).toEqual(new Set(['a', 'b', 'c', 'f', 'i', 'j']));
    const { state, stateHash } = reload(kept, driver.state.position);
    expect(stateHash).toBe(driver.state.stateHash());
    expect(state.leaseOwner(1)).toBe('cert:web');
    expect([...state.latestChanges('default', 'web', 100)][0]?.by).toMatchObject({ actor: 'cert:web' });
  });

  it('feature level 6: instance conditions and drains', () => {
    const keptCommands = golden('command-v6.hex', encoded(commandsOfLevel6, encodeCommand));
    for (const [key, bytes] of keptCommands) expect(decodeCommand(bytes)).toEqual(commandsOfLevel6[key]);
    const keptResults = golden('result-v6.hex', encoded(resultsOfLevel6, encodeResult));
    for (const [key, bytes] of keptResults) expect(decodeResult(bytes)).toEqual(resultsOfLevel6[key]);
    const driver = new Driver();
    driver.raiseLevel(6);
    const spec = rollcall.v1.InstanceSpec.encode({ id: 'a', version: '1.0', locality: { zone: 'z' } }).finish();
    driver.apply(register(nameOf('a'), { spec }));
    driver.apply(register(nameOf('b'), { spec }));
    for (const { body } of Object.values(commandsOfLevel6)) driver.apply(body, {}, { elapsedMs: 7 });
    const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
    const kept = golden('state-v6.hex', new Map(records));
    const { state, stateHash } = reload(kept, driver.state.position);
    expect(stateHash).toBe(driver.state.stateHash());
    const conditions = ['a', 'b'].map((id) => conditionOf(must(state.view('default', 'web', id), id)));
    expect(conditions).toMatchObject([
      { failure: 2, drain: { selector: { kind: 'zone', value: 'z' } } },
      { failure: 0, drain: { reason: 'repair' } },
    ]);
  });

  it('feature level 7: versioned keys and their access rules', () => {
    const keptCommands = golden('command-v7.hex', encoded(commandsOfLevel7, encodeCommand));
    for (const [key, bytes] of keptCommands) expect(decodeCommand(bytes)).toEqual(commandsOfLevel7[key]);
    const driver = new Driver();
    driver.raiseLevel(7);
    for (const { body } of Object.values(commandsOfLevel7)) {
      expect(driver.apply(body).result.kind).toBe('table-changed');
    }
    const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
    const kept = golden('state-v7.hex', new Map(records));
    const { state, stateHash } = reload(kept, driver.state.position);
    expect(stateHash).toBe(driver.state.stateHash());
    const versions = configVersionsIn(state.table('config'), 'default', 'web/timeout');
    expect(versions.map(({ isDeleted, modifyRevision, version }) => [version, modifyRevision, isDeleted])).toEqual([
      [1, 1, false],
      [2, 2, false],
      [3, 3, true],
    ]);
  });

  it('feature level 7: locks', () => {
    const owner = { identity: 'cert:ops', origin: '127.0.0.1:50000', reason: 'host-1' };
    const lock = { namespace: 'default', name: 'jobs/~' } as const;
    const changes: Readonly<Record<string, LockCommand>> = {
      held: { kind: 'lock', ...lock, ...owner, leaseId: 1, call: 2 ** 48, waits: false },
      waiting: { kind: 'lock', ...lock, ...owner, leaseId: 2, call: 300, waits: true },
      'other-call': { kind: 'unlock', ...lock, leaseId: 2, call: 1 },
      'living-lease': { kind: 'release', leaseId: 1, term: 1 },
    };
    const kept = golden('locks-v7.hex', encoded(changes, encodeLockCommand));
    const driver = new Driver();
    driver.raiseLevel(7);
    for (let i = 0; i < 2; i++) driver.apply({ kind: 'grant-lease', ttlMs: 10_000 });
    for (const command of kept.values()) driver.apply({ kind: 'change-table', table: 'locks', command });
    const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
    const { state, stateHash } = reload(golden('state-locks-v7.hex', new Map(records)), driver.state.position);
    expect(stateHash).toBe(driver.state.stateHash());
    expect(lockIn(state.table('locks'), lock)).toMatchObject({ fence: 1, holder: { ...owner, leaseId: 1 } });
    expect([...waitersIn(state.table('locks'), lock)]).toMatchObject([{ ...owner, leaseId: 2 }]);
  });

  it('feature level 8: several tokens per name', () => {
    const commandsOfLevel8 = Object.fromEntries(
      Object.entries(tokenChangesOfLevel8).map(([key, change]) => [key, command(changeAccess(change), who)]),
    );
    const keptCommands = golden('command-v8.hex', encoded(commandsOfLevel8, encodeCommand));
    for (const [key, bytes] of keptCommands) expect(decodeCommand(bytes)).toEqual(commandsOfLevel8[key]);
    const driver = new Driver();
    driver.raiseLevel(8);
    for (const { body } of Object.values(commandsOfLevel8)) driver.apply(body);
    const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
    const { state, stateHash } = reload(golden('state-v8.hex', new Map(records)), driver.state.position);
    expect(stateHash).toBe(driver.state.stateHash());
    expect([...tokensIn(state.table('access'))].map(({ id }) => id)).toEqual(
      [second, third].map((each) => each.slice(0, 12)),
    );
  });

  it('feature level 8: service names with "_"', () => {
    const changes: Readonly<Record<string, Command>> = {
      first: command(register(nameOf('a', 'billing_api'))),
      second: command(register(nameOf('b', 'billing_api'))),
    };
    const keptCommands = golden('command-names-v8.hex', encoded(changes, encodeCommand));
    for (const [key, bytes] of keptCommands) expect(decodeCommand(bytes)).toEqual(changes[key]);
    const driver = new Driver();
    driver.raiseLevel(8);
    driver.applyAll(Object.values(changes));
    driver.apply({ kind: 'deregister', name: nameOf('a', 'billing_api'), incarnation: 0 });
    openedSession(driver, 'billing_api');
    const records = [...driver.flush()].toSorted(([a], [b]) => (a < b ? -1 : 1));
    const kept = golden('state-names-v8.hex', new Map(records));
    const kinds = [...kept.keys()].filter((key) => key.includes('billing_api')).map((key) => key[0]);
    expect(kinds).toEqual(['c', 'c', 'c', 'd', 'h', 'h']);
    const { state, stateHash } = reload(kept, driver.state.position);
    expect(stateHash).toBe(driver.state.stateHash());
    expect(state.services('default', 'billing_', '', 10).services).toMatchObject([
      { service: 'billing_api', instances: 3 },
    ]);
  });

  it('results', () => {
    const kept = golden('result-v1.hex', encoded(results, encodeResult));
    for (const [key, bytes] of kept) expect(decodeResult(bytes)).toEqual(results[key]);
  });

  it('rejections that store facts instead of messages', () => {
    const rejections = problems.map((problem, i): [string, CommandResult] => {
      const numbers = { revision: 300, found: i * 100, item: i };
      return [problem, { kind: 'refused', reason: 'SUPERSEDED', field: 'if_incarnation', problem, ...numbers }];
    });
    const kept = golden('result-v2.hex', encoded(Object.fromEntries(rejections), encodeResult));
    expect([...kept].map(([key, bytes]) => [key, decodeResult(bytes)])).toEqual(rejections);
  });

  it('the state, which loads with its original hash', () => {
    const driver = new Driver({ eventsPerRevisionMax: 3 });
    driver.apply({ kind: 'grant-lease', ttlMs: 20_000 }, { requestId: 'grant' }, { wallMs: 1_790_000_000_000 });
    driver.apply(register(name, { lifetime: { kind: 'ttl', ttlMs: 10_000 } }), who, { elapsedMs: 300 });
    driver.apply(
      { kind: 'update', name, spec: specBytes('updated'), incarnation: 1 },
      {},
      { wallMs: 1_790_000_000_300 },
    );
    for (const id of ['a', 'b', 'c', 'd', 'e']) {
      driver.apply(register(nameOf(id), { lifetime: { kind: 'lease', leaseId: 1 } }));
    }
    driver.apply({ kind: 'revoke-lease', leaseId: 1 }, { reason: 'maintenance' });
    driver.apply({ kind: 'grant-lease', ttlMs: 1_000 });
    driver.apply(register(nameOf('x', 'api', 'other')));
    openedSession(driver);
    const frozen = driver.state.freeze();
    const records = new Map<string, Uint8Array>();
    for (const { key, value } of frozen.changes()) if (value !== undefined) records.set(key, value);
    const sorted = new Map([...records].toSorted(([a], [b]) => (a < b ? -1 : 1)));
    const hash = new Map([['hash', Uint8Array.from(Buffer.from(frozen.stateHash, 'hex'))]]);
    const kept = golden('state-v1.hex', new Map([...sorted, ...hash]));
    const hashKept = must(kept.get('hash'), 'hash');
    kept.delete('hash');
    expect(new Set([...kept.keys()].map((key) => key[0]))).toEqual(new Set(['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h']));
    expect(reload(kept, frozen.position).stateHash).toBe(Buffer.from(hashKept).toString('hex'));
  });
});
