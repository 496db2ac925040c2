import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import type { LeaderTask } from '../../../src/core/replica/leader-task.ts';
import { lockTableLimits } from '../../../src/core/state-machine/tables/lock-table.ts';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { keyBytesMax } from '../../../src/domain/settings/key-names.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { allMethods } from '../../../src/registry/api/methods/all.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { cases } from '../../kit/project/effort.ts';

const { v1 } = rollcall;
const idle: LeaderTask = { lead() {}, follow() {}, applied() {}, tick() {} };
const bug = (): never => {
  throw new TypeError('a bug');
};

it.each(['lead', 'applied', 'tick', 'a promise'])(
  'a bug in %s of a task is reported, and ends no member',
  async (where) => {
    let ticks = 0;
    const cluster = new MemoryCluster({
      leaderTasks: ({ onError }) => [
        {
          ...idle,
          ...(where === 'a promise' ? { tick: () => void Promise.try(bug).catch(onError) } : { [where]: bug }),
        },
        { ...idle, tick: () => (ticks += 1) },
      ],
    });
    await cluster.startAll();
    const leader = await cluster.leader();
    await cluster.run(1_000);
    const before = ticks;
    await cluster.outcome(cluster.execute(leader, { kind: 'grant-lease', ttlMs: 1_000 }));
    await cluster.until('the expiry', () => cluster.replica(leader).state.counts().leases === 0 || undefined);
    expect(ticks).toBeGreaterThan(before);
    expect(cluster.member(leader).fatal.map(String)).toEqual(['TypeError: a bug']);
    for (const member of cluster.members) member.fatal.length = 0;
    await cluster.stop();
  },
);

/** Exactly `bytes` long: the drawn characters, repeated, and ASCII for the rest. */
function filled(characters: string[], bytes: number) {
  return fc.array(fc.constantFrom(...characters), { minLength: 1, maxLength: 5 }).map((unit) => {
    const repeated = unit.join('').repeat(Math.floor(bytes / Buffer.byteLength(unit.join(''))));
    return repeated + 'a'.repeat(bytes - Buffer.byteLength(repeated));
  });
}
const name = (bytes: number) => filled(['a', 'z', '0'], bytes);
const text = (bytes: number) => filled(['a', '"', '\\', 'é', '語', '😀'], bytes);
const largest = fc.record({
  namespace: name(apiLimits.namespaceBytesMax),
  service: name(apiLimits.serviceBytesMax),
  // The last character tells the instances apart.
  id: filled(['a', '\\', '~', '%'], apiLimits.idBytesMax - 1),
  version: text(apiLimits.versionBytesMax),
  zone: name(apiLimits.localityBytesMax),
  reason: text(apiLimits.reasonBytesMax),
  actor: text(256),
  origin: text(256),
  lock: name(lockTableLimits.nameBytesMax),
  key: name(keyBytesMax),
});

it('every leader task does its work with names and texts of the largest size', async () => {
  const run = fc.asyncProperty(largest, async ({ actor, id, key, lock, origin, reason, version, zone, ...names }) => {
    const cluster = await ConsulCluster.started();
    const services = must(cluster.services.get(cluster.follower), 'a follower');
    const send = async <Response>(rpc: string, request: object): Promise<Response> => {
      const method = must(
        allMethods.find((each) => each.name === rpc),
        rpc,
      );
      const bytes = v1[method.request].encode({ reason, ...names, ...request } as never).finish();
      const apis = { ...services, access: services.access.admin, countUnknownFields: () => {} };
      const [given, caller] = [apis as never, { actor, origin }];
      if ('handle' in method) return (await cluster.outcome(method.handle(given, bytes, caller))) as Response;
      if (!('wait' in method)) throw new Error(`${rpc} is a stream`);
      return (await cluster.outcome(method.wait(given, bytes, caller, new AbortController().signal))) as Response;
    };
    const register = (port: number, fields: object, lifetime: object = { persistent: true }) => {
      const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port }];
      return send('Register', { instance: { ...names, id: id + port, zone, endpoints, ...fields }, ...lifetime });
    };
    const { state } = cluster.replica(cluster.follower);
    const instance = (port: number) => {
      const view = state.view(names.namespace, names.service, id + port);
      return view && v1.InstanceView.decode(view);
    };
    const check = { kind: v1.CheckKind.CHECK_KIND_TCP, intervalMs: 1_000 };

    // Warm-ups, missing instances, drains, failing checks, and starts that await a pass.
    await send('SetPolicy', { warmUp: { durationMs: 5_000 } });
    await send('SetPolicy', { failOpen: { mode: v1.FailOpenMode.FAIL_OPEN_MODE_FULL } });
    await register(1, {});
    await register(2, { check }, { ttlMs: 1_000 });
    await register(3, { check: { ...check, removeAfterMs: 60_000 } });
    await register(4, { check: { ...check, awaitsPass: true }, status: v1.InstanceStatus.INSTANCE_STATUS_STARTING });
    cluster.closedPorts.add(3);
    await send('Drain', { selector: { id: id + 4 }, ttlMs: 1_000 });

    // A guard whose version crashes three times.
    await send('SetPolicy', { route: { shares: [{ version, percent: 10 }], guard: { version } } });
    for (let crash = 0; crash < 3; crash++) {
      await register(5, { version }, { ttlMs: 1_000 });
      await cluster.until('a crash', () => (instance(5) ? undefined : true));
    }

    // Locks and keys of a lease that ends, and Consul's aliases and sessions of a check that fails.
    const { leaseId } = await send<{ leaseId: number }>('GrantLease', { ttlMs: 2_000 });
    await send('Lock', { name: lock, leaseId, waitMs: 0 });
    const consul = async (line: string, body?: object) => {
      const response = await cluster.call(line, body);
      expect(response).toMatchObject({ status: 200 });
      return response.text;
    };
    const [Name, Address, CheckID] = [names.service, '10.0.0.1', zone];
    const probed = { CheckID, TCP: `${Address}:7`, Interval: '1s', Status: 'passing', Notes: reason };
    await consul('PUT agent/service/register', { Name, ID: Name, Address, Port: 7, Check: probed });
    await consul('PUT agent/service/register', { Name: zone, Address, Port: 8, Check: { AliasService: Name } });
    const session = await consul('PUT session/create', { Name: reason, Checks: [CheckID], Behavior: 'delete' });
    expect(await consul(`PUT kv/${key}?acquire=${(JSON.parse(session) as { ID: string }).ID}`, {})).toContain('true');
    cluster.closedPorts.add(7);

    await cluster.until('the removal of the failing instance', () => (instance(3) ? undefined : true), 90_000);
    expect(await send('GetRollout', {})).toMatchObject({ policy: { route: { guard: { state: 2 } } } });
    expect(instance(4)?.spec?.status).toBe(v1.InstanceStatus.INSTANCE_STATUS_UP);
    expect([instance(4)?.condition, instance(1)?.warmUp]).toEqual([null, null]);
    expect(state.table('missing').size.followed).toBeGreaterThan(0);
    expect(await send('ListLocks', {})).toMatchObject({ locks: [] });
    expect(await cluster.call(`GET kv/${key}`)).toMatchObject({ status: 404 });
    expect(await cluster.json(`health/service/${zone}?passing`)).toEqual([]);
    expect(cluster.members.flatMap(({ fatal }) => fatal)).toEqual([]);
    await cluster.stop();
  });
  await fc.assert(run, { numRuns: cases(10), endOnFailure: true });
});
