import { describe, expect, it } from 'vitest';
import { nacosSource } from '../../../src/sync/registries/nacos-source.ts';
import { NacosTarget } from '../../../src/sync/registries/nacos-target.ts';
import { readText } from '../../kit/project/project.ts';
import { copyIn } from '../../kit/support/sync/copies.ts';
import { follow, linesOf, remoteOf, secretFile, serve } from '../../kit/support/sync/helpers.ts';
import { MockNacos } from '../../kit/support/sync/mock-nacos.ts';

const { signal } = new AbortController();
const versions = ['v1', 'v3'];

async function open(version: string, fields: object = {}) {
  const nacos = new MockNacos(version);
  const remote = remoteOf({ kind: 'nacos', url: await nacos.listen(), ...fields });
  const source = nacosSource({ ...remote, config: { ...remote.config, pollEvery: 1 } });
  return { nacos, source, next: follow(source), target: new NacosTarget(remote) };
}

it('reads recorded responses of r-nacos by scope, with a login token', async () => {
  const recorded = JSON.parse(readText('test/integration/sync/recorded/nacos.json')) as Record<string, object>;
  const url = await serve(({ body, url: { pathname, searchParams: query } }) => {
    if (pathname === '/v1/auth/login') return { accessToken: body, tokenTtl: 100 };
    const sent = ['namespaceId', 'groupName', 'accessToken'].map((name) => query.get(name)).join(' ');
    if (sent !== 'prod shop username=me&password=pw') return {};
    return recorded[pathname === '/v1/ns/service/list' ? 'services' : 'instances'];
  });
  const fields = { kind: 'nacos', url, scope: 'prod/shop', user: 'me', passwordFile: secretFile('pw') };
  const update = await follow(nacosSource(remoteOf(fields)))();
  expect(linesOf(update)).toEqual(['list', 'order_api/10.1.0.1:80 http://10.1.0.1:80 up']);
  expect(update.services.get('order_api')).toMatchObject([{ version: '1.2.0', weight: 250 }]);
});

it('a list shorter than its count is a failure', async () => {
  const url = await serve(() => ({ count: 2, doms: ['a'] }));
  await expect(follow(nacosSource(remoteOf({ kind: 'nacos', url })))()).rejects.toThrow('1 of its 2 services');
});

it('an unreadable service leaves out only itself', async () => {
  const { nacos, next } = await open('v1');
  nacos.forbidden = nacos.add('a').service;
  nacos.add('b');
  expect(linesOf(await next())).toEqual([
    'list',
    'a/*: Nacos does not list the service: authorization failed!',
    'b/10.0.0.1:80 http://10.0.0.1:80 up',
  ]);
});

it('a copy in an unreadable service does not count as removed', async () => {
  const { nacos, target } = await open('v1');
  const copies = [copyIn(target, 'web')];
  await target.write(copies, signal);
  nacos.forbidden = 'web';
  expect([await target.renewal.renew(copies, signal), await target.read(signal)]).toEqual([[], copies]);
  expect(await target.remove(copies, signal)).toHaveLength(1);
});

it('imports Dubbo and kratos as their callers see them', async () => {
  const { nacos, next } = await open('v1', { except: ['providers:secret*'] });
  nacos.add('providers:com.acme.Greeter::', { metadata: { protocol: 'tri', weight: '50' } });
  nacos.add('providers:secret.Vault::');
  nacos.add('web.grpc', { weight: 100, metadata: { kind: 'grpc' } });
  expect(Object.fromEntries((await next()).services)).toMatchObject({
    'com.acme.Greeter': [{ weight: 50, endpoints: [{ protocol: 'tri' }] }],
    'providers:com.acme.Greeter::': [{ weight: 50 }],
    'web.grpc': [{ weight: 100, endpoints: [{ protocol: 'grpc' }] }],
  });
  expect((await next()).services.size).toBe(3);
});

