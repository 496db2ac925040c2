import { beforeEach, describe, expect, it, vi } from 'vitest';
import { permissions } from '../../../src/registry/api/methods/all.ts';
import { serviceCountLimits, ServiceCounts } from '../../../src/registry/api/registry/service-counts.ts';
import { Access } from '../../../src/registry/auth/access.ts';
import { anonymous } from '../../../src/registry/auth/identity.ts';
import { RollcallError } from '../../../src/domain/errors.ts';
import { SystemClock } from '../../../src/base/system-clock.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import type { Replica } from '../../../src/core/replica/types.ts';
import {
  type AccessCommand,
  accessTableName,
  encodeAccessCommand,
} from '../../../src/core/state-machine/tables/access-table.ts';
import { drainTableName, encodeDrainCommand } from '../../../src/core/state-machine/tables/drain-table.ts';
import { metaOf, specRevisionOf } from '../../../src/core/state-machine/codecs/view-codec.ts';
import { must } from '../../../src/base/assert.ts';
import { command, Driver, nameOf, register, reload } from '../../kit/support/state-machine/driver.ts';

const { CheckKind, InstanceSpec, InstanceStatus } = rollcall.v1;
const startMs = 1_000_000;
const caller = { actor: anonymous, origin: '127.0.0.1:9' };

let driver: Driver;
let state: Driver['state'];
let nowMs: number;
let turns: number;
let rejection: RollcallError | undefined;
let replaced: () => void;

class TestClock extends SystemClock {
  override wallMs(): number {
    return nowMs;
  }

  override nextTurn(callback: () => void) {
    turns += 1;
    return super.nextTurn(callback);
  }
}

/** The counts of a member that has just started with this state. */
function started(limits = serviceCountLimits): ServiceCounts {
  const replica = {
    get state() {
      return state;
    },
    assertServing: () => {
      if (rejection !== undefined) throw rejection;
    },
    onApplied: () => undefined,
    onReplaced: (listener: () => void) => {
      replaced = listener;
    },
  } as unknown as Replica;
  const nothing = (): void => undefined;
  const access = new Access({
    permissions,
    state: () => state,
    administrators: [],
    wallMs: () => nowMs,
    onRejected: nothing,
    onChanged: nothing,
  });
  return new ServiceCounts({ replica, access, clock: new TestClock(), limits });
}

function add(service: string, id: string, status = InstanceStatus.INSTANCE_STATUS_UNSPECIFIED): void {
  driver.apply(register(nameOf(id, service), { spec: InstanceSpec.encode({ service, id, status }).finish() }));
}

function remove(service: string, id: string, wallMs = nowMs): void {
  driver.apply({ kind: 'deregister', name: nameOf(id, service), incarnation: 0 }, {}, { wallMs });
}

/** @param failure 0: the check passes. */
function judge(service: string, id: string, failure: number): void {
  const name = nameOf(id, service);
  const meta = metaOf(must(state.view(name.namespace, service, id), id));
  const verdict = { name, incarnation: meta.incarnation, specRevision: specRevisionOf(meta), failure };
  driver.apply({ kind: 'judge-instances', term: 1, verdicts: [verdict] }, {}, { wallMs: nowMs });
}

function drain(service: string, id: string): void {
  const selector = { kind: 'id', value: id } as const;
  const order = { namespace: 'default', service, selector, reason: '', identity: 'cert:op', ttlMs: 0 };
  const put = encodeDrainCommand({ kind: 'put', ...order });
  driver.apply({ kind: 'change-table', table: drainTableName, command: put });
  driver.apply({ kind: 'mark-drained', namespace: 'default', service, afterId: '' });
}

/** `registered/callable`, and `!` if degraded, by service. */
async function shown(counts: ServiceCounts, by = caller): Promise<Record<string, string>> {
  const { services } = await counts.of(by);
  return Object.fromEntries(
    services.map(({ namespace, service, registered, callable, degraded }) => {
      return [`${namespace}/${service}`, `${registered}/${callable}${degraded ? '!' : ''}`];
    }),
  );
}

beforeEach(() => {
  driver = new Driver();
  ({ state } = driver);
  driver.raiseLevel(6);
  [nowMs, turns, rejection] = [startMs, 0, undefined];
});

