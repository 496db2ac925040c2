// Three clusters. `eu` wants TLS and a token, and `us` is a process that can be frozen.
import { Resolver } from 'node:dns/promises';
import { getEventListeners } from 'node:events';
import { readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { collectGarbage, countKept } from '../../kit/support/collect-garbage.ts';
import { ChattyClient, ChattyService } from '../../kit/support/gateway/chatty-service.ts';
import { XdsClient } from '../../kit/doubles/xds-client.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { startGateway } from '../../kit/support/gateway/whole-gateway.ts';
import { type Place, startPlace } from '../../kit/support/remote/places.ts';

const [here, eu, us] = await Promise.all([
  startPlace('home'),
  startPlace('eu', { tls: true }),
  startPlace('us', { processes: true }),
]);
await eu.cluster.must('role set home --allow read=web* --for token:home');
const { token } = await eu.client.access.createToken({ name: 'home' });
await eu.cluster.must('role enforce on');
here.cluster.scratch.write('remote-tokens/eu.token', token);
await here.cluster.must(`remote add eu --servers ${eu.address} --remote-ca ${eu.cluster.tls.ca}`);
await here.client.setRemote('us', { servers: [us.address] });
const dns = new Resolver();
dns.setServers([`127.0.0.1:${here.cluster.member().dns}`]);

async function idsOf(service: string, cluster?: string): Promise<string[]> {
  return (await here.client.resolve(service, { cluster })).endpoints.map(({ id }) => id).toSorted();
}

async function percentsOf(service: string): Promise<number[] | undefined> {
  return (await here.client.explain(service)).fallback?.places.map(({ percent }) => percent);
}

/** Answers with its name, and with the header that only gateways may see. */
function serve(name: string): Promise<number> {
  return serveHttp(({ headers, url }, response) => {
    if (url !== `/hang-in-${name}`) response.end([name, headers['rollcall-token']].join(''));
  });
}

describe('a service in another cluster', () => {
  it('has the same instances by command, JSON, Consul, DNS and xDS', async () => {
    await Promise.all([here.put('web', 1), eu.put('web', 2), eu.put('web', 3)]);
    await eu.client.drain('web', { selector: { id: 'i3' }, reason: 'stays there' });
    expect(await idsOf('web', 'eu')).toEqual(['eu/i2']);
    expect(await idsOf('web', 'home')).toEqual(['i1']);
    expect(await here.cluster.must('resolve web --cluster eu')).toMatch(/^[^:]*127\.0\.0\.1:2\b[^:]*$/);
    const json = async (path: string): Promise<unknown> => (await fetch(here.cluster.webOf() + path)).json();
    expect(await json('/api/v1/traffic/resolve?service=web&cluster=eu')).toMatchObject({
      endpoints: [{ port: 2, cluster: 'eu' }],
    });
    expect(await json('/v1/catalog/datacenters')).toEqual(['home', 'eu', 'us']);
    expect(await json('/v1/health/service/web?dc=eu&passing')).toMatchObject([
      { Node: { Datacenter: 'eu' }, Service: { ID: 'i2', Port: 2 } },
    ]);
    expect(await dns.resolveSrv('web.service.eu.consul')).toMatchObject([{ port: 2 }]);
    const xds = new XdsClient(here.address);
    onTestFinished(() => xds.close());
    xds.send('ClusterLoadAssignment', { resourceNames: ['web.service.eu.consul'] });
    expect(JSON.stringify((await xds.next()).resources()).match(/"portValue":\d+/g)).toEqual(['"portValue":2']);
  });

  it('is watched only after the first query, and its changes reach watchers', async () => {
    await Promise.all([us.put('asked', 1), us.put('other', 1)]);
    const set = here.client.watchSet({ service: 'asked', cluster: 'us' });
    onTestFinished(() => set.close());
    await expect.poll(() => set.instances.size).toBe(1);
    await us.put('asked', 2);
    await expect.poll(() => set.instances.size).toBe(2);
    // One late ping is a problem until the next one succeeds.
    const report = async () => (await here.client.listRemotes()).remotes.find(({ name }) => name === 'us');
    await expect.poll(report).toMatchObject({ services: ['default/asked'], problem: '' });
  });

  it('is rejected if that cluster does not allow it, or is not known', async () => {
    await eu.put('secret', 1);
    await expect(here.cluster.must('resolve secret --cluster eu --timeout 3s')).rejects.toThrow(
      /cluster eu: token:home has no right/,
    );
    await expect(idsOf('web', 'mars')).rejects.toMatchObject({ reason: 'INVALID_FIELD', field: 'cluster' });
  });
});

describe('a fallback', () => {
  it('sends the share of missing instances to remotes, and takes it back gradually', async () => {
    await Promise.all([1, 2, 3, 4].map((port) => here.put('web-shop', port)));
    await Promise.all([eu.put('web-shop', 11), us.put('web-shop', 21), us.put('web-shop', 22), us.put('web-shop', 23)]);
    await here.cluster.must('fallback web-shop eu us --at-least 4');
    expect([await percentsOf('web-shop'), await idsOf('web-shop')]).toEqual([
      [0, 0],
      ['i1', 'i2', 'i3', 'i4'],
    ]);
    await Promise.all([1, 2].map((port) => here.remove('web-shop', port)));
    await expect.poll(() => percentsOf('web-shop')).toEqual([25, 25]);
    await Promise.all([3, 4].map((port) => here.remove('web-shop', port)));
    await expect.poll(() => idsOf('web-shop')).toEqual(['eu/i11', 'us/i21', 'us/i22', 'us/i23']);
    // A cluster that stalls is stale for a moment, and gets no calls.
    await expect
      .poll(() => here.cluster.must('explain web-shop'))
      .toContain('us gets 75% of the calls: 3 can be called there');
    expect(await here.cluster.must('remote list')).toContain(
      'web-shop: 0 can be called here, and the fallback wants 4',
    );
    await Promise.all([1, 2, 3, 4].map((port) => here.put('web-shop', port)));
    expect((await percentsOf('web-shop'))?.[0]).toBeGreaterThan(0);
    await expect.poll(async () => (await percentsOf('web-shop'))?.[1]).toBeLessThan(60);
  });

  it("follows a call's signal only as long as its response lives", async () => {
    const port = await serveHttp((request, response) =>
      request.url === '/endless' ? response.write('x') : response.end('eu'),
    );
    await eu.put('web-feed', port);
    await here.cluster.must('fallback web-feed eu');
    const controller = new AbortController();
    const call = (path: string) => here.client.fetch('web-feed', path, { signal: controller.signal });
    const listeners = () => {
      collectGarbage();
      return getEventListeners(controller.signal, 'abort').length;
    };
    await expect.poll(async () => (await call('/')).text()).toBe('eu');
    await call('/unread').then(() => undefined);
    await expect.poll(listeners).toBe(0);

    const heldByItsSignal = async () => {
      const { signal } = new AbortController();
      const response = await here.client.fetch('web-feed', '/', { signal });
      signal.addEventListener('abort', () => response.status);
      await response.text();
      return new WeakRef(response);
    };
    const responses = [await heldByItsSignal()];
    await expect.poll(() => countKept(responses)).toBe(0);

    const reading = (await call('/endless')).text();
    await idsOf('web-feed');
    expect(listeners()).toBe(1);
    controller.abort();
    await expect(reading).rejects.toMatchObject({ name: 'AbortError' });
  });

  it('routes around a partitioned cluster, and keeps its last instances with their age', async () => {
    const [own, inUs, inEu] = [await serve('home'), await serve('us'), await serve('eu')];
    await Promise.all([here.put('web-cart', own), us.put('web-cart', inUs), eu.put('web-cart', inEu)]);
    const call = async (): Promise<string> => (await here.client.fetch('web-cart', '/')).text();
    expect(await call()).toBe('home');
    await here.client.setPolicy('*', { fallback: { clusters: ['us', 'eu'] } });
    onTestFinished(async () => {
      await here.client.setPolicy('*', { fallback: null });
    });
    await expect.poll(() => percentsOf('web-cart')).toEqual([0, 0]);
    await Promise.all([idsOf('web-cart', 'us'), idsOf('web-cart', 'eu')]);
    await here.remove('web-cart', own);
    await expect.poll(call).toBe('us');
    us.cluster.signal('a', 'SIGSTOP');
    onTestFinished(() => us.cluster.signal('a', 'SIGCONT'));
    // More calls hang than the retry budget allows.
    const hanging = Array.from({ length: 100 }, async () =>
      (await here.client.fetch('web-cart', '/hang-in-us')).text(),
    );
    expect(new Set(await Promise.all(hanging))).toEqual(new Set(['eu']));
    const last = await here.client.resolve('web-cart', { cluster: 'us' });
    expect(last).toMatchObject({ place: { stale: true }, endpoints: [{ port: inUs }] });
    expect(last.header.ageMs).toBeGreaterThan(0);
    us.cluster.signal('a', 'SIGCONT');
    await expect.poll(call).toBe('us');
  });
});

async function gatewayOf(place: Place, settings: object): Promise<number> {
  return (await startGateway(place.address, { services: { web: {}, greeter: {} }, ...settings })).port;
}

it('a cluster behind a gateway is called only through the local gateway, with TLS and a token', async () => {
  const chatty = await ChattyService.start();
  await us.put('web', await serve('far'));
  await us.put('greeter', chatty.port, {}, 'grpc');
  const tokenFile = here.cluster.scratch.write('gateway.token', 'a-token-between-gateways');
  const [certificate, key] = ['crt', 'key'].map((ending) => eu.cluster.scratch.file(`tls/a/member.${ending}`));
  const far = await gatewayOf(us, { tls: { certificate, key }, callers: { home: { tokenFile } } });
  await here.client.setRemote('far', { servers: [us.address], gateway: `127.0.0.1:${far}` });
  await here.remove('web', 1);
  for (const service of ['web', 'greeter']) await here.client.setPolicy(service, { fallback: { clusters: ['far'] } });
  const near = await gatewayOf(here, { anonymous: true, remotes: { far: { tokenFile, ca: eu.cluster.tls.ca } } });
  const textAt = async (port: number): Promise<string> => (await fetch(`http://127.0.0.1:${port}/web/`)).text();
  await expect.poll(() => textAt(near)).toBe('far');
  const client = new ChattyClient(near);
  await expect.poll(async () => String(await client.call('echo', Buffer.from('hello')))).toBe('hello');
  expect(Object.keys(chatty.seen[0]?.getMap() ?? {}).filter((name) => name.startsWith('rollcall-'))).toEqual([]);
  expect([await idsOf('web'), await idsOf('web', 'far')]).toEqual([[], []]);
  const tokenless = await gatewayOf(here, { anonymous: true });
  await expect.poll(() => textAt(tokenless)).toContain('no token for cluster far');
});

it('a fallback is used by all routes of the gateway, and outlasts a restart without its cluster', async () => {
  const port = await serve('us');
  await us.put('pay', port);
  await here.client.setPolicy('pay', { fallback: { clusters: ['us'] } });
  const gateway = await gatewayOf(here, { anonymous: true, services: { pay: {} } });
  const textAt = async (path: string): Promise<string> => (await fetch(`http://127.0.0.1:${gateway}${path}`)).text();
  await expect.poll(() => textAt('/pay/')).toBe('us');
  expect(JSON.parse(await textAt('/query?name=pay'))).toMatchObject([{ id: `us/i${port}`, port, cluster: 'us' }]);
  expect(JSON.parse(await textAt('/dispatch?name=pay'))).toMatchObject([{ id: `us/i${port}`, body: 'us' }]);
  // Libraries of older releases watch the fallback.
  const watched = here.client.watchSet({ service: 'pay', fallback: true });
  onTestFinished(() => watched.close());
  await watched.ready();
  await here.put('marker', 1);
  const [resolver, marker] = [here.client.resolver('pay'), here.client.resolver('marker')];
  await Promise.all([resolver.ready(), marker.ready()]);

  us.cluster.signal('a', 'SIGSTOP');
  onTestFinished(() => us.cluster.signal('a', 'SIGCONT'));
  await here.cluster.kill('a', 'SIGTERM');
  here.cluster.startAll();
  await here.put('marker', 2);
  await expect.poll(() => marker.endpoints.length).toBe(2);
  await expect(here.cluster.clock.advanceDuring(here.cluster.must('resolve pay --timeout 20s'))).rejects.toThrow(
    /cluster us: /,
  );
  await expect(dns.resolveSrv('pay.service.consul')).rejects.toMatchObject({ code: 'ESERVFAIL' });
  expect([await textAt('/pay/'), resolver.endpoints.length, watched.instances.size]).toEqual(['us', 1, 1]);

  us.cluster.signal('a', 'SIGCONT');
  await us.remove('pay', port);
  await expect.poll(() => resolver.endpoints.length + watched.instances.size).toBe(0);
});

describe('limits', () => {
  it('serves more queries than remoteSetsMax, and lists at most remoteListedMax services', async () => {
    await us.put('many', 1, { zone: 'z7' });
    for (let i = 0; i <= apiLimits.remoteSetsMax; i++) {
      const { endpoints } = await here.client.resolve('many', { cluster: 'us', filter: { zones: [`z${i}`] } });
      expect(endpoints).toHaveLength(i === 7 ? 1 : 0);
    }
    await Promise.all(Array.from({ length: apiLimits.remoteListedMax + 1 }, (_, i) => idsOf(`s${i}`, 'us')));
    const { remotes } = await here.client.listRemotes();
    expect(remotes.find(({ name }) => name === 'us')?.services).toHaveLength(apiLimits.remoteListedMax);
  });

  it('accepts records at remotesMax and remoteCaBytesMax, and keeps them across a restart', async () => {
    const one = readFileSync(eu.cluster.tls.ca, 'utf8');
    const ca = one.repeat(Math.floor(apiLimits.remoteCaBytesMax / one.length)).padEnd(apiLimits.remoteCaBytesMax, '\n');
    const servers = Array.from({ length: 9 }, () => eu.address);
    await expect(us.client.setRemote('r', { servers, ca: `${ca}\n` })).rejects.toMatchObject({ field: 'ca' });
    await expect(us.client.setRemote('r', { servers, ca: 'a key' })).rejects.toMatchObject({ field: 'ca' });
    for (let i = 0; i < apiLimits.remotesMax; i++) await us.client.setRemote(`r${i}`, { servers, ca });
    await expect(us.client.setRemote('r', { servers })).rejects.toMatchObject({ field: 'name' });
    await us.cluster.kill('a', 'SIGKILL');
    us.cluster.startAll();
    await expect.poll(async () => (await us.client.listRemotes()).remotes).toHaveLength(apiLimits.remotesMax);
  });
});

it('falls back for a real service after DNS queries for more unknown names than a member can follow', async () => {
  await us.put('late', 9);
  await here.client.setRemote('far', { servers: [us.address] });
  await here.client.setPolicy('*', { fallback: { clusters: ['far'] } });
  for (let batch = 0; batch < 21; batch++) {
    const names = Array.from({ length: 50 }, (_, i) => `unknown-${batch}-${i}.service.consul`);
    await Promise.allSettled(names.map((name) => dns.resolveSrv(name)));
  }
  // A member waits only two seconds for the first response of the other cluster.
  await expect.poll(() => dns.resolveSrv('late.service.consul')).toMatchObject([{ port: 9 }]);
  const metrics = await (await fetch(`${here.cluster.httpOf()}/metrics`)).text();
  expect(metrics).toContain('rollcall_quota_used{quota="remote_services:far"} 1000');
});
