import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { answerAfter, type FollowedAnswer } from '../../../src/client/follow/difference.ts';
import type { SharedQuota } from '../../../src/domain/limits/shared-quota.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { newClusterMs } from '../../../src/registry/api/cluster-age.ts';
import { followLimits } from '../../../src/registry/api/follow/limits.ts';
import { SentLists } from '../../../src/registry/api/follow/sent-lists.ts';
import { parseSetPolicy } from '../../../src/registry/api/traffic/parse-policies.ts';
import { parseDrain, parseUndrain } from '../../../src/registry/api/traffic/parse-traffic.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { cases } from '../../kit/project/effort.ts';

const { v1 } = rollcall;
const root = { actor: 'root', origin: '10.0.0.9:1' };
const web = { namespace: 'default', service: 'web' };
let cluster: ConsulCluster;

beforeEach(async () => void (cluster = await ConsulCluster.started()));
afterEach(() => cluster.stop());

const services = () => must(cluster.services.get(cluster.follower), 'the follower');

function start(port: number, fields: rollcall.v1.InstanceSpec.$Properties = {}) {
  const name = { ...web, id: `i${port}` };
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port }];
  const spec = v1.InstanceSpec.encode({ ...name, endpoints, ...fields }).finish();
  return cluster.execute(cluster.follower, {
    kind: 'register',
    name,
    spec,
    lifetime: { kind: 'persistent' },
    ifAbsent: false,
    ifIncarnation: 0,
  });
}

const register = (...args: Parameters<typeof start>) => cluster.outcome(start(...args));

function setPolicy(policy: rollcall.v1.SetPolicyRequest.$Properties) {
  const request = parseSetPolicy(v1.SetPolicyRequest.encode({ ...web, ...policy }).finish());
  return cluster.outcome(services().traffic.setPolicy(request, root));
}

function deregister(port: number) {
  const command = { kind: 'deregister', name: { ...web, id: `i${port}` }, incarnation: 0 } as const;
  return cluster.outcome(cluster.execute(cluster.follower, command));
}

function drain(selector: rollcall.v1.DrainSelector.$Properties) {
  const request = parseDrain(v1.DrainRequest.encode({ ...web, selector, force: true }).finish());
  return cluster.outcome(services().traffic.drain(request, root));
}

function undrain(selector: rollcall.v1.DrainSelector.$Properties) {
  const request = parseUndrain(v1.UndrainRequest.encode({ ...web, selector }).finish());
  return cluster.outcome(services().traffic.undrain(request, root));
}

async function watchersBehind(): Promise<number> {
  const behindRevision = cluster.replica(cluster.follower).state.position.revision;
  return (await cluster.outcome(services().traffic.listWatchers({ ...web, behindRevision }, root))).watchers.length;
}

/** A stream at a follower. */
function connect(caller = root) {
  const received: rollcall.v1.FollowResponse[] = [];
  const state = { isReading: true, failure: undefined as unknown, largestBytes: 0 };
  const stream = services().traffic.openFollow(
    {
      send: (bytes) => {
        state.largestBytes = Math.max(state.largestBytes, bytes.length);
        received.push(v1.FollowResponse.decode(bytes));
        return state.isReading;
      },
      fail: (error) => {
        state.failure = error;
        stream.close();
      },
    },
    caller,
  );
  const send = (request: rollcall.v1.FollowRequest.$Properties) =>
    stream.receive(v1.FollowRequest.encode(request).finish());
  const open = (
    followId: number,
    query: rollcall.v1.ResolveRequest.$Properties = {},
    more: rollcall.v1.FollowOpen.$Properties = {},
  ) => send({ followId, open: { query: { ...web, ...query }, ...more } });
  const take = async (ms = 300) => {
    await cluster.run(ms);
    return received.splice(0).filter(({ followId }) => followId !== 0);
  };
  return { open, received, send, state, stream, take };
}

const targetsOf = ({ targets }: rollcall.v1.FollowResponse) =>
  targets
    .map(({ endpoint, group, priority, share }) => `${endpoint?.id} group ${group} priority ${priority} ${share}`)
    .sort();
const errorOf = ({ errorStatus }: rollcall.v1.FollowResponse) => Buffer.from(errorStatus).toString();

