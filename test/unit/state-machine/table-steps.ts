import * as fc from 'fast-check';
import { everyService } from '../../../src/domain/instances/host.ts';
import {
  type AccessCommand,
  accessTableName,
  encodeAccessCommand,
  enforcements,
  recordKinds,
  type Rule,
  verbs,
} from '../../../src/core/state-machine/tables/access-table.ts';
import { commandLimits } from '../../../src/core/state-machine/codecs/command-shapes.ts';
import type { DrainSelector } from '../../../src/core/state-machine/codecs/condition-codec.ts';
import { encodeKeyCommand, type KeyCommand } from '../../../src/core/state-machine/tables/config-commands.ts';
import { configTableName, encodeConfigCommand } from '../../../src/core/state-machine/tables/config-table.ts';
import type { ConfigCommand, ConfigOperation } from '../../../src/core/state-machine/tables/config-types.ts';
import {
  type DrainCommand,
  drainTableName,
  encodeDrainCommand,
} from '../../../src/core/state-machine/tables/drain-table.ts';
import type { KeyStep } from '../../../src/core/state-machine/tables/key-steps.ts';
import {
  encodeLockCommand,
  type LockCommand,
  lockTableName,
} from '../../../src/core/state-machine/tables/lock-table.ts';
import {
  encodePolicyCommand,
  type PolicyCommand,
  policyTableName,
} from '../../../src/core/state-machine/tables/policy-table.ts';
import {
  encodeRetentionCommand,
  retentionLimits,
  retentionTableName,
} from '../../../src/core/state-machine/tables/retention-table.ts';
import type { CommandBody } from '../../../src/core/state-machine/types.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { nameOf, register } from '../../kit/support/state-machine/driver.ts';
import type { Present } from './model-steps.ts';

/** A table command or a related one. Its lease and term are chosen when it runs. */
export type TableStep = (present: Present, term: number) => CommandBody;

const within = fc.constantFrom('default', 'default', 'default', 'other');
const reason = fc.constantFrom('', 'because');

function changeOf(table: string, command: Uint8Array): CommandBody {
  return { kind: 'change-table', table, command };
}

// Enough keys to reach the limits on deleted keys.
const keys = fc.integer({ min: 0, max: 29 }).map((n) => (n === 0 ? 'k~' : `k${n}`));
const valueBytes = fc.oneof(
  { arbitrary: fc.nat(3), weight: 12 },
  { arbitrary: fc.constantFrom(250, 2_800), weight: 2 },
);
const operations = fc.uniqueArray(
  fc.oneof(
    {
      arbitrary: fc.record({
        kind: fc.constant('put' as const),
        key: keys,
        value: valueBytes.map((length) => new Uint8Array(length)),
        flags: fc.nat(2),
        isSecret: fc.boolean(),
      }),
      weight: 4,
    },
    { arbitrary: fc.record({ kind: fc.constant('delete' as const), key: keys }), weight: 4 },
    { arbitrary: fc.record({ kind: fc.constant('restore' as const), key: keys, version: fc.nat(4) }), weight: 1 },
  ) satisfies fc.Arbitrary<ConfigOperation>,
  { selector: ({ key }) => key, maxLength: 12, size: 'max' },
);
const settings: fc.Arbitrary<ConfigCommand> = fc.record({
  namespace: within,
  compare: fc.array(fc.record({ key: keys, version: fc.constantFrom(0, 0, 0, 1, 2) }), { maxLength: 2 }),
  then: operations,
  otherwise: operations,
});

/** One value that fills its command up to the limit of all commands. */
function largestPut(key: string): CommandBody {
  const encodedWith = (bytes: number): Uint8Array => {
    const put = { kind: 'put', key, value: new Uint8Array(bytes), flags: 0, isSecret: false } as const;
    return encodeConfigCommand({ namespace: 'default', compare: [], then: [put], otherwise: [] });
  };
  const { specBytesMax } = commandLimits;
  return changeOf(configTableName, encodedWith(2 * specBytesMax - encodedWith(specBytesMax).length));
}

const lockName = { namespace: within, name: fc.constantFrom('job', 'job~', 'job~1', 'k1', 'k2', 'k3') };
const lease = fc.nat(6);
const locks: fc.Arbitrary<TableStep> = fc
  .record({
    kind: fc.constantFrom('lock' as const, 'lock' as const, 'lock' as const, 'unlock' as const, 'release' as const),
    ...lockName,
    lease,
    call: fc.integer({ min: 0, max: 2 }),
    waits: fc.boolean(),
    reason,
    isLate: fc.nat(9).map((n) => n === 0),
  })
  .map(({ call, isLate, kind, lease: at, name, namespace, reason: why, waits }) => (present, term) => {
    const leaseId = present.leases[at]?.leaseId ?? 1;
    const commands: Readonly<Record<LockCommand['kind'], LockCommand>> = {
      lock: { kind: 'lock', namespace, name, leaseId, identity: 'anonymous', origin: 'o', reason: why, call, waits },
      unlock: { kind: 'unlock', namespace, name, leaseId, call },
      release: { kind: 'release', leaseId, term: isLate ? term - 1 : term },
    };
    return changeOf(lockTableName, encodeLockCommand(commands[kind]));
  });

