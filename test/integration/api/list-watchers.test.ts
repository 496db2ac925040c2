import { describe, expect, it } from 'vitest';
import { Admission } from '../../../src/registry/api/admission.ts';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { fittingPage } from '../../../src/registry/api/traffic/list-watchers.ts';
import { encode } from '../../../src/registry/api/methods/encode.ts';
import { parseExplain, parseListWatchers } from '../../../src/registry/api/traffic/parse-traffic.ts';
import { ClusterView } from '../../../src/registry/routing/cluster-view.ts';
import { LocalCallers } from '../../../src/registry/api/map/local-callers.ts';
import { noRemotes } from '../../../src/registry/routing/remote-types.ts';
import { ServiceView } from '../../../src/registry/routing/service-view.ts';
import { TrafficApi } from '../../../src/registry/api/traffic/traffic-api.ts';
import type { ListWatchersResponse } from '../../../src/registry/api/traffic/traffic-types.ts';
import { must } from '../../../src/base/assert.ts';
import { recentCallerLimits } from '../../../src/domain/recent-caller.ts';
import { matchAll } from '../../../src/core/filter/compile-filter.ts';
import { writeListWatchersResponse } from '../../../src/gen/responses.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { nameOf } from '../../../src/core/watch/view-reader.ts';
import type { WatchSpec, WatchStream } from '../../../src/core/watch/types.ts';
import { WatchHub } from '../../../src/core/watch/watch-hub.ts';
import { MemoryCluster } from '../../kit/doubles/memory-cluster.ts';
import { caller, TrafficDouble } from '../../kit/doubles/traffic-double.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { permissiveAccess } from '../../kit/doubles/permissive-access.ts';
import { Quotas } from '../../../src/domain/limits/shared-quota.ts';

const { v1 } = rollcall;
const plain: WatchSpec = {
  watchId: 1,
  namespace: 'default',
  service: 's',
  servicePrefix: '',
  matcher: matchAll,
  resumeRevision: 0,
  once: false,
  progressIntervalMs: 0,
  linearizable: false,
};

function watch(hub: WatchHub, identity: string, spec: Partial<WatchSpec> = {}): WatchStream {
  const stream = hub.open({ send: () => true }, { identity, origin: '10.0.0.1:9' });
  stream.create({ ...plain, ...spec });
  return stream;
}

/** A cluster in memory with the use cases of Traffic on each member. The checks of each find a failure. */
async function startCluster() {
  const cluster = new MemoryCluster();
  await cluster.startAll();
  const leader = await cluster.leader();
  const members = cluster.members.map(({ id }) => {
    const replica = cluster.replica(id);
    const { clock, random } = cluster;
    const hub = new WatchHub({
      state: () => replica.state,
      clock,
      memberId: id,
      clusterId: () => replica.clusterId,
      ageMs: () => 0,
    });
    replica.onApplied((turn) => hub.applied(turn));
    const checks = {
      checksOf: (_namespace: string, _service: string, ids: readonly string[]) =>
        ids.map((one) => ({ id: one, ageMs: 5, failure: id === 'a' ? 2 : 0, refused: '' })),
    };
    const reports = { report: () => Promise.reject(new Error('no reports here')) };
    const view = new ServiceView({ replica });
    const clusters = new ClusterView({
      view,
      replica,
      remotes: noRemotes,
      clock: new ManualClock(),
      clusterName: 'dc1',
      access: permissiveAccess(),
    });
    const api = new TrafficApi({
      replica,
      hub,
      view,
      clusters,
      admission: new Admission(),
      random,
      checks,
      reports,
      clock: new ManualClock(),
      callers: new LocalCallers({
        state: () => replica.state,
        clock: new ManualClock(),
        access: permissiveAccess(),
        quotas: new Quotas(),
        sessions: () => [],
      }),
      access: permissiveAccess(),
      quotas: new Quotas(),
    });
    return { id, hub, api };
  });
  const memberOf = (id: string) =>
    must(
      members.find((member) => member.id === id),
      id,
    );
  return { cluster, leader, memberOf };
}

function list(api: TrafficApi, wish: rollcall.v1.ListWatchersRequest.$Properties = {}) {
  const bytes = v1.ListWatchersRequest.encode({ service: 's', ...wish }).finish();
  return api.listWatchers(parseListWatchers(bytes), caller);
}

/** Formats each watcher as `member identity revision`. */
function printed({ watchers }: ListWatchersResponse): string[] {
  return watchers.map((one) => `${one.member} ${one.identity} ${one.acknowledgedRevision}`);
}

describe('ListWatchers', () => {
  it('lists the watchers of all members with their acks, and the unresponsive members', async () => {
    const { cluster, leader, memberOf } = await startCluster();
    await cluster.outcome(cluster.register('a', 'i1'));
    await cluster.run(500);
    const first = watch(memberOf('a').hub, 'cert:web');
    watch(memberOf('b').hub, 'token:db', { service: '', servicePrefix: '' });
    watch(memberOf('c').hub, 'cert:other', { service: 'other' });
    await cluster.run(100);
    first.ack(1, 1);
    const all = await cluster.outcome(list(memberOf('c').api));
    expect(printed(all)).toEqual(['a cert:web 1', 'b token:db 0']);
    expect(all).toMatchObject({ silentMembers: [], watchers: [{ origin: '10.0.0.1:9' }, {}], header: { revision: 1 } });
    expect(printed(await cluster.outcome(list(memberOf('c').api, { behindRevision: 1 })))).toEqual(['b token:db 0']);
    const [silent = '', asked = ''] = ['a', 'b', 'c'].filter((id) => id !== leader);
    cluster.crash(silent);
    await cluster.run(3_000);
    expect(await cluster.outcome(list(memberOf(asked).api))).toMatchObject({ silentMembers: [silent] });
    await cluster.stop();
  });

  it('returns at most watchersPerMemberMax per member, preferring lagging ones', async () => {
    const { api, replica } = new TrafficDouble();
    const { watchersPerMemberMax } = apiLimits;
    replica.driver.register('s', 'i1');
    replica.hub.applied(replica.driver.takeTurn());
    const streams = Array.from({ length: watchersPerMemberMax + 1 }, (_, i) => watch(replica.hub, `cert:${i}`));
    streams[0]?.ack(1, 1);
    const { watchers } = await list(api);
    expect(watchers).toHaveLength(watchersPerMemberMax);
    expect(watchers.some(({ identity }) => identity === 'cert:0')).toBe(false);
  });
});