describe('answers', () => {
  it('have final priorities and shares', async () => {
    await register(1, { version: 'v1', locality: { zone: 'a' } });
    await register(2, { version: 'v1', locality: { zone: 'b' } });
    await register(3, { version: 'v2', locality: { zone: 'b' } });
    await register(4, { version: 'v1', weight: 0 });
    await register(5, { status: v1.InstanceStatus.INSTANCE_STATUS_DOWN });
    await setPolicy({ route: { shares: [{ version: 'v2', percent: 1 }] } });
    const { open, take } = connect();
    open(1, { zone: 'a' });
    const responses = await take();
    expect(responses.flatMap(targetsOf)).toEqual([
      'i1 group 1 priority 0 990000',
      'i2 group 1 priority 1 1000000',
      'i3 group 0 priority 0 10000',
      'i4 group 1 priority 2 1000000',
    ]);
    expect(responses).toMatchObject([{ followId: 1, sequence: 1, excluded: ['i5: down'] }]);
  });

  it('wait for the acknowledgement, which drains wait for too', async () => {
    const { open, send, take } = connect();
    open(1);
    expect(await take()).toMatchObject([{ targets: [], whyEmpty: expect.stringContaining('rollcall explain web') }]);
    await register(1);
    await register(2);
    expect(await take()).toEqual([]);
    send({ followId: 1, ack: 1 });
    expect(await take()).toMatchObject([{ sequence: 2, targets: [{}, {}] }]);
    send({ followId: 1, ack: 1 });
    expect(await watchersBehind()).toBe(1);
    send({ followId: 1, ack: 2 });
    expect(await watchersBehind()).toBe(0);
  });

  it('are not repeated after a change that leaves them equal, which counts as acknowledged', async () => {
    await register(1, { tags: ['blue'] });
    const { open, send, take } = connect();
    open(1, { filter: { tags: ['blue'] } });
    await take();
    send({ followId: 1, ack: 1 });
    await register(2);
    expect(await take()).toEqual([]);
    expect(await watchersBehind()).toBe(0);
  });

  it('become a stable subset above the limit, and above 1 MiB', async () => {
    const metadata = { text: 'x'.repeat(8_000) };
    await cluster.outcome(Promise.all(Array.from({ length: 140 }, (_, i) => start(i + 1, { metadata }))));
    const { open, state, take } = connect();
    open(1);
    open(2, { limit: 5 });
    for (const [i, caller] of ['x', 'x', 'y'].entries()) open(3 + i, { caller }, { withMetadata: true });
    const responses = await take();
    const lists = responses.map(targetsOf);
    expect(lists.map(({ length }) => length)).toEqual([140, 5, 128, 128, 128]);
    expect(lists[3]).toEqual(lists[2]);
    expect(lists[4]).not.toEqual(lists[2]);
    expect(responses[2]?.targets[0]?.metadata).toEqual(metadata);
    expect(state.largestBytes).toBeLessThan(followLimits.answerBytesMax);
  });

  it('list all drained instances, also beside a subset', async () => {
    const { INSTANCE_STATUS_DOWN: down, INSTANCE_STATUS_DRAINING: draining } = v1.InstanceStatus;
    const statusOf = (port: number) => (port < 20 ? down : port < 32 ? draining : 0);
    await cluster.outcome(
      Promise.all(Array.from({ length: 24 }, (_, i) => start(10 + i, { status: statusOf(10 + i) }))),
    );
    const { open, take } = connect();
    open(1, { limit: 1 });
    const ids = Array.from({ length: 12 }, (_, i) => `i${20 + i}`);
    expect(await take()).toMatchObject([{ targets: [{}], drained: { ids, tooMany: false } }]);
  });

  it.each([
    { selector: { all: true }, drained: { tooMany: true } },
    { selector: { id: 'kept' }, drained: { ids: ['kept'], tooMany: false } },
  ])('pass the drain $selector on, also if it covers no instance', async ({ drained, selector }) => {
    const { open, send, take } = connect();
    open(1);
    expect(await take()).toMatchObject([{ drained: { tooMany: false } }]);
    send({ followId: 1, ack: 1 });
    await drain(selector);
    expect(await take()).toMatchObject([{ drained }]);
  });

  it('are never older than the answer of the client', async () => {
    const { open, take } = connect();
    const minRevision = cluster.replica(cluster.follower).state.position.revision + 1;
    open(1, { consistency: v1.Consistency.CONSISTENCY_STALE, minRevision });
    expect(await take()).toEqual([]);
    await register(1);
    expect(await take()).toMatchObject([{ targets: [{}] }]);
  });

  it('of a new cluster are withheld from the clients of another, except under fail-open off', async () => {
    await setPolicy({ service: 'db', failOpen: { mode: v1.FailOpenMode.FAIL_OPEN_MODE_OFF } });
    const { open, take } = connect();
    const clusterId = 'f'.repeat(32);
    open(1, { minRevision: 1_000 }, { clusterId });
    open(2, { service: 'db' }, { clusterId });
    expect(await take(newClusterMs / 2)).toMatchObject([{ followId: 2, failOpen: v1.FailOpenMode.FAIL_OPEN_MODE_OFF }]);
    expect(await take(newClusterMs / 2 + followLimits.heartbeatMs)).toMatchObject([{ followId: 1 }]);
  });

  it('come from a member without a leader if they may be stale, and heartbeats give its age', async () => {
    await register(1);
    cluster.isolate(cluster.follower);
    const { open, received, take } = connect();
    open(1, { consistency: v1.Consistency.CONSISTENCY_STALE });
    expect(await take()).toMatchObject([{ targets: [{}] }]);
    await cluster.run(3 * followLimits.heartbeatMs);
    expect(received.map(({ followId }) => followId)).toEqual([0, 0, 0]);
    expect(received[2]?.header?.ageMs).toBeGreaterThanOrEqual(3 * followLimits.heartbeatMs);
  });

  it('change with the fail-open policy, which covers Consul registrations only by name', async () => {
    await cluster.call('PUT agent/service/register', {
      Name: 'web',
      Port: 80,
      Check: { TCP: '10.0.0.1:80', Interval: '1s' },
    });
    await cluster.run(8_000);
    cluster.closedPorts.add(80);
    await cluster.run(8_000);
    const failOpen = { mode: v1.FailOpenMode.FAIL_OPEN_MODE_CHECKS };
    await setPolicy({ service: '*', failOpen });
    const { open, send, take } = connect();
    open(1);
    expect(await take()).toMatchObject([{ targets: [] }]);
    send({ followId: 1, ack: 1 });
    const { index } = await cluster.call('GET health/service/web?passing');
    const blocking = cluster.send(`GET health/service/web?passing&index=${index}`);
    await setPolicy({ failOpen });
    expect(await take()).toMatchObject([{ targets: [{}], degraded: true }]);
    expect(JSON.parse((await cluster.outcome(blocking)).text)).toHaveLength(1);
    expect(await cluster.json('health/state/critical')).toMatchObject([{ ServiceName: 'web' }]);
  });
});