const written = {
  key: keys,
  value: valueBytes.map((length) => new Uint8Array(length)),
  flags: fc.constantFrom(0, 0, 7, 2n ** 63n),
};
const revision = fc.constantFrom(0, 1, 20, 40);
const prefix = fc.constantFrom('k1', 'k2', 'x');
const keyStep: fc.Arbitrary<(leaseId: number) => KeyStep> = fc.oneof(
  fc.record({ kind: fc.constantFrom('lock' as const, 'lock' as const, 'unlock' as const), ...written }).map((step) => {
    return (leaseId: number): KeyStep => ({ ...step, leaseId });
  }),
  fc.record({ kind: fc.constant('set' as const), ...written }).map(always),
  fc.record({ kind: fc.constant('set-at' as const), ...written, revision }).map(always),
  fc.record({ kind: fc.constantFrom('delete' as const, 'get-if-there' as const), key: keys }).map(always),
  fc.record({ kind: fc.constant('delete-at' as const), key: keys, revision }).map(always),
  fc.record({ kind: fc.constantFrom('delete-all' as const, 'get-all' as const), prefix }).map(always),
);
const keyCommands: fc.Arbitrary<TableStep> = fc
  .record({
    kind: fc.constantFrom('steps', 'steps', 'steps', 'open-session', 'end-session'),
    namespace: within,
    steps: fc.array(keyStep, { maxLength: 12, size: 'max' }),
    lease,
    deletesKeys: fc.boolean(),
    lockDelayMs: fc.constantFrom(0, 5),
  })
  .map(({ deletesKeys, kind, lease: at, lockDelayMs, namespace, steps }) => (present, term) => {
    const leaseId = present.leases[at]?.leaseId ?? 1;
    const session = { leaseId, namespace, deletesKeys, lockDelayMs, ttlMs: 10_000, about: '' };
    const made = steps.map((step) => step(leaseId));
    const command: KeyCommand =
      kind === 'steps'
        ? { kind, namespace, locksFromMs: 0, revisionMin: 0, steps: made }
        : kind === 'open-session'
          ? { kind, ...session }
          : { kind: 'end-session', leaseId, term };
    return changeOf(configTableName, encodeKeyCommand(command));
  });

const selector: fc.Arbitrary<DrainSelector> = fc.constantFrom<DrainSelector[]>(
  { kind: 'all', value: '' },
  { kind: 'id', value: 'a' },
  { kind: 'version', value: '1' },
  { kind: 'zone', value: 'z/1' },
);
const service = { namespace: within, service: fc.constantFrom('web', 'web', 'web-1', 'w') };
const drains: fc.Arbitrary<DrainCommand> = fc.oneof(
  fc.record({
    kind: fc.constant('put' as const),
    ...service,
    selector,
    reason,
    identity: fc.constant('anonymous'),
    ttlMs: fc.constantFrom(0, 10),
  }),
  fc.record({ kind: fc.constant('remove' as const), ...service, selector }),
  fc.record({ kind: fc.constant('expire' as const), ...service, selector, endsAtMs: fc.constantFrom(0, 10, 20) }),
);

const policies: fc.Arbitrary<PolicyCommand> = fc.oneof(
  fc.record({
    kind: fc.constant('set' as const),
    ...service,
    policy: fc.oneof(
      fc.record({
        kind: fc.constant('route' as const),
        shares: fc.array(fc.record({ version: fc.constantFrom('', 'a', '1'), percent: fc.nat(100) }), { maxLength: 8 }),
        reviewAfterMs: fc.nat(),
      }),
      fc.record({
        kind: fc.constant('tls' as const),
        trust: fc.constantFrom('', 'ca'),
        certificate: fc.constant(''),
        names: fc.array(fc.constant('web'), { maxLength: 4 }),
      }),
      fc.record({
        kind: fc.constant('fallback' as const),
        clusters: fc.subarray(['eu', 'us']),
        atLeast: fc.constantFrom(1, 100_000),
      }),
    ),
  }),
  fc.record({ kind: fc.constant('forget-route' as const), ...service }),
  fc.subarray(['a:1', 'b:1']).map(
    (servers): PolicyCommand => ({
      kind: 'set',
      namespace: '',
      service: 'eu',
      policy: { kind: 'remote', servers, ca: '', gateway: '' },
    }),
  ),
);

