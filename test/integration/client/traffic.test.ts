import { describe, expect, it } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import { ClientError } from '../../../src/client/client-error.ts';
import type { HealthCheck, Instance } from '../../../src/client/types.ts';
import type { Behaviour } from '../../kit/doubles/fake-member.ts';
import { FakeMember, v1 } from '../../kit/doubles/fake-member.ts';
import { newClient } from '../../kit/support/client/new-client.ts';

async function clientOf(unary: Behaviour['unary']): Promise<{ client: RollcallClient; member: FakeMember }> {
  const member = await FakeMember.start(unary === undefined ? {} : { unary });
  const client = newClient({ servers: member.address });
  return { client, member };
}

const header = { revision: 7, member: 'a', clusterId: 'c1' };
const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
const { CHECK_FAILURE_TIMEOUT, CHECK_FAILURE_UNSPECIFIED } = v1.CheckFailure;
const drainMessage = { selector: { zone: 'z' }, reason: 'power', identity: 'token:ops', timeMs: 5, expiresMs: 9 };
const drain = { selector: { zone: 'z' }, reason: 'power', identity: 'token:ops', timeMs: 5, expiresMs: 9 };

describe('traffic methods', () => {
  it('resolve sends the whole query and returns the endpoints', async () => {
    const found = { id: 'web-1', address: '::1', port: 80, protocol: 'http', name: 'main', weight: 100 };
    const { client, member } = await clientOf(() =>
      v1.ResolveResponse.encode({ header, endpoints: [found], degraded: true, known: true, registered: 3 }),
    );
    const question = { namespace: 'shop', endpoint: 'main', protocol: 'http', zone: 'z', limit: 2, caller: 'me' };
    const response = await client.resolve('web', { ...question, minRevision: 5, filter: { tags: ['blue'] } });
    expect(response).toEqual({
      header: { ...header, consistency: 'linearizable', ageMs: 0 },
      endpoints: [{ ...found, zone: '', version: '', priority: 0, share: 0 }],
      degraded: true,
      known: true,
      registered: 3,
      callable: 0,
    });
    const [sent] = member.seen;
    expect(sent?.method).toBe('resolve');
    const request = v1.ResolveRequest.decode(sent?.request ?? Buffer.alloc(0));
    expect(request).toMatchObject({ ...question, service: 'web', minRevision: 5, filter: { tags: ['blue'] } });
  });

  it('explain gathers all pages, none older than the first', async () => {
    const page = (...ids: readonly string[]) => ids.map((id) => ({ instance: { spec: { service: 'web', id } } }));
    const { client, member } = await clientOf((_, __, n) => {
      if (n === 0) return v1.ExplainResponse.encode({ header, known: true, instances: page('a', 'b'), more: true });
      return v1.ExplainResponse.encode({ header, known: true, instances: page('c'), drains: [drainMessage] });
    });
    const { drains, instances } = await client.explain('web');
    expect(instances.map(({ instance }) => instance.id)).toEqual(['a', 'b', 'c']);
    expect(drains).toEqual([drain]);
    const asked = member.seen.map(({ request }) => v1.ExplainRequest.decode(request));
    expect(asked).toMatchObject([
      { afterId: '', minRevision: 0 },
      { afterId: 'b', minRevision: 7 },
    ]);
  });

  it('explain reports why an instance is or is not callable', async () => {
    const { client } = await clientOf(() => {
      const checks = [
        { member: 'b', ageMs: 100, failure: CHECK_FAILURE_TIMEOUT },
        { member: 'c', ageMs: 200, failure: CHECK_FAILURE_UNSPECIFIED, refused: 'not routable' },
      ];
      const condition = { failure: CHECK_FAILURE_TIMEOUT, failingSinceMs: 4, drain: drainMessage };
      const instance = { spec: { service: 'web', id: 'a', endpoints }, condition };
      return v1.ExplainResponse.encode({ header, instances: [{ instance, lease: { ttlMs: 10, ageMs: 3 }, checks }] });
    });
    const [report] = (await client.explain('web', { id: 'a' })).instances;
    expect(report).toMatchObject({
      instance: { callable: false, condition: { failure: 'timeout', failingSinceMs: 4, drain } },
      lease: { ttlMs: 10, ageMs: 3 },
    });
    expect(report?.checks).toEqual([
      { member: 'b', ageMs: 100, failure: 'timeout', refused: '' },
      { member: 'c', ageMs: 200, refused: 'not routable' },
    ]);
  });

  it('explain fails on endless pagination', async () => {
    const { client } = await clientOf(() => v1.ExplainResponse.encode({ header, known: true, more: true }));
    await expect(client.explain('web')).rejects.toMatchObject({ reason: 'BAD_ANSWER' });
  });

  it.each([{ id: 'web-1' }, { version: '1.4.0' }, { zone: 'z' }, { all: true } as const])(
    'drain and undrain accept %j',
    async (selector) => {
      const { client, member } = await clientOf((method) =>
        method === 'drain'
          ? v1.DrainResponse.encode({ header, instances: 4 })
          : v1.UndrainResponse.encode({ header, existed: true }),
      );
      expect(await client.drain('web', { selector, reason: 'disk', ttlMs: 1_000 })).toMatchObject({ instances: 4 });
      expect(await client.undrain('web', { selector })).toMatchObject({ existed: true, header });
      const [first, second] = member.seen.map(({ request }) => v1.DrainRequest.decode(request));
      const none = { id: '', version: '', zone: '', all: false };
      expect(first).toMatchObject({ service: 'web', selector: { ...none, ...selector }, reason: 'disk', ttlMs: 1_000 });
      expect(second).toMatchObject({ service: 'web', selector: { ...none, ...selector }, ttlMs: 0 });
    },
  );

  it('listWatchers returns lagging watchers and unresponsive members', async () => {
    const watcher = { member: 'b', identity: 'anonymous', origin: '10.0.0.1:5000', acknowledgedRevision: 3 };
    const { client, member } = await clientOf(() =>
      v1.ListWatchersResponse.encode({ header, watchers: [watcher], silentMembers: ['c'] }),
    );
    const response = await client.listWatchers('web', { behindRevision: 7 });
    expect(response).toMatchObject({ watchers: [watcher], silentMembers: ['c'] });
    const request = v1.ListWatchersRequest.decode(member.seen[0]?.request ?? Buffer.alloc(0));
    expect(request).toMatchObject({ namespace: 'default', service: 'web', behindRevision: 7 });
  });

  it('reportHealth sends the instance key and returns the TTL', async () => {
    const { client, member } = await clientOf(() => v1.ReportHealthResponse.encode({ ttlMs: 30_000 }));
    expect(await client.reportHealth({ service: 'web', id: 'a', failing: true })).toEqual({ ttlMs: 30_000 });
    const request = v1.ReportHealthRequest.decode(member.seen[0]?.request ?? Buffer.alloc(0));
    expect(request).toMatchObject({ key: { namespace: 'default', service: 'web', id: 'a' }, failing: true });
  });

  it.each<readonly [string, (client: RollcallClient) => Promise<unknown>]>([
    ['service', (client) => client.resolve(5 as never)],
    ['limit', (client) => client.resolve('web', { limit: 1.5 })],
    ['filter.callable', (client) => client.resolve('web', { filter: { callable: 'yes' as never } })],
    ['selector', (client) => client.drain('web', {} as never)],
    ['selector', (client) => client.drain('web', { selector: { id: 'a', zone: 'z' } })],
    ['selector', (client) => client.drain('web', { selector: { id: '' } })],
    ['selector.all', (client) => client.undrain('web', { selector: { all: false } as never })],
    ['ttl_ms', (client) => client.drain('web', { selector: { all: true }, ttlMs: -1 })],
    ['id', (client) => client.reportHealth({ service: 'web' } as never)],
  ])('reject an invalid %s before sending', async (field, call) => {
    const { client, member } = await clientOf(undefined);
    const error: unknown = await call(client).catch((thrown: unknown) => thrown);
    expect(error).toBeInstanceOf(ClientError);
    expect(error).toMatchObject({ reason: 'INVALID_FIELD', field });
    expect(member.seen).toEqual([]);
  });
});