describe('an error ends one follow, and the stream stays open', () => {
  const prefer = (length: number) => Array.from({ length }, (_, i) => `p${i}`);

  it('for invalid requests', async () => {
    const { open, send, state, take } = connect();
    for (const [field, request] of [
      ['request', {}],
      ['open.query', { open: {} }],
      ['open.query.service', { open: { query: { service: 'no spaces' } } }],
      ['open.query.consistency', { open: { query: { ...web, consistency: 99 as number } } }],
      ['open.query.filter', { open: { query: { ...web, filter: { versionRange: '>>' } } } }],
      ['cluster', { open: { query: { ...web, cluster: 'unknown' } } }],
      ['open.cluster_id', { open: { query: web, clusterId: '?' } }],
      ['open.caller_service', { open: { query: web, callerService: 'a/b/c' } }],
      ['open.prefer', { open: { query: web, prefer: prefer(followLimits.preferMax + 1) } }],
    ] as const) {
      send({ followId: 7, ...request });
      expect((await take()).map(errorOf)).toEqual([expect.stringContaining(field)]);
    }
    for (const id of [1, 1, 2]) open(id);
    send({ followId: 2, ack: 5 });
    open(3, {}, { prefer: prefer(followLimits.preferMax) });
    expect((await take()).map(errorOf)).toEqual([
      expect.stringContaining('already open'),
      expect.stringContaining('ack: is 5'),
      '',
    ]);
    expect(state.failure).toBeUndefined();
    expect(() => send({ cancel: true })).toThrow('follow_id');
  });

  it('above the limit of the connection', async () => {
    const [first, second] = [connect(), connect()];
    for (let id = 1; id <= 10; id++) first.open(id);
    second.open(1);
    expect((await second.take()).map(errorOf)).toEqual([expect.stringContaining('already has 10 follows')]);
    first.send({ followId: 1, cancel: true });
    second.open(2);
    expect(await second.take()).toMatchObject([{ followId: 2, sequence: 1 }]);
    first.stream.close();
    second.stream.close();
    expect(services().quotas.all.get('follows')?.used).toBe(0);
  });

  it('above the limit of the member, for its largest user', async () => {
    const [large, small] = [connect(), connect({ actor: 'anonymous', origin: '10.0.0.8:1' })];
    large.open(1);
    await large.take();
    (services().quotas.all.get('follows') as SharedQuota).acquire('root', () => undefined, followLimits.followsMax - 1);
    large.open(2);
    small.open(1);
    expect((await large.take()).map(errorOf)).toEqual(Array(2).fill(expect.stringContaining('use another member')));
    expect(await small.take()).toMatchObject([{ sequence: 1 }]);
  });

  it('without the permission', async () => {
    await cluster.enforce({ front: ['read service default/web'] });
    const { open, take } = connect({ actor: 'token:front', origin: '10.0.0.8:1' });
    open(1, { service: 'db' });
    open(2);
    expect((await take()).map(errorOf)).toEqual([expect.stringContaining('PERMISSION_DENIED'), '']);
  });
});