describe('recent callers', () => {
  const { keptMs, perMemberMax, perServiceMax } = recentCallerLimits;
  const note = (api: TrafficApi, service: string, origin: string): void =>
    api.noteLookup('consul', { namespace: 'default', service }, { actor: 'anonymous', origin });

  it('are merged from all members, once for each address', async () => {
    const { cluster, memberOf } = await startCluster();
    await cluster.outcome(cluster.register('a', 'i1'));
    await cluster.run(5_000);
    note(memberOf('a').api, 's', '10.0.0.1:1');
    note(memberOf('b').api, 's', '10.0.0.1:2');
    note(memberOf('b').api, 's', '10.0.0.2:1');
    expect(await cluster.outcome(list(memberOf('c').api))).toMatchObject({
      watchers: [],
      recentCallers: [{ via: 'consul', address: '10.0.0.1' }, { address: '10.0.0.2' }],
      recentCallersComplete: true,
    });
    await cluster.stop();
  });

  it('are incomplete below level 9, expire, and exclude unknown services', async () => {
    const { api, replica } = new TrafficDouble({ level: 8 });
    note(api, 's', 'early:1');
    replica.driver.register('s', 'i1');
    note(api, 's', 'host:1');
    replica.clock.advance(keptMs - 1);
    expect(await list(api)).toMatchObject({ recentCallers: [{ address: 'host' }], recentCallersComplete: false });
    replica.clock.advance(1);
    expect((await list(api)).recentCallers).toEqual([]);
  });

  it('are limited per service and per member', async () => {
    const { api, replica } = new TrafficDouble({ level: 9 });
    for (let i = 0; i < perMemberMax / perServiceMax; i++) {
      replica.driver.register(`s${i}`, 'i1');
      for (let host = 0; host <= perServiceMax; host++) note(api, `s${i}`, `h${host}:1`);
    }
    const { recentCallers, recentCallersComplete } = await list(api, { service: 's0' });
    expect([recentCallers.length, recentCallers[0]?.address, recentCallersComplete]).toEqual([
      perServiceMax,
      'h1',
      false,
    ]);
    replica.driver.register('s', 'i1');
    note(api, 's', 'host:1');
    expect((await list(api, { service: 's0' })).recentCallers).toHaveLength(perServiceMax - 1);
  });
});

it('Explain collects lease ages from the leader and check results from the checking members', async () => {
  const { cluster, leader, memberOf } = await startCluster();
  const name = { namespace: 'default', service: 's', id: 'i1' };
  const spec = v1.InstanceSpec.encode(name).finish();
  const lifetime = { kind: 'ttl', ttlMs: 60_000 } as const;
  await cluster.outcome(
    cluster.execute('a', { kind: 'register', name, spec, lifetime, ifAbsent: false, ifIncarnation: 0 }),
  );
  await cluster.run(10_000);
  const follower = ['a', 'b', 'c'].find((id) => id !== leader) ?? '';
  const request = parseExplain(v1.ExplainRequest.encode({ service: 's' }).finish());
  const { instances } = await cluster.outcome(memberOf(follower).api.explain(request, caller));
  expect(instances.map(({ view }) => nameOf(view).id)).toEqual(['i1']);
  expect(instances[0]?.checks.map(({ member, failure }) => [member, failure])).toEqual([
    ['a', 2],
    ['b', 0],
    ['c', 0],
  ]);
  expect(instances[0]?.lease?.ttlMs).toBe(60_000);
  expect(instances[0]?.lease?.ageMs).toBeGreaterThanOrEqual(9_900);
  expect(instances[0]?.lease?.ageMs).toBeLessThan(11_000);
  await cluster.stop();
});

it('keeps the most lagging watchers if the response would exceed 4 MiB', () => {
  const long = { identity: 'i'.repeat(256), member: 'm'.repeat(128), origin: 'o'.repeat(64), obeysRoutes: true };
  const header = { revision: 1, member: 'a', clusterId: 'c', consistency: 'linearizable', ageMs: 0 } as const;
  const watchersOf = (count: number) =>
    Array.from({ length: count }, (_, i) => ({ ...long, acknowledgedRevision: count - i }));
  expect(fittingPage(watchersOf(5_000))).toHaveLength(5_000);
  const watchers = fittingPage(watchersOf(20_000));
  expect(watchers.length).toBeGreaterThan(8_000);
  expect(watchers.map(({ acknowledgedRevision }) => acknowledgedRevision)).toEqual(watchers.map((_, i) => i + 1));
  const recent = { via: 'resolve', identity: long.identity, address: long.origin, ageMs: 1 };
  const recentCallers = Array.from({ length: recentCallerLimits.perServiceMax }, () => recent);
  const bytes = encode(writeListWatchersResponse, {
    header,
    watchers,
    silentMembers: [],
    recentCallers,
    recentCallersComplete: false,
  });
  expect(bytes.length).toBeLessThanOrEqual(apiLimits.pageBytesMax);
});