describe('an instance', () => {
  const checks: readonly HealthCheck[] = [
    { kind: 'tcp' },
    { kind: 'http', endpoint: 'admin', path: '/healthz', tls: true, intervalMs: 5_000, timeoutMs: 500 },
    { kind: 'grpc', grpcService: 'shop.Cart', host: 'shop.example', rise: 3, fall: 4 },
    { kind: 'ttl', intervalMs: 30_000 },
    { kind: 'host', port: 22, awaitsPass: true, removeAfterMs: 5_000_000_000 },
    { kind: 'http', method: 'POST', headers: [{ name: 'X-Token', value: 'a' }], body: '{}', tls: true, tlsName: 'b' },
  ];

  it.each(checks)('round-trips with the check %j', async (check) => {
    const { client, member } = await clientOf((method, request) => {
      if (method === 'register') return v1.RegisterResponse.encode({ header });
      const spec = v1.RegisterRequest.decode(member.seen[0]?.request ?? request).instance ?? null;
      return v1.DiscoverResponse.encode({ header, instances: [{ spec }] });
    });
    const given = { check, moreChecks: [check, { kind: 'tcp' }], consul: '{"Kind":""}' } as const;
    const instance = { service: 'web', id: 'a', endpoints, ...given };
    await client.register({ instance, lifetime: { persistent: true } });
    expect((await client.discover({ service: 'web' })).instances).toMatchObject([given]);
  });

  it('is rejected with the name of its invalid check field', async () => {
    const { client } = await clientOf(undefined);
    const registered = (check: object) => {
      const instance = { service: 'web', endpoints, check: check as HealthCheck };
      return client.register({ instance, lifetime: { persistent: true } });
    };
    await expect(registered({})).rejects.toMatchObject({ field: 'instance.check.kind' });
    await expect(registered({ kind: 'HTTP' })).rejects.toMatchObject({ field: 'instance.check.kind' });
    const headers = [{ name: 'a' }];
    await expect(registered({ kind: 'http', headers })).rejects.toMatchObject({
      field: 'instance.check.headers[0].value',
    });
    await expect(registered({ kind: 'tcp', fall: 0.5 })).rejects.toMatchObject({ field: 'instance.check.fall' });
  });

  it('drops a check of an unknown kind when sent back', async () => {
    const { client, member } = await clientOf((method) => {
      if (method === 'update') return v1.UpdateResponse.encode({ header });
      return v1.DiscoverResponse.encode({ header, instances: [{ spec: { check: { kind: 99 as never } } }] });
    });
    const { check } = (await client.discover({ service: 'web' })).instances[0] ?? {};
    expect(check).toEqual({ kind: 'unrecognised' });
    await client.update({
      instance: { service: 'web', id: 'a', endpoints, ...(check ? { check } : {}) },
      incarnation: 1,
    });
    expect(v1.UpdateRequest.decode(member.seen[1]?.request ?? Buffer.alloc(0)).instance?.check).toBeNull();
    const moreChecks = [{ kind: 'tcp' }, { kind: 'unrecognised' }, { kind: 'ttl' }] as const;
    const instance = { service: 'web', id: 'a', endpoints, ...(check ? { check } : {}), moreChecks };
    await client.update({ instance, incarnation: 1 });
    expect(v1.UpdateRequest.decode(member.seen[2]?.request ?? Buffer.alloc(0)).instance).toMatchObject({
      check: { kind: v1.CheckKind.CHECK_KIND_TCP },
      moreChecks: [{ kind: v1.CheckKind.CHECK_KIND_TTL }],
    });
  });

  it('is callable if it is up, no check fails, and nobody has drained it', async () => {
    const { INSTANCE_STATUS_DRAINING, INSTANCE_STATUS_UNSPECIFIED } = v1.InstanceStatus;
    const instances = [
      { spec: { id: 'unset', status: INSTANCE_STATUS_UNSPECIFIED } },
      { spec: { id: 'draining', status: INSTANCE_STATUS_DRAINING } },
      { spec: { id: 'failing' }, condition: { failure: CHECK_FAILURE_TIMEOUT, failingSinceMs: 3 } },
      { spec: { id: 'drained' }, condition: { drain: drainMessage } },
    ];
    const { client } = await clientOf(() => v1.DiscoverResponse.encode({ header, instances }));
    const seen = (await client.discover({ service: 'web' })).instances;
    const facts = ({ callable, condition }: Instance) => ({ callable, condition });
    expect(seen.map(facts)).toEqual([
      { callable: true, condition: undefined },
      { callable: false, condition: undefined },
      { callable: false, condition: { failure: 'timeout', failingSinceMs: 3 } },
      { callable: false, condition: { failingSinceMs: 0, drain } },
    ]);
  });
});

it('a filter can select or exclude callable instances', async () => {
  const { client, member } = await clientOf(() => v1.DiscoverResponse.encode({ header }));
  await client.discover({ service: 'web', filter: { callable: true, except: [{ callable: true }] } });
  const request = v1.DiscoverRequest.decode(member.seen[0]?.request ?? Buffer.alloc(0));
  expect(request.filter).toMatchObject({ callable: true, except: [{ callable: true }] });
});
