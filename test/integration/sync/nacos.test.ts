import { describe, expect, it } from 'vitest';
import { nacosSource } from '../../../src/sync/registries/nacos/nacos-source.ts';
import { NacosApi, NacosRejection } from '../../../src/sync/registries/nacos/nacos-api.ts';
import { NacosTarget } from '../../../src/sync/registries/nacos/nacos-target.ts';
import { readText } from '../../kit/project/project.ts';
import { copyIn } from '../../kit/support/sync/copies.ts';
import { follow, linesOf, remoteOf, secretFile, serve } from '../../kit/support/sync/helpers.ts';
import { MockNacos, type NacosVersion, nacosVersions } from '../../kit/support/sync/mock-nacos.ts';

const { signal } = new AbortController();

async function open(version: NacosVersion, fields: object = {}) {
  const nacos = new MockNacos(version);
  const remote = remoteOf({
    kind: 'nacos',
    url: await nacos.listen(),
    user: 'me',
    passwordFile: secretFile('pw'),
    ...fields,
  });
  const source = nacosSource({ ...remote, config: { ...remote.config, pollEvery: 1 } });
  return { nacos, remote, source, next: follow(source), target: new NacosTarget(remote) };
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
  const { nacos, next } = await open('2.5');
  nacos.forbidden = nacos.add('a').service;
  nacos.add('b');
  expect(linesOf(await next())).toEqual([
    'list',
    'a/*: Nacos does not list the service: authorization failed!',
    'b/10.0.0.1:80 http://10.0.0.1:80 up',
  ]);
});

it('a copy in an unreadable service does not count as removed', async () => {
  const { nacos, target } = await open('2.5');
  const copies = [copyIn(target, 'web')];
  await target.write(copies, signal);
  nacos.forbidden = 'web';
  expect([await target.renewal.renew(copies, signal), await target.read(signal)]).toEqual([[], copies]);
  expect(await target.remove(copies, signal)).toHaveLength(1);
});