describe.each(versions)('the source with API %s', (version) => {
  it('reads all pages and clusters of its group, and logs in again after a restart', async () => {
    const { nacos, next, source } = await open(version, { scope: '/shop', user: 'me', passwordFile: secretFile('pw') });
    nacos.token = 'first';
    nacos.add('a', { group: 'shop-test', port: 81 });
    for (const name of 'abc') nacos.add(name, { group: 'shop', clusterName: 'east' });
    const lines = ['list', ...['a', 'b', 'c'].map((name) => `${name}/10.0.0.1:80#east http://10.0.0.1:80 up`)];
    expect(linesOf(await next())).toEqual(lines);
    nacos.token = 'second';
    await expect(next()).rejects.toThrow('token invalid');
    expect(linesOf(await follow(source)())).toEqual(lines);
  });

  it('drains a last instance that is taken offline', async () => {
    const { nacos, next } = await open(version);
    const host = nacos.add('web');
    await next();
    host.enabled = false;
    for (const update of [await next(), await next()])
      expect(update.services.get('web')).toMatchObject([{ status: 'draining' }]);
    nacos.hosts = [];
    expect(linesOf(await next())).toEqual(['list']);
  });

  it('warns of a wrong namespace', async () => {
    const { nacos, next } = await open(version, { scope: 'prod' });
    nacos.add('web');
    expect((await next()).warnings).toEqual([expect.stringMatching(/prod\/DEFAULT_GROUP.*the ID of a namespace/)]);
  });
});

describe.each(versions)('the target with API %s', (version) => {
  it.each([true, false])(
    'writes, renews and removes a copy beside an original with ephemeral=%s',
    async (ephemeral) => {
      const { nacos, target } = await open(version);
      const original = nacos.add('web', { ephemeral });
      const copy = copyIn(target, 'web', { weight: 250, metadata: { 0: 'x'.repeat(1_000), small: 'é&=' } });
      expect(await target.write([copy], signal)).toEqual([]);
      expect(nacos.hosts[1]).toMatchObject({ ip: '10.0.0.2', weight: 2.5, ephemeral, metadata: { small: 'é&=' } });
      expect(await target.read(signal)).toEqual([{ ...copy, cluster: 'ours' }]);
      expect([await target.renewal.renew([copy], signal), nacos.beats]).toEqual([[], Number(ephemeral)]);
      expect(await target.hasOthers('web', signal)).toBe(true);
      original.healthy = false;
      expect(await target.hasOthers('web', signal)).toBe(false);
      await target.remove([copy], signal);
      expect(nacos.hosts).toEqual([original]);
      expect(await target.renewal.renew([copy], signal)).toEqual([copy]);
    },
  );

  it.each([true, false])('leaves an original with the same address and enabled=%s alone', async (enabled) => {
    const { nacos, target } = await open(version);
    const original = nacos.add('web', { ip: '10.0.0.2', enabled });
    const copy = copyIn(target, 'web');
    expect(await target.renewal.renew([copy], signal)).toEqual([copy]);
    expect(await target.write([copy], signal)).toEqual([{ copy, reason: 'Nacos has another instance at 10.0.0.2:80' }]);
    await target.remove([copy], signal);
    expect([nacos.hosts, nacos.beats]).toEqual([[original], 0]);
    const released = target.untilChanged().then(() => 'released');
    nacos.hosts = [];
    expect(await Promise.race([released, target.renewal.renew([], signal)])).toBe('released');
  });

  it('goes on after a rejected copy', async () => {
    const { nacos, target } = await open(version);
    nacos.forbidden = 'a';
    const rejected = await target.write([copyIn(target, 'a'), copyIn(target, 'b')], signal);
    expect(rejected.map(({ reason }) => reason)).toEqual([expect.stringContaining('authorization failed')]);
    expect(nacos.hosts).toMatchObject([{ service: 'b' }]);
  });
});