const rule: fc.Arbitrary<Rule> = fc.record({
  verbs: fc.uniqueArray(fc.constantFrom(...verbs), { maxLength: 2 }),
  kind: fc.constantFrom(...recordKinds),
  name: fc.constantFrom('default/*', 'default/web'),
});
const roleName = fc.constantFrom('reader', 'writer');
const tokenName = fc.constantFrom('t1', 't2');
const access: fc.Arbitrary<AccessCommand> = fc.oneof(
  fc.record({
    kind: fc.constant('put-role' as const),
    name: roleName,
    rules: fc.array(rule, { maxLength: 2 }),
    identities: fc.uniqueArray(fc.constantFrom('cert:a', 'cert:b'), { maxLength: 2 }),
  }),
  fc.record({ kind: fc.constant('delete-role' as const), name: roleName }),
  fc.record({
    kind: fc.constant('put-token' as const),
    hash: fc.constantFrom('a', 'b').map((digit) => digit.repeat(64)),
    name: tokenName,
    expiresMs: fc.nat(1),
    createdMs: fc.constant(1),
    createdBy: fc.constant('cert:a'),
  }),
  fc.record({ kind: fc.constant('revoke-token' as const), name: tokenName }),
  fc.record({ kind: fc.constant('enforce' as const), enforcement: fc.constantFrom(...enforcements) }),
);

function always<T>(value: T): () => T {
  return () => value;
}

function fixed(body: CommandBody): TableStep {
  return () => body;
}

export const tableSteps: fc.Arbitrary<TableStep> = fc.oneof(
  { arbitrary: settings.map((command) => fixed(changeOf(configTableName, encodeConfigCommand(command)))), weight: 120 },
  { arbitrary: keys.map((key) => fixed(largestPut(key))), weight: 1 },
  { arbitrary: keyCommands, weight: 120 },
  { arbitrary: locks, weight: 80 },
  { arbitrary: drains.map((command) => fixed(changeOf(drainTableName, encodeDrainCommand(command)))), weight: 30 },
  { arbitrary: policies.map((command) => fixed(changeOf(policyTableName, encodePolicyCommand(command)))), weight: 20 },
  { arbitrary: access.map((command) => fixed(changeOf(accessTableName, encodeAccessCommand(command)))), weight: 30 },
  {
    arbitrary: fc
      .record({ ...service, afterId: fc.constantFrom('', 'a') })
      .map((rest) => fixed({ kind: 'mark-drained', ...rest })),
    weight: 30,
  },
  {
    arbitrary: fc
      .record({ id: fc.constantFrom('a', 'b'), status: fc.integer({ min: 1, max: 4 }) })
      .map(({ id, status }) =>
        fixed({ kind: 'set-status', name: { namespace: 'default', service: 'web', id }, incarnation: 0, status }),
      ),
    weight: 5,
  },
);

const onHost = { selector: fc.record({ kind: fc.constant('host' as const), value: fc.constantFrom('h1', 'h2') }) };

/** Drains of whole hosts, which overlap with those of one service there. */
export const hostDrainSteps: fc.Arbitrary<TableStep> = fc
  .tuple(drains, fc.record(onHost), fc.constantFrom(everyService, everyService, {}))
  .map(([drain, host, scope]) => {
    const command: DrainCommand = { ...drain, ...host, ...scope };
    const isExemption = command.kind === 'remove' && scope !== everyService;
    return fixed(changeOf(drainTableName, encodeDrainCommand(isExemption ? { ...command, kind: 'exempt' } : command)));
  });

export function limitHistories(bytes: number): CommandBody {
  return changeOf(retentionTableName, encodeRetentionCommand(bytes));
}

const large = new Uint8Array(450_000);
const largeKeys = fc.constantFrom('k1', 'k2', 'k3');
const largeSpec = rollcall.v1.InstanceSpec.encode({ consul: 'x'.repeat(large.length) }).finish();

function changeKey(operation: ConfigOperation): CommandBody {
  return changeOf(
    configTableName,
    encodeConfigCommand({ namespace: 'default', compare: [], then: [operation], otherwise: [] }),
  );
}

/** Limits near the lowest, and changes that are large enough to exceed them. */
export const historySteps: fc.Arbitrary<TableStep> = fc
  .oneof(
    fc
      .constantFrom(0, retentionLimits.bytesMin + 1, retentionLimits.bytesMin + retentionLimits.stepBytes)
      .map(limitHistories),
    fc.constantFrom('a', 'b').map((id) => register(nameOf(id), { spec: largeSpec })),
    largeKeys.map((key) => changeKey({ kind: 'put', key, value: large, flags: 0, isSecret: false })),
    largeKeys.map((key) => changeKey({ kind: 'delete', key })),
  )
  .map(fixed);
