// The formats of the log's commands, of results and of the persisted state, as the first release wrote them. A failure
// means that members of two versions would not understand each other: add a format, never change one. `REWRITE=1`
// writes the files anew.
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import {
  type AccessCommand,
  encodeAccessCommand,
  tokensIn,
} from '../../../src/core/state-machine/tables/access-table.ts';
import {
  type ConfigCommand,
  type ConfigOperation,
  configVersionsIn,
  encodeConfigCommand,
} from '../../../src/core/state-machine/tables/config-table.ts';
import {
  decodeBatch,
  decodeCommand,
  encodeBatch,
  encodeCommand,
} from '../../../src/core/state-machine/codecs/command-codec.ts';
import { decodeResult, encodeResult } from '../../../src/core/state-machine/codecs/result-codec.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { encodeDrainCommand } from '../../../src/core/state-machine/tables/drain-table.ts';
import {
  encodeLockCommand,
  type LockCommand,
  lockIn,
  waitersIn,
} from '../../../src/core/state-machine/tables/lock-table.ts';
import type {
  Command,
  CommandBody,
  CommandResult,
  InstanceName,
  InstanceCheckResult,
} from '../../../src/core/state-machine/types.ts';
import { conditionOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { golden } from '../../kit/project/golden.ts';
import { problems } from './arbitraries.ts';
import {
  command,
  Driver,
  nameOf,
  persistent,
  register,
  reload,
  specBytes,
} from '../../kit/support/state-machine/driver.ts';

const who = { actor: 'anonymous', origin: '127.0.0.1:50000', reason: 'scaled up', requestId: 'request-1' };
const name = nameOf('host-1:8080', 'web', 'default');
const commands: Readonly<Record<string, Command>> = {
  'register-ttl': command(register(name, { lifetime: { kind: 'ttl', ttlMs: 10_000 }, ifAbsent: true }), who),
  'register-lease': command(register(name, { lifetime: { kind: 'lease', leaseId: 300 }, ifIncarnation: 2 ** 40 }), who),
  'register-persistent': command(register(name)),
  update: command({ kind: 'update', name, spec: specBytes('new'), incarnation: Number.MAX_SAFE_INTEGER }, who),
  deregister: command({ kind: 'deregister', name, incarnation: 0 }, { reason: 'déjà vu' }),
  'grant-lease': command({ kind: 'grant-lease', ttlMs: 86_400_000 }),
  'revoke-lease': command({ kind: 'revoke-lease', leaseId: 1 }),
  'expire-lease': command({ kind: 'expire-lease', leaseId: 1, epoch: 2, term: 3 }, { actor: 'system', origin: 'a' }),
  'reap-lease': command({ kind: 'reap-lease', leaseId: 128 }, { actor: 'system', origin: 'a' }),
  'batch-register': command(
    {
      kind: 'batch-register',
      lifetime: persistent,
      items: [
        { name, spec: specBytes('one'), ifAbsent: true, ifIncarnation: 0, keepEqual: false },
        { name: nameOf('b'), spec: specBytes('two'), ifAbsent: false, ifIncarnation: 300, keepEqual: true },
      ],
    },
    who,
  ),
  'open-session': command({ kind: 'open-session', ttlMs: 10_000 }, who),
  'attach-session': command({ kind: 'attach-session', sessionId: 300, attachment: 2 }),
  'write-session': command({
    kind: 'write-session',
    sessionId: 300,
    attachment: 2,
    sequence: 1_000,
    operations: [
      { kind: 'register', name, spec: specBytes('one'), restore: true, ownIncarnation: 300 },
      { kind: 'update', name: nameOf('b'), spec: specBytes('two'), incarnation: 0 },
      { kind: 'deregister', name: nameOf('c'), incarnation: 7, reason: 'scaled down' },
    ],
  }),
  'close-session': command({ kind: 'close-session', sessionId: 300, attachment: 2 }),
};
/** Written from feature level 4 on. */
const commandsOfLevel4: Readonly<Record<string, Command>> = {
  'update-at': command(
    { kind: 'update-at', name, spec: specBytes('new'), incarnation: 300, modifyRevision: 2 ** 40 },
    who,
  ),
  'raise-lease-ids': command({ kind: 'raise-lease-ids', leaseId: 2 ** 52 - 1 }, { actor: 'system', origin: 'a' }),
  'set-status': command({ kind: 'set-status', name, incarnation: 300, status: 3 }, who),
  'register-chosen': command(
    {
      kind: 'register-chosen',
      name,
      spec: specBytes('chosen'),
      asked: specBytes('asked'),
      lifetime: { kind: 'ttl', ttlMs: 10_000 },
      ifAbsent: true,
      ifIncarnation: 0,
    },
    who,
  ),
};
const hash = 'ab'.repeat(32);
const accessChanges: readonly AccessCommand[] = [
  {
    kind: 'put-role',
    name: 'web',
    rules: [{ verbs: ['read', 'register'], kind: 'service', name: 'default/web*' }],
    identities: ['cert:web', 'jwt:https://issuer:web'],
  },
  {
    kind: 'put-token',
    hash,
    name: 'ci',
    expiresMs: 1_800_000_000_000,
    createdMs: 1_790_000_000_000,
    createdBy: 'cert:op',
  },
  { kind: 'enforce', enforcement: 'on' },
  { kind: 'delete-role', name: 'absent' },
  { kind: 'revoke-token', name: 'absent' },
];
const changeAccess = (change: AccessCommand): CommandBody => {
  return { kind: 'change-table', table: 'access', command: encodeAccessCommand(change) };
};
const commandsOfLevel5: Readonly<Record<string, Command>> = {
  allowed: command(register(name), { ...who, actor: 'cert:web', allowedAt: 300 }),
  ...Object.fromEntries(accessChanges.map((change) => [change.kind, command(changeAccess(change), who)])),
};
const resultsOfLevel5: Readonly<Record<string, CommandResult>> = {
  'table-changed': { kind: 'table-changed', revision: 7, result: Uint8Array.of(0) },
  'right-withdrawn': {
    kind: 'refused',
    revision: 300,
    reason: 'RIGHTS_CHANGED',
    field: '',
    problem: 'right-withdrawn',
    found: 299,
    item: 0,
  },
};
const judged = (id: string, specRevision: number): InstanceCheckResult => {
  return { name: nameOf(id), incarnation: specRevision, specRevision, failure: 2 };
};
const zone = { namespace: 'default', service: 'web', selector: { kind: 'zone', value: 'z' } } as const;
const drained = encodeDrainCommand({ kind: 'put', ...zone, reason: 'repair', identity: 'cert:ops', ttlMs: 60_000 });
const commandsOfLevel6: Readonly<Record<string, Command>> = {
  'judge-instances': { ...who, body: { kind: 'judge-instances', term: 1, verdicts: [judged('a', 1), judged('b', 1)] } },
  drain: { ...who, requestId: '', body: { kind: 'change-table', table: 'drains', command: drained } },
  'mark-drained': {
    ...who,
    requestId: '',
    body: { kind: 'mark-drained', namespace: 'default', service: 'web', afterId: '' },
  },
};
const resultsOfLevel6: Readonly<Record<string, CommandResult>> = {
  judged: { kind: 'judged', revision: 7, changed: 300 },
  'drain-marked': { kind: 'drain-marked', revision: 7, changed: 1_000, lastId: 'web-1' },
};
const changeKeys = (change: Partial<ConfigCommand>): CommandBody => {
  const encodedCommand = encodeConfigCommand({ namespace: 'default', compare: [], then: [], otherwise: [], ...change });
  return { kind: 'change-table', table: 'config', command: encodedCommand };
};
const putKey = (key: string, text: string): ConfigOperation => {
  return { kind: 'put', key, value: specBytes(text), flags: 300, isSecret: true };
};
const removeKey = { kind: 'delete', key: 'web/timeout' } as const;
const commandsOfLevel7: Readonly<Record<string, Command>> = {
  'put-keys': { ...who, body: changeKeys({ then: [putKey('web/timeout', '5s'), putKey('web/~', '')] }) },
  'put-again': { ...who, requestId: '', body: changeKeys({ then: [putKey('web/timeout', '9s')] }) },
  'delete-if': {
    ...who,
    requestId: '',
    body: changeKeys({
      compare: [
        { key: 'web/timeout', version: 2 },
        { key: 'absent', version: 0 },
      ],
      then: [removeKey],
      otherwise: [putKey('late', 'x')],
    }),
  },
  restore: {
    ...who,
    requestId: '',
    body: changeKeys({ namespace: 'other', then: [{ kind: 'restore', key: 'web/timeout', version: 300 }] }),
  },
  'rules-of-keys': {
    ...who,
    requestId: '',
    body: changeAccess({
      kind: 'put-role',
      name: 'keys',
      rules: [
        { verbs: ['configure'], kind: 'key', name: 'default/web/*' },
        { verbs: ['configure'], kind: 'lock', name: 'default/job' },
      ],
      identities: ['cert:web'],
    }),
  },
};
const newToken = { name: 'ci', createdBy: 'cert:op', createdMs: 1_790_000_000_000 } as const;
const hashesOfCi = ['01', '23', '45', '67'].map((digits) => digits.repeat(32));
const [first = '', expired = '', second = '', third = ''] = hashesOfCi;
const tokenChangesOfLevel8: Readonly<Record<string, AccessCommand>> = {
  first: { kind: 'put-token', hash: first, ...newToken, expiresMs: 0 },
  expired: { kind: 'renew-token', hash: expired, ...newToken, expiresMs: newToken.createdMs + 1 },
  second: { kind: 'renew-token', hash: second, ...newToken, createdMs: newToken.createdMs + 1, expiresMs: 2 ** 41 },
  third: { kind: 'renew-token', hash: third, ...newToken, expiresMs: 0 },
  'revoke-one': { kind: 'revoke-one-token', name: 'ci', hash: first },
};
const resultsOfLevel4: Readonly<Record<string, CommandResult>> = {
  'registered-chosen': {
    kind: 'registered-chosen',
    revision: 7,
    incarnation: 7,
    leaseId: 2 ** 51,
    ttlMs: 10_000,
    replaced: true,
    spec: specBytes('chosen'),
  },
  'lease-ids-raised': { kind: 'lease-ids-raised', revision: 0, leaseId: 2 ** 51 },
  'instance-changed': {
    kind: 'refused',
    revision: 300,
    reason: 'CHANGED_MEANWHILE',
    field: 'if_modify_revision',
    problem: 'instance-changed',
    found: 299,
    item: 0,
  },
};
const results: Readonly<Record<string, CommandResult>> = {
  registered: { kind: 'registered', revision: 7, incarnation: 7, leaseId: 300, ttlMs: 10_000, replaced: true },
  updated: { kind: 'updated', revision: 2 ** 40, changed: false },
  deregistered: { kind: 'deregistered', revision: 8, existed: true },
  'lease-granted': { kind: 'lease-granted', revision: 0, leaseId: 1, ttlMs: 1_000 },
  'lease-ended': { kind: 'lease-ended', revision: 9, existed: true, instances: 2_500, remaining: 1_500 },
  ...Object.fromEntries(
    (
      [
        'ALREADY_REGISTERED',
        'SUPERSEDED',
        'UNKNOWN_INSTANCE',
        'UNKNOWN_LEASE',
        'REQUEST_ID_REUSED',
        'OVERLOADED',
        'UNKNOWN_SESSION',
        'SESSION_TAKEN',
        'INVALID_FIELD',
      ] as const
    ).map((reason) => [
      `refused-${reason}`,
      { kind: 'refused', revision: 9, reason, message: 'why', field: 'incarnation' } as const,
    ]),
  ),
  'batch-registered': {
    kind: 'batch-registered',
    revision: 300,
    leaseId: 7,
    ttlMs: 1_000,
    items: [
      { status: 'registered', incarnation: 300 },
      { status: 'replaced', incarnation: 300 },
      { status: 'kept', incarnation: 1 },
    ],
  },
  'session-opened': {
    kind: 'session-opened',
    revision: 300,
    sessionId: 7,
    ttlMs: 1_000,
    attachment: 2,
    lastSequence: 130,
  },
  'session-written': {
    kind: 'session-written',
    revision: 300,
    sequence: 131,
    outcomes: [
      { status: 'registered', incarnation: 300, reason: '' },
      { status: 'replaced', incarnation: 300, reason: '' },
      { status: 'updated', incarnation: 299, reason: '' },
      { status: 'unchanged', incarnation: 1, reason: '' },
      { status: 'deregistered', incarnation: 0, reason: '' },
      { status: 'absent', incarnation: 0, reason: '' },
      { status: 'refused', incarnation: 298, reason: 'SUPERSEDED' },
      { status: 'refused', incarnation: 0, reason: 'UNKNOWN_INSTANCE' },
    ],
  },
};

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
    const refusals = problems.map((problem, i): [string, CommandResult] => {
      const numbers = { revision: 300, found: i * 100, item: i };
      return [problem, { kind: 'refused', reason: 'SUPERSEDED', field: 'if_incarnation', problem, ...numbers }];
    });
    const kept = golden('result-v2.hex', encoded(Object.fromEntries(refusals), encodeResult));
    expect([...kept].map(([key, bytes]) => [key, decodeResult(bytes)])).toEqual(refusals);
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