describe('the counts of a service', () => {
  it('tell callable instances from those that are not up, fail their check or are drained', async () => {
    const counts = started();
    for (const id of ['up', 'failing', 'drained']) add('web', id);
    add('web', 'starting', InstanceStatus.INSTANCE_STATUS_STARTING);
    expect(await shown(counts)).toEqual({ 'default/web': '4/3' });
    judge('web', 'failing', 2);
    drain('web', 'drained');
    expect(await shown(counts)).toEqual({ 'default/web': '4/1' });
    judge('web', 'failing', 0);
    expect(await shown(counts)).toEqual({ 'default/web': '4/2' });
  });

  it('are degraded only if nothing is callable and some instances merely fail a check', async () => {
    const counts = started();
    add('web', 'a');
    add('web', 'b');
    judge('web', 'a', 1);
    expect(await shown(counts)).toEqual({ 'default/web': '2/1' });
    judge('web', 'b', 1);
    expect(await shown(counts)).toEqual({ 'default/web': '2/0!' });
    drain('web', 'a');
    expect(await shown(counts)).toEqual({ 'default/web': '2/0!' });
    drain('web', 'b');
    expect(await shown(counts)).toEqual({ 'default/web': '2/0' });
  });

  it('omit auto-removable instances that have been failing for an hour', async () => {
    const counts = started();
    const check = { kind: CheckKind.CHECK_KIND_TTL, removeAfterMs: 86_400_000 };
    const dead = InstanceSpec.encode({ service: 'web', id: 'dead', endpoints: [{ name: 'main' }], check }).finish();
    driver.apply(register(nameOf('dead', 'web'), { spec: dead }), {}, { wallMs: nowMs });
    for (const id of ['up', 'failing']) add('web', id);
    for (const id of ['dead', 'failing']) judge('web', id, 1);
    expect(await shown(counts)).toEqual({ 'default/web': '3/1' });
    nowMs += 3_500_000;
    expect(await shown(counts)).toEqual({ 'default/web': '3/1' });
    nowMs += 100_000;
    expect(await shown(counts)).toEqual({ 'default/web': '2/1' });
  });

  it('stay at 0 for a week after its last instance has left', async () => {
    const counts = started();
    add('web', 'a');
    expect(await shown(counts)).toEqual({ 'default/web': '1/1' });
    remove('web', 'a');
    expect(await shown(counts)).toEqual({ 'default/web': '0/0' });
    nowMs += serviceCountLimits.goneMsMax - 1;
    expect(await shown(counts)).toEqual({ 'default/web': '0/0' });
    add('web', 'b');
    expect(await shown(counts)).toEqual({ 'default/web': '1/1' });
    remove('web', 'b');
    expect(await shown(counts)).toEqual({ 'default/web': '0/0' });
    nowMs += serviceCountLimits.goneMsMax;
    expect(await shown(counts)).toEqual({});
  });

  it('begin at 0 if its last instance left in the week before the member started', async () => {
    add('web', 'a');
    add('old', 'a');
    remove('old', 'a');
    nowMs += serviceCountLimits.goneMsMax;
    remove('web', 'a');
    expect(await shown(started())).toEqual({ 'default/web': '0/0' });
  });

  it('are recomputed when the state is replaced, including vanished services', async () => {
    const counts = started();
    add('web', 'a');
    add('db', 'a');
    await shown(counts);
    const other = new Driver({ historyRevisionsMax: 1 });
    for (const id of ['a', 'b']) other.apply(register(nameOf(id, 'web'), { spec: new Uint8Array(0) }));
    ({ state } = reload(other.flush(), other.state.position, other.limits));
    replaced();
    expect(await shown(counts)).toEqual({ 'default/web': '2/2', 'default/db': '0/0' });
  });
});

it('reports only the most recently emptied services, up to a limit', async () => {
  const counts = started({ ...serviceCountLimits, goneMax: 2 });
  for (const service of ['a', 'b', 'c']) add(service, 'a');
  await counts.of(caller);
  remove('a', 'a');
  remove('b', 'a');
  expect(await shown(counts)).toEqual({ 'default/a': '0/0', 'default/b': '0/0', 'default/c': '1/1' });
  remove('c', 'a');
  expect(await shown(counts)).toEqual({ 'default/b': '0/0', 'default/c': '0/0' });
});

it('counting scans only changed services, yields, and is shared by concurrent callers', async () => {
  const counts = started();
  const names = Array.from({ length: 1_000 }, (_, i) => nameOf(`i${i}`, 'large'));
  driver.applyAll(names.map((name) => command(register(name, { spec: new Uint8Array(0) }))));
  add('web', 'a');
  const views = vi.spyOn(state, 'views');
  const [one, other] = await Promise.all([counts.of(caller), counts.of(caller)]);
  expect(one).toBe(other);
  expect(turns).toBeGreaterThan(1);
  views.mockClear();
  add('web', 'b');
  expect(await shown(counts)).toEqual({ 'default/large': '1000/1000', 'default/web': '2/2' });
  expect(views.mock.calls.map(([, service]) => service)).toEqual(['web']);
});

it('a service that comes back during a count is found', async () => {
  const counts = started();
  add('a', 'a');
  add('b', 'a');
  await counts.of(caller);
  remove('a', 'a');
  const services = state.services.bind(state);
  vi.spyOn(state, 'services').mockImplementationOnce((...args) => {
    const page = services(...args);
    add('a', 'b');
    return page;
  });
  expect(await shown(counts)).toEqual({ 'default/a': '1/1', 'default/b': '1/1' });
});

describe('a caller', () => {
  const change = (order: AccessCommand): void => {
    driver.apply({ kind: 'change-table', table: accessTableName, command: encodeAccessCommand(order) });
  };

  it('gets the services that it may read, or a permission error', async () => {
    const counts = started();
    add('web', 'a');
    add('db', 'a');
    add('gone', 'a');
    remove('gone', 'a');
    const rules = ['default/web', 'default/go*'].map((name) => ({ verbs: ['read'], kind: 'service', name }) as const);
    change({ kind: 'put-role', name: 'web', rules, identities: ['cert:web'] });
    expect(Object.keys(await shown(counts)).toSorted()).toEqual(['default/db', 'default/gone', 'default/web']);
    change({ kind: 'enforce', enforcement: 'on' });
    const web = { ...caller, actor: 'cert:web' };
    expect(await shown(counts, web)).toEqual({ 'default/web': '1/1', 'default/gone': '0/0' });
    await expect(counts.of(caller)).rejects.toMatchObject({ reason: 'UNAUTHENTICATED' });
    await expect(counts.of({ ...caller, actor: 'cert:db' })).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
  });

  it('gets nothing from a member that does not serve', async () => {
    const counts = started();
    rejection = new RollcallError('MEMBER_FENCED', 'wrong state');
    await expect(counts.of(caller)).rejects.toBe(rejection);
  });
});
