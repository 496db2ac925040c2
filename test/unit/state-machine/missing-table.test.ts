import { expect, it } from 'vitest';
import { assert } from '../../../src/base/assert.ts';
import { matchAll } from '../../../src/core/filter/compile-filter.ts';
import { encodeBatch, encodeCommand } from '../../../src/core/state-machine/codecs/command-codec.ts';
import { commandLimits } from '../../../src/core/state-machine/codecs/command-shapes.ts';
import { RestoredState } from '../../../src/core/state-machine/persistence/restored-state.ts';
import {
  allMissing,
  countMissing,
  encodeMissingCommand,
  missingTableName,
  type MissingUpdate,
  missingUpdatesMax,
} from '../../../src/core/state-machine/tables/missing-table.ts';
import { encodePolicyCommand, policyTableName } from '../../../src/core/state-machine/tables/policy-table.ts';
import type { CommandBody, StateMachineLimits } from '../../../src/core/state-machine/types.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { ServiceSets } from '../../../src/registry/routing/service-sets.ts';
import { missingLimits } from '../../../src/registry/health/missing/limits.ts';
import { MissingKeeper } from '../../../src/registry/health/missing/missing-keeper.ts';
import { missingRequest, missingResponse } from '../../../src/registry/health/missing/missing-probes.ts';
import { golden } from '../../kit/project/golden.ts';
import { command, Driver, nameOf, register, reload } from '../../kit/support/state-machine/driver.ts';

const { v1 } = rollcall;
type Spec = rollcall.v1.InstanceSpec.$Properties;
const query = { ...nameOf(''), endpoint: '', protocol: '', matcher: matchAll };

function started(limits: Partial<StateMachineLimits> = {}): Driver {
  const driver = new Driver(limits);
  driver.raiseLevel(9);
  const policy = { kind: 'fail-open', mode: v1.FailOpenMode.FAIL_OPEN_MODE_FULL } as const;
  const set = encodePolicyCommand({ kind: 'set', namespace: 'default', service: '*', policy });
  driver.apply({ kind: 'change-table', table: policyTableName, command: set });
  return driver;
}

function registration(port: number, fields: Spec = {}): CommandBody {
  const name = nameOf(`i${port}`, fields.service ?? 'web', fields.namespace ?? 'default');
  const spec = v1.InstanceSpec.encode({ ...name, endpoints: [{ address: '10.0.0.1', port }], ...fields }).finish();
  return register(name, { spec, lifetime: { kind: 'ttl', ttlMs: 1_000 } });
}

/** Returns the incarnation. */
function expire(driver: Driver, port: number, fields?: Spec): number {
  const { result } = driver.apply(registration(port, fields));
  assert(result.kind === 'registered', 'registration');
  driver.apply({ kind: 'expire-lease', leaseId: result.leaseId, epoch: 1, term: 1 });
  return result.incarnation;
}

function results(term: number, ...updates: MissingUpdate[]): CommandBody {
  return { kind: 'change-table', table: missingTableName, command: encodeMissingCommand({ term, updates }) };
}

const ids = ({ state }: Pick<Driver, 'state'>) => Array.from(allMissing(state.table(missingTableName)), ({ id }) => id);

it('the table of missing instances keeps its format, and survives a restart', () => {
  const driver = started();
  const body = results(1, { name: nameOf('i1'), incarnation: expire(driver, 1), state: 'passing' });
  driver.apply(body);
  golden('missing-command-v9.hex', new Map([['results', encodeCommand(command(body))]]));
  const loaded = reload(golden('state-missing-v9.hex', driver.flush()), driver.state.position);
  expect([loaded.stateHash, ids(loaded)]).toEqual([driver.state.stateHash(), ['i1']]);
});

it('does not keep an instance that was revoked, not up, without a port, or under another policy', () => {
  const driver = started();
  driver.apply(registration(1));
  expect(driver.apply({ kind: 'revoke-lease', leaseId: driver.state.nextLeaseId - 1 }).events).toHaveLength(1);
  expire(driver, 2, { status: v1.InstanceStatus.INSTANCE_STATUS_DRAINING });
  expire(driver, 0);
  expire(driver, 3, { namespace: 'other' });
  expect(ids(driver)).toEqual([]);
});

it('limits missing instances by service, count and size', () => {
  const driver = started({ missingMax: 3, missingPerServiceMax: 2, missingBytesMax: 2_000 });
  expire(driver, 9, { metadata: { text: 'x'.repeat(2_000) } });
  for (const port of [1, 2, 3]) expire(driver, port);
  for (const port of [4, 5]) expire(driver, port, { service: 'worker' });
  expect([ids(driver), driver.state.counts().instances]).toEqual([['i1', 'i2', 'i4'], 0]);
});

