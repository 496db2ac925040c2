import { expect, it } from 'vitest';
import { parseDiscover, parseListChanges, parseWatch } from '../../../src/registry/api/registry/parse-reads.ts';
import { parseExplain } from '../../../src/registry/api/traffic/parse-traffic.ts';
import { StreamUses } from '../../../src/registry/auth/identity.ts';
import { must } from '../../../src/base/assert.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';

const { v1 } = rollcall;
const discoverPay = parseDiscover(v1.DiscoverRequest.encode({ service: 'pay' }).finish());

async function setUp() {
  const cluster = await ConsulCluster.started();
  const read = 'read service *';
  await cluster.enforce({ reader: [read], pay: [read, 'register service default/pay'], op: ['operate service *'] });
  const services = must(cluster.services.get(cluster.follower), 'services');
  const register = async (Name: string, secret: string): Promise<void> => {
    const Checks = [1, 2].map((n) => ({
      HTTP: `http://10.0.0.1:80/path${n}`,
      Interval: '10s',
      Header: { Authorization: [`secret-${secret}${n}`] },
    }));
    const { status } = await cluster.call('PUT agent/service/register', {
      Name,
      Address: '10.0.0.1',
      Port: 80,
      Checks,
    });
    expect(status).toBe(200);
    await cluster.hashes();
  };
  const as = (token: string) => ({ ...services.access.rules.ofToken(token), origin: '10.0.0.1:1' });
  return { ...services, as, cluster, register };
}

function secretsIn(messages: readonly Uint8Array[]): string[] {
  return [
    ...new Set(
      Buffer.concat(messages)
        .toString('latin1')
        .match(/(?<=secret-)[a-z]+\d/g),
    ),
  ].toSorted();
}

it.each([
  ['reader', []],
  ['pay', ['pay1', 'pay2']],
])('reads show %s the check headers %j', async (token, secrets) => {
  const { as, cluster, register, registry, traffic } = await setUp();
  await register('pay', 'pay');
  const name = { service: 'pay' };
  const [{ views }, { changes }, { instances }] = await cluster.outcome(
    Promise.all([
      registry.discover(discoverPay, as(token)),
      registry.listChanges(parseListChanges(v1.ListChangesRequest.encode(name).finish()), as(token)),
      traffic.explain(parseExplain(v1.ExplainRequest.encode(name).finish()), as(token)),
    ]),
  );
  const changed = changes.flatMap((event) => (event.kind === 'put' ? [event.view] : []));
  for (const shown of [views, changed, instances.map(({ view }) => view)]) {
    expect(secretsIn(shown)).toEqual(secrets);
    const { spec } = v1.InstanceView.decode(must(shown[0], 'a view'));
    expect([spec?.check?.path, spec?.moreChecks?.[0]?.path]).toEqual(['/path1', '/path2']);
  }
});

it('a watch shows the check headers of the services that its caller may register at that time', async () => {
  const { as, cluster, register, registry } = await setUp();
  await register('pay', 'old');
  await register('web', 'web');
  const command = parseWatch(v1.WatchRequest.encode({ create: { watchId: 1 } }).finish());
  const [reader = [], owner = []] = ['reader', 'pay'].map((token) => {
    const responses: Uint8Array[] = [];
    const session = registry.openWatch({ send: (response) => responses.push(response) > 0 }, as(token));
    if (command.kind === 'create') session.create(command.request);
    return responses;
  });
  await cluster.call('GET kv/barrier');
  await register('pay', 'new');
  const rules = [{ verbs: ['read'], kind: 'service', name: '*' }] as const;
  await cluster.changeAccess({ kind: 'put-role', name: 'pay', rules, identities: ['token:pay'] });
  await register('pay', 'late');
  expect(secretsIn(owner)).toEqual(['new1', 'new2', 'old1', 'old2']);
  expect(secretsIn(reader)).toEqual([]);
  expect(reader.flatMap((bytes) => v1.WatchResponse.decode(bytes).events).length).toBeGreaterThanOrEqual(4);
});

it('a read fails if its credential was revoked or has expired since it arrived', async () => {
  const { as, cluster, registry } = await setUp();
  const reader = as('reader');
  await cluster.outcome(registry.discover(discoverPay, reader));
  await cluster.changeAccess({ kind: 'revoke-token', name: 'reader' });
  for (const caller of [reader, { ...as('pay'), expiresMs: 0 }]) {
    await expect(cluster.outcome(registry.discover(discoverPay, caller))).rejects.toMatchObject({
      reason: 'UNAUTHENTICATED',
    });
  }
});

it('a stream that uses a foreign lease ends when its caller loses the operate permission', async () => {
  const { access, as, cluster, registry } = await setUp();
  const { leaseId } = await cluster.outcome(registry.grantLease({ ttlMs: 60_000, requestId: '' }, as('pay')));
  await cluster.hashes();
  const caller = { ...as('op'), uses: new StreamUses() };
  expect(access.rules.owns('Session', caller, leaseId)).toBe(true);
  expect(access.rules.endOf(caller)).toBeUndefined();
  await cluster.changeAccess({ kind: 'delete-role', name: 'op' });
  expect(access.rules.endOf(caller)?.reason).toBe('RIGHTS_CHANGED');
});