it('queues no answers and few errors for a client that does not read', async () => {
  const { open, send, state, stream, take } = connect();
  state.isReading = false;
  for (const id of [1, 2, 3]) open(id);
  expect(await take()).toHaveLength(1);
  stream.drained();
  expect(await take()).toHaveLength(1);
  for (let i = 0; i < 20; i++) send({ followId: 9 });
  expect(state.failure).toBeUndefined();
  send({ followId: 9 });
  expect(state.failure).toMatchObject({ reason: 'OVERLOADED' });
});

describe('differences', () => {
  /** A caller that builds its answers as the library does. */
  function caller(query: rollcall.v1.ResolveRequest.$Properties, more: rollcall.v1.FollowOpen.$Properties) {
    const { open, received, send, state, stream } = connect();
    const seen = { last: undefined as FollowedAnswer | undefined, differences: 0 };
    open(1, { caller: 'me', ...query }, more);
    const read = (): boolean => {
      const answers = received.splice(0).filter(({ followId }) => followId !== 0);
      for (const response of answers) {
        expect(errorOf(response)).toBe('');
        const { sequence } = response;
        seen.last = { answer: { ...must(answerAfter(seen.last, response), 'answer'), revision: 0 }, sequence };
        if (response.difference) seen.differences++;
        send({ followId: 1, ack: sequence });
      }
      return answers.length > 0;
    };
    return { close: () => stream.close(), read, seen, state };
  }

  async function settle(...callers: ReturnType<typeof caller>[]): Promise<void> {
    do await cluster.run(300);
    while (callers.filter(({ read }) => read()).length > 0);
  }

  const zone = fc.constantFrom('a', 'b', 'c');
  const port = fc.integer({ min: 1, max: 30 });
  const fields = fc.record({
    version: fc.constantFrom('v1', 'v1', 'v2', 'v3'),
    locality: fc.record({ zone }),
    weight: fc.oneof(fc.constantFrom(100, 100, 0, 1, 1_000_000), fc.nat(1_000)),
    status: fc.constantFrom(0, 0, 0, 0, 0, 1, 3, 4),
    tags: fc.subarray(['primary']),
  });
  const selector = fc.oneof(
    fc.record({ id: port.map((each) => `i${each}`) }),
    fc.record({ version: fc.constantFrom('v1', 'v2') }),
    fc.record({ zone }),
    fc.constant({ all: true }),
  );
  const policy = fc.oneof(
    fc.constantFrom(0, 1, 33, 100).map((percent) => ({ route: { shares: [{ version: 'v2', percent }] } })),
    fc.constantFrom({ route: {} }, { warmUp: {} }, { warmUp: { durationMs: 5_000 } }, { failOpen: { mode: 1 } }),
    fc.nat(2).map((mode) => ({ zones: { mode } })),
  );
  const step = fc.oneof(
    { weight: 5, arbitrary: fc.record({ register: fc.tuple(port, fields) }) },
    { weight: 2, arbitrary: fc.record({ deregister: port }) },
    { weight: 2, arbitrary: fc.record({ policy }) },
    { weight: 1, arbitrary: fc.record({ drain: selector }) },
    { weight: 1, arbitrary: fc.record({ reconnect: fc.nat(3) }) },
  );
  const query = fc.record({
    zone: fc.oneof(zone, fc.constant('')),
    limit: fc.constantFrom(0, 0, 0, 1, 7),
    filter: fc.constantFrom<rollcall.v1.InstanceFilter.$Properties | null>(
      null,
      null,
      { tags: ['primary'] },
      { zones: ['a', 'b'] },
    ),
  });

  it('give each caller the whole answer, after random changes and reconnections', async () => {
    await cluster.outcome(Promise.all(Array.from({ length: 30 }, (_, i) => start(i + 1))));
    let differences = 0;
    let drained: rollcall.v1.DrainSelector.$Properties = { id: 'none' };
    // Each step says which callers read after it, so that they build on different answers.
    const steps = fc.array(fc.tuple(step, fc.subarray([0, 1, 2, 3])), { minLength: 10, maxLength: 20 });
    const property = fc.asyncProperty(query, query, steps, async (one, other, all) => {
      const queries = [one, one, other, other];
      const callers = queries.map((each) => caller(each, { differences: true }));
      const references = queries.map((each) => caller(each, {}));
      for (const [change, readers] of all) {
        if ('register' in change) await register(...change.register);
        else if ('deregister' in change) await deregister(change.deregister);
        else if ('policy' in change)
          await setPolicy(change.policy).catch((error: unknown) =>
            expect(error).toHaveProperty('reason', 'CALLS_AT_RISK'),
          );
        else if ('drain' in change) {
          await undrain(drained);
          await drain((drained = change.drain));
        } else {
          callers[change.reconnect]?.close();
          callers[change.reconnect] = caller(must(queries[change.reconnect], 'query'), { differences: true });
        }
        await settle(...references, ...readers.map((i) => must(callers[i], 'caller')));
        for (const i of readers) expect(callers[i]?.seen.last?.answer).toEqual(references[i]?.seen.last?.answer);
      }
      for (const { seen } of callers) differences += seen.differences;
      expect(references.map(({ seen }) => seen.differences)).toEqual([0, 0, 0, 0]);
      for (const { close } of [...callers, ...references]) close();
    });
    await fc.assert(property, { numRuns: cases(100), endOnFailure: true });
    expect(differences).toBeGreaterThan(5 * cases(100));
  });

  it.each([{}, { zones: { mode: 1 } }, { route: { shares: [{ version: 'v1', percent: 10 }] } }])(
    'have the size of the change, with zones, weights, drained instances and the policy %j',
    async (given) => {
      const fieldsOf = (i: number) => ({ locality: { zone: `z${i % 3}` }, weight: 1 + i, version: `v${i % 5}` });
      await cluster.outcome(Promise.all(Array.from({ length: 1_000 }, (_, i) => start(i + 1, fieldsOf(i)))));
      if (Object.keys(given).length > 0) await setPolicy(given);
      await drain({ version: 'v4' });
      await cluster.run(5_000);
      const one = caller({ zone: 'z0' }, { differences: true });
      await settle(one);
      expect(one.state.largestBytes).toBeGreaterThan(40_000);
      one.state.largestBytes = 0;
      for (const change of [() => deregister(501), () => deregister(500), () => register(2_000, fieldsOf(500))]) {
        await change();
        await settle(one);
      }
      expect(one.seen.differences).toBe(3);
      expect(one.state.largestBytes).toBeLessThan(600);
    },
  );

  it('have an instance again if only its metadata has changed', async () => {
    const metadata = { colour: 'red' };
    await cluster.outcome(Promise.all(Array.from({ length: 10 }, (_, i) => start(i + 1, { metadata }))));
    const { open, send, take } = connect();
    open(1, {}, { differences: true, withMetadata: true });
    const [{ incarnation } = {}] = (await take())[0]?.targets ?? [];
    send({ followId: 1, ack: 1 });
    const [name, endpoints] = [
      { ...web, id: 'i1' },
      [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 1 }],
    ];
    const spec = v1.InstanceSpec.encode({ ...name, endpoints, metadata: { colour: 'blue' } }).finish();
    await cluster.outcome(
      cluster.execute(cluster.follower, { kind: 'update', name, spec, incarnation: incarnation ?? 0 }),
    );
    expect(await take()).toMatchObject([{ difference: {}, targets: [{ incarnation, metadata: { colour: 'blue' } }] }]);
  });

  it('give way to a whole answer that is shorter', async () => {
    await register(1);
    const one = caller({}, { differences: true });
    await settle(one);
    await register(1, { version: 'v2' });
    await settle(one);
    expect(one.seen).toMatchObject({ differences: 0, last: { answer: { targets: [{ version: 'v2' }] } } });
  });

  it('remember only the answers that follows hold, up to a limit', () => {
    const sent = new SentLists();
    const lists = { targets: [], drainedIds: [] };
    const [one, other] = [{}, {}];
    for (const holder of [one, other]) sent.hold(holder, 'a', 100, lists);
    sent.release(one, 'a');
    expect(sent.get('a')).toBe(lists);
    sent.release(other, 'a');
    expect(sent.get('a')).toBeUndefined();
    for (const digest of ['b', 'c']) sent.hold({}, digest, followLimits.sentBytesMax / 2, lists);
    expect([sent.get('b'), sent.get('c')]).toEqual([undefined, lists]);
  });
});
