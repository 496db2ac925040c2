// The commands and results whose encodings golden.test.ts compares.
import { type AccessCommand, encodeAccessCommand } from '../../../src/core/state-machine/tables/access-table.ts';
import { encodeConfigCommand } from '../../../src/core/state-machine/tables/config-table.ts';
import type { ConfigCommand, ConfigOperation } from '../../../src/core/state-machine/tables/config-types.ts';
import { encodeDrainCommand } from '../../../src/core/state-machine/tables/drain-table.ts';
import type {
  Command,
  CommandBody,
  CommandResult,
  InstanceCheckResult,
} from '../../../src/core/state-machine/types.ts';
import { command, nameOf, persistent, register, specBytes } from '../../kit/support/state-machine/driver.ts';

export const who = { actor: 'anonymous', origin: '127.0.0.1:50000', reason: 'scaled up', requestId: 'request-1' };
export const name = nameOf('host-1:8080', 'web', 'default');
export const commands: Readonly<Record<string, Command>> = {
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
export const commandsOfLevel4: Readonly<Record<string, Command>> = {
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
export const hash = 'ab'.repeat(32);
export const accessChanges: readonly AccessCommand[] = [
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
export const changeAccess = (change: AccessCommand): CommandBody => {
  return { kind: 'change-table', table: 'access', command: encodeAccessCommand(change) };
};
export const commandsOfLevel5: Readonly<Record<string, Command>> = {
  allowed: command(register(name), { ...who, actor: 'cert:web', allowedAt: 300 }),
  ...Object.fromEntries(accessChanges.map((change) => [change.kind, command(changeAccess(change), who)])),
};
export const resultsOfLevel5: Readonly<Record<string, CommandResult>> = {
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
export const zone = { namespace: 'default', service: 'web', selector: { kind: 'zone', value: 'z' } } as const;
const drained = encodeDrainCommand({ kind: 'put', ...zone, reason: 'repair', identity: 'cert:ops', ttlMs: 60_000 });
export const commandsOfLevel6: Readonly<Record<string, Command>> = {
  'judge-instances': { ...who, body: { kind: 'judge-instances', term: 1, verdicts: [judged('a', 1), judged('b', 1)] } },
  drain: { ...who, requestId: '', body: { kind: 'change-table', table: 'drains', command: drained } },
  'mark-drained': {
    ...who,
    requestId: '',
    body: { kind: 'mark-drained', namespace: 'default', service: 'web', afterId: '' },
  },
};
export const resultsOfLevel6: Readonly<Record<string, CommandResult>> = {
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
export const commandsOfLevel7: Readonly<Record<string, Command>> = {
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
export const [first = '', expired = '', second = '', third = ''] = hashesOfCi;
export const tokenChangesOfLevel8: Readonly<Record<string, AccessCommand>> = {
  first: { kind: 'put-token', hash: first, ...newToken, expiresMs: 0 },
  expired: { kind: 'renew-token', hash: expired, ...newToken, expiresMs: newToken.createdMs + 1 },
  second: { kind: 'renew-token', hash: second, ...newToken, createdMs: newToken.createdMs + 1, expiresMs: 2 ** 41 },
  third: { kind: 'renew-token', hash: third, ...newToken, expiresMs: 0 },
  'revoke-one': { kind: 'revoke-one-token', name: 'ci', hash: first },
};
export const resultsOfLevel4: Readonly<Record<string, CommandResult>> = {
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
export const results: Readonly<Record<string, CommandResult>> = {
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
