import { constants, createServer } from 'node:http2';
import { describe, expect, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import type { ClientError } from '../../../src/client/client-error.ts';
import type { Behaviour } from '../../kit/doubles/fake-member.ts';
import { deadAddress, FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { failureOf } from '../../kit/support/client/failure.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

const member = (behaviour: Behaviour): Promise<FakeMember> => FakeMember.start(behaviour);

function client(servers: readonly string[], options: Partial<ClientOptions> = {}): RollcallClient {
  return newClient({ spread: false, ...options, servers });
}

const header = { revision: 7, member: 'a', clusterId: 'c1' };
const registered = v1.RegisterResponse.encode({ header, incarnation: 7, leaseId: 3, ttlMs: 10_000 });
const discovered = v1.DiscoverResponse.encode({ header, known: true });
const instance = {
  service: 'web',
  id: 'web-1',
  endpoints: [{ name: 'main', protocol: 'grpc', address: '10.0.0.1', port: 80 }],
};
const lifetime = { ttlMs: 10_000 };
const twoWith = (ifIncarnation: number) => [instance, { ...instance, id: 'web-2', ifIncarnation }];

function requestIds(seen: FakeMember): string[] {
  return seen.seen.map(({ request }) => v1.RegisterRequest.decode(request).requestId);
}

describe('client calls', () => {
  it('sends only the given fields when registering', async () => {
    const a = await member({ unary: () => registered });
    const response = await client([a.address]).register({
      instance: {
        ...instance,
        weight: 0,
        tags: ['x'],
        metadata: { __proto__: 'p', k: 'v' },
        zone: 'z',
        status: 'down',
      },
      lifetime,
      ifAbsent: true,
    });
    expect(response).toMatchObject({ incarnation: 7, leaseId: 3, ttlMs: 10_000, replaced: false });
    expect(response.header).toEqual({
      revision: 7,
      member: 'a',
      clusterId: 'c1',
      consistency: 'linearizable',
      ageMs: 0,
    });
    const sent = v1.RegisterRequest.decode(a.seen[0]?.request ?? Buffer.alloc(0));
    expect(sent.instance).toMatchObject({ namespace: 'default', service: 'web', weight: 0, tags: ['x'], status: 4 });
    expect(sent.instance?.locality).toMatchObject({ zone: 'z' });
    expect(sent).toMatchObject({ ttlMs: 10_000, ifAbsent: true, ifIncarnation: 0 });
    expect(sent.requestId).toMatch(/^[0-9a-f]{24}$/);
  });

  it('skips an unreachable member and sticks to the working one', async () => {
    const b = await member({ unary: () => discovered });
    const c = client([await deadAddress(), b.address]);
    expect((await c.discover({ service: 'web' })).known).toBe(true);
    await c.discover({ service: 'web' });
    expect(b.seen).toHaveLength(2);
  });

  it('retries a write with the same request id, and uses a new id for the next write', async () => {
    const a = await member({
      unary: (_, __, n) => (n === 0 ? { reason: 'OUTCOME_UNKNOWN', retryAfterMs: 1 } : registered),
    });
    const c = client([a.address]);
    await c.register({ instance, lifetime });
    await c.register({ instance, lifetime });
    const [first, second, third] = requestIds(a);
    expect(second).toBe(first);
    expect(third).not.toBe(first);
    expect(a.seen[1]?.request).toEqual(a.seen[0]?.request);
  });

  it('retries a write on the next member with the same request id if the connection breaks', async () => {
    const a: FakeMember = await member({
      unary: () => {
        a.kill();
        return 'hang';
      },
    });
    const b = await member({ unary: () => registered });
    await client([a.address, b.address]).register({ instance, lifetime });
    expect(requestIds(b)).toEqual(requestIds(a));
  });

  it('fails over if a connection accepts no more streams', async () => {
    const full = createServer().on('stream', (stream) => {
      stream.on('error', () => undefined);
      stream.close(constants.NGHTTP2_ENHANCE_YOUR_CALM);
    });
    const b = await member({ unary: () => discovered });
    const c = client([`127.0.0.1:${await listen(full)}`, b.address]);
    expect((await c.discover({ service: 'web' })).known).toBe(true);
  });

  it.each(['NOT_SERVING', 'MEMBER_FENCED'] as const)(
    'ignores the retry delay of %s if there is another member',
    async (reason) => {
      const a = await member({ unary: () => ({ reason, retryAfterMs: 60_000 }) });
      const b = await member({ unary: () => discovered });
      expect((await client([a.address, b.address]).discover({ service: 'web' })).known).toBe(true);
      expect([a.seen.length, b.seen.length]).toEqual([1, 1]);
    },
  );

  it('reports a non-retryable error without retrying', async () => {
    const a = await member({ unary: () => ({ reason: 'INVALID_FIELD', field: 'instance.endpoints[0].port' }) });
    const error = await failureOf(client([a.address]).register({ instance, lifetime }));
    expect(error).toMatchObject({
      code: 'INVALID_ARGUMENT',
      reason: 'INVALID_FIELD',
      field: 'instance.endpoints[0].port',
      retryable: false,
      mayHaveApplied: false,
      message: 'refused: INVALID_FIELD',
    });
    expect(a.seen).toHaveLength(1);
  });

  it.each([
    ['lease_id', (c: RollcallClient) => c.revokeLease({ leaseId: 925.5 })],
    ['lease_id', (c: RollcallClient) => c.revokeLease({ leaseId: -1 })],
    ['lease_id', (c: RollcallClient) => c.revokeLease({ leaseId: Number.NaN })],
    ['lease_id', (c: RollcallClient) => c.revokeLease({ leaseId: 2 ** 53 })],
    ['ttl_ms', (c: RollcallClient) => c.grantLease({ ttlMs: 1_000.5 })],
    ['ttl_ms', (c: RollcallClient) => c.register({ instance, lifetime: { ttlMs: 1_000.5 } })],
    ['lease_id', (c: RollcallClient) => c.register({ instance, lifetime: { leaseId: 3.5 } })],
    ['if_incarnation', (c: RollcallClient) => c.register({ instance, lifetime, ifIncarnation: 3.5 })],
    ['instance.weight', (c: RollcallClient) => c.register({ instance: { ...instance, weight: 0.5 }, lifetime })],
    [
      'instance.weight',
      (c: RollcallClient) => c.update({ instance: { ...instance, weight: 2 ** 32 }, incarnation: 1 }),
    ],
    ['incarnation', (c: RollcallClient) => c.update({ instance, incarnation: 7.5 })],
    ['incarnation', (c: RollcallClient) => c.deregister({ service: 'web', id: 'a', incarnation: 7.5 })],
    ['items[1].if_incarnation', (c: RollcallClient) => c.batchRegister({ instances: twoWith(7.5), lifetime })],
    ['page_size', (c: RollcallClient) => c.discover({ service: 'web', pageSize: 2.5 })],
    ['min_revision', (c: RollcallClient) => c.listServices({ minRevision: 2.5 })],
    ['timeoutMs', (c: RollcallClient) => c.statusOf('127.0.0.1:1', { timeoutMs: Number.NaN })],
  ])('rejects a number that does not fit %s before sending', async (field, call) => {
    const a = await member({ unary: () => registered });
    expect(await failureOf(call(client([a.address])))).toMatchObject({ reason: 'INVALID_FIELD', field });
    expect(a.seen).toHaveLength(0);
  });

  it('fails immediately as not applied if the retry delay exceeds the deadline', async () => {
    const a = await member({ unary: () => ({ reason: 'NO_LEADER', retryAfterMs: 60_000 }) });
    const error = await failureOf(client([a.address]).register({ instance, lifetime }));
    expect(error).toMatchObject({ reason: 'NO_LEADER', retryAfterMs: 60_000, mayHaveApplied: false });
    expect(a.seen).toHaveLength(1);
  });

  it("sets mayHaveApplied if a write's response is malformed", async () => {
    const garbage = { finish: () => Buffer.from('0aff', 'hex') };
    const c = client([(await member({ unary: () => garbage })).address]);
    const unread = { reason: 'BAD_ANSWER', mayHaveApplied: true };
    expect(await failureOf(c.register({ instance, lifetime }))).toMatchObject(unread);
    expect(await failureOf(c.discover({ service: 'web' }))).toMatchObject({ ...unread, mayHaveApplied: false });
  });

  it('fails fast with OUTCOME_UNKNOWN if a member dies during a write', async () => {
    const a: FakeMember = await member({
      unary: () => {
        a.kill();
        return 'hang';
      },
    });
    const c = client([a.address, await deadAddress()], { failFast: true });
    const error = await failureOf(c.register({ instance, lifetime }));
    expect(error).toMatchObject({ code: 'UNAVAILABLE', reason: 'OUTCOME_UNKNOWN', mayHaveApplied: true });
  });

  it('waits for a member to start, unless failFast is set', async () => {
    const address = await deadAddress();
    const fast = await failureOf(client([address], { failFast: true }).discover({ service: 'web' }));
    expect(fast).toMatchObject({ code: 'UNAVAILABLE', reason: 'UNREACHABLE', address });
    const patient = client([address]).discover({ service: 'web' });
    await FakeMember.start({ unary: () => discovered }, Number(address.split(':')[1]));
    expect((await patient).known).toBe(true);
  });

  it('calls onRetry for each failed attempt except the last', async () => {
    const a = await member({ unary: (_, __, n) => (n < 2 ? { reason: 'NO_LEADER', retryAfterMs: 20 } : discovered) });
    const told: [string, number][] = [];
    const onRetry = ({ reason }: ClientError, elapsedMs: number): unknown => told.push([reason, elapsedMs]);
    const c = client([a.address], { onRetry });
    await c.discover({ service: 'web' });
    expect(told.map(([reason]) => reason)).toEqual(['NO_LEADER', 'NO_LEADER']);
    expect(told[1]?.[1]).toBeGreaterThan(told[0]?.[1] ?? Number.NaN);
    a.kill();
    await failureOf(client([a.address], { onRetry, failFast: true }).discover({ service: 'web' }));
    expect(told).toHaveLength(2);
  });

  it('collects pages no older than the first, and reports whether they share a revision', async () => {
    const view = (id: string) => ({ spec: { service: 'web', id }, meta: { incarnation: 1 } });
    const pages = [
      { header: { revision: 5, member: 'a' }, known: true, instances: [view('1')], nextPageToken: 't' },
      { header: { revision: 6, member: 'b' }, known: true, instances: [view('2')] },
    ];
    const a = await member({ unary: (_, __, n) => v1.DiscoverResponse.encode(pages[n] ?? {}) });
    const response = await client([a.address]).discover({ service: 'web' });
    expect(response).toMatchObject({
      known: true,
      exact: false,
      firstRevision: 5,
      header: { revision: 6, member: 'b' },
    });
    expect(response.instances.map(({ id, weight, status }) => [id, weight, status])).toEqual([
      ['1', 100, 'up'],
      ['2', 100, 'up'],
    ]);
    const asked = a.seen.map(({ request }) => v1.DiscoverRequest.decode(request));
    expect(asked.map(({ pageToken, minRevision }) => [pageToken, minRevision])).toEqual([
      ['', 0],
      ['t', 5],
    ]);
  });

  it('registers a batch with conditions, and returns each result', async () => {
    const { BATCH_REGISTER_STATUS_REGISTERED, BATCH_REGISTER_STATUS_REPLACED, BATCH_REGISTER_STATUS_KEPT } =
      v1.BatchRegisterStatus;
    const results = [
      { status: BATCH_REGISTER_STATUS_REGISTERED, incarnation: 7 },
      { status: BATCH_REGISTER_STATUS_REPLACED, incarnation: 7 },
      { status: BATCH_REGISTER_STATUS_KEPT, incarnation: 3 },
      { status: 9 as 1 },
    ];
    const response = v1.BatchRegisterResponse.encode({ header, results });
    const a = await member({
      unary: (_, __, n) => (n === 0 ? { reason: 'OUTCOME_UNKNOWN', retryAfterMs: 1 } : response),
    });
    const instances = ['1', '2', '3', '4'].map((id) => ({ ...instance, id }));
    const batch = await client([a.address]).batchRegister({
      instances: [
        { ...instance, id: '1', ifAbsent: true },
        { ...instance, id: '2', ifIncarnation: 5 },
        { ...instance, id: '3', keepEqual: true },
        ...instances.slice(3),
      ],
      lifetime: { persistent: true },
    });
    expect(batch).toMatchObject({ leaseId: 0, ttlMs: 0, header: { revision: 7 } });
    expect(batch.results.map(({ status }) => status)).toEqual(['registered', 'replaced', 'kept', 'unrecognised']);
    const [first, again] = a.seen.map(({ request }) => v1.BatchRegisterRequest.decode(request));
    expect(again).toEqual(first);
    expect(first).toMatchObject({
      persistent: true,
      items: [{ ifAbsent: true }, { ifIncarnation: 5 }, { keepEqual: true }, {}],
    });
    expect(first?.items.map((item) => item.instance?.id)).toEqual(['1', '2', '3', '4']);
    expect(first?.requestId).toMatch(/^[0-9a-f]{24}$/);
  });

  it('sends the same filter with every page request', async () => {
    const a = await member({
      unary: (_, __, n) => v1.DiscoverResponse.encode({ header, known: true, nextPageToken: n === 0 ? 't' : '' }),
    });
    const filter = { tags: ['canary'], statuses: ['up'] } as const;
    expect((await client([a.address]).discover({ service: 'web', filter })).instances).toEqual([]);
    const filters = a.seen.map(({ request }) => v1.DiscoverRequest.decode(request).filter);
    expect(filters[0]).toMatchObject({ tags: ['canary'], statuses: [2] });
    expect(filters[1]).toEqual(filters[0]);
  });

  it('streams a consistent snapshot within the timeout', async () => {
    const spec = (id: string) => ({ spec: { service: 'web', id }, meta: { incarnation: 1 } });
    const event = (id: string) => ({ kind: v1.WatchEventKind.WATCH_EVENT_KIND_PUT, revision: 5, instance: spec(id) });
    const creates: unknown[] = [];
    const a = await member({
      watch: (stream) => {
        stream.on('data', (bytes: Buffer) => {
          const { create } = v1.WatchRequest.decode(bytes);
          if (create === undefined || create === null) return;
          creates.push(create);
          if (create.service === 'late') return;
          const watchId = create.watchId ?? 0;
          const part = { watchId, kind: v1.WatchBatchKind.WATCH_BATCH_KIND_SNAPSHOT, toRevision: 5, header };
          for (const response of [
            { ...part, events: [event('1')], more: true },
            { ...part, events: [event('2')] },
            { watchId, kind: v1.WatchBatchKind.WATCH_BATCH_KIND_ENDED },
          ]) {
            stream.write(Buffer.from(v1.WatchResponse.encode(response).finish()));
          }
        });
      },
    });
    const c = client([a.address]);
    const cut = await c.discoverStream({ service: 'web', filter: { zones: ['z'] }, consistency: 'stale' });
    expect([cut.revision, cut.instances.map(({ id }) => id), cut.header.member]).toEqual([5, ['1', '2'], 'a']);
    expect(creates[0]).toMatchObject({ once: true, consistency: 1, filter: { zones: ['z'] } });
    expect(await failureOf(c.discoverStream({ service: 'late', timeoutMs: 50 }))).toMatchObject({ reason: 'TIMEOUT' });
    const cutOff = failureOf(c.discoverStream({ service: 'late' }));
    c.close();
    expect(await cutOff).toMatchObject({ reason: 'CLOSED' });
  });

  it('detects a page token cycle', async () => {
    const a = await member({ unary: () => v1.ListServicesResponse.encode({ header, nextPageToken: 'again' }) });
    expect(await failureOf(client([a.address]).listServices())).toMatchObject({ reason: 'BAD_ANSWER' });
  });

  it('gets the status of a member that is not in servers', async () => {
    const report = { memberId: 'b', role: v1.MemberRole.MEMBER_ROLE_LEADER, members: [{ memberId: 'b' }] };
    const b = await member({ unary: () => v1.StatusResponse.encode(report) });
    const dead = await deadAddress();
    const c = client([dead]);
    expect(await c.statusOf(b.address)).toMatchObject({ memberId: 'b', role: 'leader' });
    expect(await failureOf(c.statusOf(dead))).toMatchObject({ reason: 'UNREACHABLE' });
  });

  it('ends all calls and connections on close', async () => {
    const a = await member({ unary: () => 'hang' });
    const c = client([a.address]);
    const call = failureOf(c.discover({ service: 'web' }));
    const paused = client([await deadAddress()]);
    const pausing = failureOf(paused.discover({ service: 'web' }));
    await until(() => a.seen.length === 1, 'the call arrives');
    c.close();
    paused.close();
    expect(await call).toMatchObject({ reason: 'CLOSED' });
    expect(await pausing).toMatchObject({ reason: 'CLOSED' });
    expect(await failureOf(c.discover({ service: 'web' }))).toMatchObject({ reason: 'CLOSED' });
  });

  it('limits the calls in flight', async () => {
    const a = await member({ unary: () => 'hang' });
    const c = client([a.address], { callTimeoutMs: 60_000 });
    const calls = Array.from({ length: 2_048 }, () => failureOf(c.status()));
    expect(await failureOf(c.status())).toMatchObject({ code: 'RESOURCE_EXHAUSTED', reason: 'TOO_MANY' });
    c.close();
    expect((await Promise.all(calls)).every(({ reason }) => reason === 'CLOSED')).toBe(true);
  });

  it.each(['', 'host', 'host:0', 'host:70000', 'a b:1', '::1:7400', '[::1:7400', 'http://host:1'])(
    'rejects the address "%s"',
    (address) => {
      expect(() => new RollcallClient({ servers: address })).toThrow(/write host:port/);
    },
  );

  it('accepts 1 to 64 addresses', () => {
    const addresses = Array.from({ length: 65 }, (_, i) => `127.0.0.1:${i + 1}`);
    client(addresses.slice(1));
    expect(() => new RollcallClient({ servers: addresses })).toThrow(/at most 64/);
    expect(() => new RollcallClient({ servers: [] })).toThrow(/no address/);
    expect(() => new RollcallClient({ servers: ['[::1]:7400'] })).not.toThrow();
  });
});