it('imports Dubbo and kratos as their callers see them', async () => {
  const { nacos, next } = await open('2.5', { except: ['providers:secret*'] });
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

it('imports the protocols of a Dubbo application, with its registered port first', async () => {
  const { nacos, next } = await open('2.5');
  const metadata = { 'dubbo.endpoints': '[{"port":50051,"protocol":"tri"},{"port":20880,"protocol":"dubbo"}]' };
  nacos.add('app', { port: 20_880, metadata });
  expect((await next()).services.get('app')).toMatchObject([
    {
      endpoints: [
        { name: 'main', protocol: 'dubbo', port: 20_880 },
        { name: 'tri', protocol: 'tri', port: 50_051 },
      ],
    },
  ]);
});

it.each([
  [{}, { reason: expect.stringContaining('add it to `dubboTags`') }],
  [{ dubboTags: ['gray'] }, { status: 'up' }],
  [{ dubboTags: ['*'] }, { status: 'up' }],
])('with %j, a tagged provider of Dubbo is imported only if its tag is listed', async (fields, record) => {
  const { nacos, next, target } = await open('2.5', fields);
  const { service } = nacos.add('providers:a.B::', { metadata: { 'dubbo.tag': 'gray' } });
  expect((await next()).services.get('a.B')).toMatchObject([record]);
  expect(await target.hasOthers(service, signal)).toBe(false);
});

it('a copy keeps its Dubbo tag if other metadata fills the limit, and the import does not report it', async () => {
  const { nacos, next, target } = await open('2.5');
  const filler = Object.fromEntries(Array.from({ length: 300 }, (_, i) => [`a${i}`, 'x']));
  const endpoints = [{ name: 'main', protocol: 'tri', address: '10.0.0.2', port: 9 }];
  await target.write(
    [copyIn(target, 'providers:a.B::', { endpoints, metadata: { 'dubbo.tag': 'gray', ...filler } })],
    signal,
  );
  expect(nacos.hosts).toMatchObject([{ metadata: { 'dubbo.tag': 'gray' } }]);
  expect((await next()).services.get('a.B')).toMatchObject([{ status: 'up' }]);
});

it('imports from and exports to Nacos 3.1 without a user', async () => {
  const { nacos, next, target } = await open('3.1', { user: '', passwordFile: '' });
  const host = nacos.add('web');
  await next();
  host.port = 81;
  expect(linesOf(await next())).toEqual(['list', 'web/10.0.0.1:81 http://10.0.0.1:81 up']);
  expect([await target.write([copyIn(target, 'web')], signal), nacos.hosts.length]).toEqual([[], 2]);
});

it.each([
  ['OrderService', 'orderservice'],
  ['providers:com.acme.Greeter::', 'com.acme.greeter'],
])('proposes a `rename` for %s, also after its last original has gone', async (there, here) => {
  const { nacos, target } = await open('2.5');
  nacos.add(there);
  nacos.add('NotExported');
  for (const _ of ['with the original', 'without it']) {
    await target.read(signal);
    copyIn(target, here);
    expect(target.warnings).toEqual([expect.stringContaining(`add \`"${there}": ${here}\` to \`rename\``)]);
    nacos.hosts = [];
  }
});

describe.each(nacosVersions)('the source with Nacos %s', (version) => {
  it('reads all pages and clusters of its group, and logs in again after a restart', async () => {
    const { nacos, next, source } = await open(version, { scope: '/shop' });
    nacos.hasClientAuth = true;
    nacos.add('a', { group: 'shop-test', port: 81 });
    for (const name of 'abc') nacos.add(name, { group: 'shop', clusterName: 'east' });
    const lines = ['list', ...['a', 'b', 'c'].map((name) => `${name}/10.0.0.1:80#east http://10.0.0.1:80 up`)];
    expect(linesOf(await next())).toEqual(lines);
    nacos.token = 'second';
    await expect(next()).rejects.toThrow('Invalid signature');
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

describe.each(nacosVersions)('the target with Nacos %s', (version) => {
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

  it('exports to a persistent service with "token" in its name', async () => {
    const { nacos, target } = await open(version);
    nacos.add('tokens', { ephemeral: false });
    expect(await target.write([copyIn(target, 'tokens')], signal)).toEqual([]);
  });

  it('does not blame a copy for an invalid token', async () => {
    const { nacos, remote } = await open(version);
    const api = new NacosApi(remote);
    await api.list(() => true, signal);
    Object.assign(nacos, { hasClientAuth: true, token: 'second' });
    await expect(api.change('deregister', 'web', {}, signal)).rejects.not.toBeInstanceOf(NacosRejection);
  });

  it('keeps a copy alive while services cannot be listed, and reports its expiry', async () => {
    const { nacos, target } = await open(version);
    const copies = [copyIn(target, 'web')];
    await target.write(copies, signal);
    nacos.failsServiceList = true;
    for (let minute = 0; minute < 5; minute++) {
      await expect(target.read(signal)).rejects.toThrow('500');
      await target.renewal.renew(copies, signal).catch(() => undefined);
      nacos.pass(60_000);
    }
    expect(nacos.hosts).toHaveLength(1);
    nacos.failsServiceList = false;
    nacos.pass(300_000);
    expect(await target.renewal.renew(copies, signal)).toEqual(copies);
  });

  it('maps clusters and zones, and warns of a cluster without a zone', async () => {
    const { nacos, next, target } = await open(version, { clusters: { HZ: 'a' } });
    nacos.add('web', { clusterName: 'HZ' });
    nacos.add('web', { clusterName: 'SH', port: 81 });
    expect((await next()).services.get('web')).toMatchObject([{ zone: 'a' }, { zone: undefined }]);
    for (const [zone, clusterName] of [
      ['b', 'DEFAULT'],
      ['a', 'HZ'],
    ]) {
      const copies = [copyIn(target, 'web', { zone })];
      await target.write(copies, signal);
      expect([nacos.hosts.slice(2), await target.read(signal)]).toMatchObject([[{ clusterName }], copies]);
    }
    expect(target.warnings).toEqual([expect.stringMatching(/cluster SH.*`clusters`/)]);
  });

  it('goes on after a rejected copy', async () => {
    const { nacos, target } = await open(version);
    nacos.forbidden = 'a';
    const rejected = await target.write([copyIn(target, 'a'), copyIn(target, 'b')], signal);
    expect(rejected.map(({ reason }) => reason)).toEqual([expect.stringContaining('authorization failed')]);
    expect(nacos.hosts).toMatchObject([{ service: 'b' }]);
  });
});