it('applies the largest expiry, update and takeover', () => {
  const driver = started();
  const batch = (service: string, address: string) =>
    Array.from({ length: commandLimits.itemsMax }, (_, i) => {
      const name = nameOf(`i${i}`, service);
      return { name, spec: v1.InstanceSpec.encode({ ...name, endpoints: [{ address, port: i + 1 }] }).finish() };
    });
  const expireAll = (all: ReturnType<typeof batch>): number => {
    const items = all.map((item) => ({ ifAbsent: false, ifIncarnation: 0, keepEqual: false, ...item }));
    const { result } = driver.apply({ kind: 'batch-register', lifetime: { kind: 'ttl', ttlMs: 1_000 }, items });
    driver.apply({ kind: 'expire-lease', leaseId: driver.state.nextLeaseId - 1, epoch: 1, term: 1 });
    return result.revision;
  };
  const workers = batch('worker', '10.0.0.2');
  expireAll(batch('web', '10.0.0.1'));
  const incarnation = expireAll(workers);
  const updates = workers
    .slice(0, missingUpdatesMax)
    .map(({ name }) => ({ name, incarnation, state: 'dropped' }) as const);
  driver.apply(results(1, ...updates));
  expect(ids(driver)).toHaveLength(2 * commandLimits.itemsMax - missingUpdatesMax);
  // Each item drops one missing instance by its id, and most drop another by its address.
  const checked = { kind: 'put-checked', ifRevision: 0, failure: 0, isStatusOnly: false, term: 0 } as const;
  driver.apply({ kind: 'change-instances', items: batch('web', '10.0.0.2').map((item) => ({ ...checked, ...item })) });
  expect([ids(driver), driver.state.counts().instances]).toEqual([[], commandLimits.itemsMax]);
  expect(reload(driver.flush(), driver.state.position).stateHash).toBe(driver.state.stateHash());
});

it('ignores results of another term or incarnation, and of unknown instances', () => {
  const driver = started();
  const drop = { name: nameOf('i1'), incarnation: expire(driver, 1), state: 'dropped' } as const;
  driver.apply(results(2, drop));
  driver.apply(results(1, { ...drop, incarnation: 1 }, { ...drop, name: nameOf('/', ' ', '') }));
  expect(ids(driver)).toEqual(['i1']);
  driver.apply(results(1, drop, drop));
  expect(ids(driver)).toEqual([]);
});

it('drops an instance 15 minutes after its last passed check, or after an hour, across leader changes', async () => {
  const driver = started();
  for (const port of [1, 2, 3]) expire(driver, port);
  const passesUntilMs: Record<string, number> = { i1: 0, i2: 600_000, i3: Infinity };
  const tickMs = 1_000;
  let [nowMs, writtenMs] = [0, 0];
  const keeper = new MissingKeeper({
    tickMs,
    state: () => driver.state,
    members: () => ['a'],
    onError: (error) => expect.unreachable(String(error)),
    propose: async (body) => {
      const { result } = driver.apply(body, {}, { elapsedMs: nowMs - writtenMs });
      writtenMs = nowMs;
      return result;
    },
    replica: {
      leaseAgeMs: () => undefined,
      request: async (_member, _topic, request) =>
        missingResponse.encode(
          missingRequest
            .decode(request)
            .map(({ name }) => (nowMs < (passesUntilMs[name.id] ?? 0) ? 'passed' : 'silent')),
        ),
    },
  });
  const lastMinute: Record<string, number> = {};
  for (; nowMs < missingLimits.ageMsMax + 120_000; nowMs += tickMs) {
    if (nowMs % 420_000 === 0) keeper.lead(1);
    keeper.tick(nowMs / tickMs);
    await Promise.resolve();
    for (const id of ids(driver)) lastMinute[id] = Math.round(nowMs / 60_000);
  }
  expect(lastMinute).toEqual({ i1: 15, i2: 25, i3: 60 });
});

it('is empty after a restore, and restored instances yield to a new one', () => {
  const driver = started();
  expire(driver, 9);
  for (const port of [1, 2, 3]) driver.apply(registration(port));
  const options = { revision: 1_000, featureLevel: 9, firstLeaseId: 100, revokesTokens: false };
  const restored = new RestoredState(driver.state, options);
  const records = [...driver.flush()].flatMap(([key, value]) => restored.changed({ key, value }) ?? []);
  const contents = new Map([restored.counters(), ...records].map(({ key, value }) => [key, value]));
  const { state } = reload(contents, { index: 1, term: 1, revision: options.revision });
  expect(countMissing(state.table(missingTableName))).toBe(0);
  const sets = new ServiceSets();
  const calledAfter = (port: number): string[] => {
    const data = encodeBatch({ wallMs: 1, elapsedMs: 0, commands: [encodeCommand(command(registration(port)))] });
    state.apply({ index: state.position.index + 1, term: 1, data });
    return sets.of(state, query).set.instances.map(({ id }) => id);
  };
  expect(calledAfter(1)).toEqual(['i1', 'i2', 'i3']);
  expect(calledAfter(4)).toEqual(['i1', 'i4']);
});

it.each([
  [9, 0],
  [10, 2],
])('at level %i, a full table keeps %i more instances of a small namespace', (level, reserved) => {
  const driver = started({ missingMax: 200 });
  driver.raiseLevel(level);
  const policy = { kind: 'fail-open', mode: v1.FailOpenMode.FAIL_OPEN_MODE_FULL } as const;
  const set = encodePolicyCommand({ kind: 'set', namespace: 'shop', service: '*', policy });
  driver.apply({ kind: 'change-table', table: policyTableName, command: set });
  for (let port = 1; port <= 201; port++) expire(driver, port);
  expect(ids(driver)).toHaveLength(200);
  for (const port of [301, 302, 303]) expire(driver, port, { namespace: 'shop' });
  expect(ids(driver)).toHaveLength(200 + reserved);
  if (level === 10) golden('missing-reserve-v10.hex', new Map([['hash', Buffer.from(driver.state.stateHash())]]));
});
