// Tests sources against recorded responses from Eureka (Spring Cloud 2026.0), rnacos 0.8.8 and Kubernetes 1.34.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { ConsulSource } from '../../../src/sync/registries/consul-source.ts';
import { eurekaSource } from '../../../src/sync/registries/eureka-source.ts';
import { KubernetesSource } from '../../../src/sync/registries/kubernetes-source.ts';
import { nacosSource } from '../../../src/sync/registries/nacos-source.ts';
import { remoteHttpLimits } from '../../../src/sync/registries/remote-http.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { readText } from '../../kit/project/project.ts';
import { follow, linesOf, remoteOf, serve } from '../../kit/support/sync/helpers.ts';

const recorded = <T>(name: string): T => JSON.parse(readText(`test/integration/sync/recorded/${name}.json`)) as T;
const eureka = recorded<{ empty: object; apps: object }>('eureka');
const nacos = recorded<{ services: object; instances: object }>('nacos');
const kubernetes = recorded<{ pages: object[]; events: object[]; tooOld: object }>('kubernetes');

function secretFile(content: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-sync-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'secret'), `${content}\n`);
  return join(directory, 'secret');
}

describe('Eureka', () => {
  const fromEureka = (url: string, more = {}) => follow(eurekaSource(remoteOf({ kind: 'eureka', url, ...more })));

  it('is polled with the password', async () => {
    const answers = [eureka.apps, eureka.empty];
    const url = await serve(({ headers }) =>
      headers.authorization === `Basic ${btoa('me:pw')}` ? answers.shift() : {},
    );
    const next = fromEureka(url, { user: 'me', passwordFile: secretFile('pw'), pollEvery: '1s' });
    expect(linesOf(await next())).toEqual([
      'list',
      'WEB/web-1 http://10.1.0.1:80 up',
      'WEB/web-2 http://10.1.0.2:80 draining',
    ]);
    expect(linesOf(await next())).toEqual(['list']);
  });

  it.each([
    [200, '<html>Sign in</html>', /is no JSON/],
    [200, '{}', /is wrong at "applications"/],
    [302, '', /answered with 302/],
    [404, '', /usually ends in \/eureka/],
    [503, 'starting', /503: starting/],
  ])('the response %i %s is a failure, not an empty list', async (status, body, message) => {
    const url = await serve((_, response) => void response.writeHead(status, { location: '/apps' }).end(body));
    await expect(fromEureka(url)()).rejects.toThrow(message);
  });

  it('a truncated response is a failure', async () => {
    const url = await serve((_, response) => void response.write('{"applications":', () => response.destroy()));
    await expect(fromEureka(url)()).rejects.toThrow('does not answer');
  });

  it('an endless response hits the size limit', async () => {
    const piece = Buffer.alloc(remoteHttpLimits.answerBytesMax / 16);
    const url = await serve((_, response) => void response.on('drain', () => response.write(piece)).write(piece));
    await expect(fromEureka(url)()).rejects.toThrow(`more than ${remoteHttpLimits.answerBytesMax} bytes`);
  });

  it('fails over to the next server', async () => {
    const url = `http://${await deadAddress()},${await serve(() => eureka.empty)}`;
    const source = eurekaSource(remoteOf({ kind: 'eureka', url }));
    await expect(follow(source)()).rejects.toThrow('ECONNREFUSED');
    expect(linesOf(await follow(source)())).toEqual(['list']);
  });
});

describe('Nacos', () => {
  it('is queried by scope, with a login token', async () => {
    const url = await serve(({ body, url: { pathname, searchParams: query } }) => {
      if (pathname === '/v1/auth/login') return { accessToken: body, tokenTtl: 100 };
      const asked = ['namespaceId', 'groupName', 'accessToken'].map((name) => query.get(name)).join(' ');
      if (asked !== 'prod shop username=me&password=pw') return {};
      return pathname === '/v1/ns/service/list' ? nacos.services : nacos.instances;
    });
    const fields = { kind: 'nacos', url, scope: 'prod/shop', user: 'me', passwordFile: secretFile('pw') };
    const news = await follow(nacosSource(remoteOf(fields)))();
    expect(linesOf(news)).toEqual(['list', 'order_api/10.1.0.1:80 http://10.1.0.1:80 up']);
    expect(news.services.get('order_api')).toMatchObject([{ version: '1.2.0', weight: 250 }]);
  });

  it('a list shorter than its count is a failure', async () => {
    const url = await serve(() => ({ count: 2, doms: ['a'] }));
    await expect(follow(nacosSource(remoteOf({ kind: 'nacos', url })))()).rejects.toThrow('1 of its 2 services');
  });
});

describe('Kubernetes', () => {
  it('yields all pages, then events, and relists if the watch has expired', async () => {
    const watches = [kubernetes.events, [kubernetes.tooOld]];
    const url = await serve(({ url: { searchParams: query } }, response) => {
      expect(query.get('labelSelector')).toBe('endpointslice.kubernetes.io/managed-by!=rollcall-sync');
      if (!query.has('watch')) return kubernetes.pages[Number(query.has('continue'))];
      return void response.end(
        watches
          .shift()
          ?.map((event) => `${JSON.stringify(event)}\n`)
          .join(''),
      );
    });
    const next = follow(new KubernetesSource(remoteOf({ kind: 'kubernetes', url })));
    const list = ['list', 'web/web-1 http://10.1.0.1:80 up', 'web/web-2 http://10.1.0.2:80 up'];
    expect(linesOf(await next())).toEqual(list);
    expect(linesOf(await next())).toEqual(['events', 'web/web-1 http://10.1.0.1:80 draining']);
    expect(linesOf(await next())).toEqual(list);
  });

  it('a list fails if its second page fails', async () => {
    const url = await serve(({ url: { searchParams: query } }, response) =>
      query.has('continue') ? void response.writeHead(410).end('{"message":"too old"}') : kubernetes.pages[0],
    );
    await expect(follow(new KubernetesSource(remoteOf({ kind: 'kubernetes', url })))()).rejects.toThrow('410: too old');
  });
});

describe('Consul', () => {
  const entry = (node: string, id: string, check = '', more = {}): object => ({
    Node: { Node: node, Address: '10.0.0.1' },
    Service: { ID: id, Service: 'web', Port: 80, ...more },
    Checks: check === '' ? [] : [{ Node: node, CheckID: check, Status: 'critical' }],
  });

  async function fromConsul(web: readonly object[], { fields = {}, hidden = '', indexes = [7], own = [{}] } = {}) {
    const url = await serve(({ url: { pathname, searchParams: query } }, response) => {
      const path = pathname.slice('/v1/'.length);
      const isList = path === 'catalog/services';
      if (query.has('index') && isList) indexes.shift();
      else if (query.has('index')) return undefined;
      response.setHeader('x-consul-index', indexes[0] ?? 1);
      response.setHeader('x-consul-results-filtered-by-acls', String(path === hidden));
      if (isList) return { consul: [], Web: null };
      return { 'health/service/web': web, 'health/service/consul': own }[path] ?? [];
    });
    return follow(new ConsulSource(remoteOf({ url, ...fields })));
  }

  it('yields unique ids and the worst status, and skips copies', async () => {
    const next = await fromConsul([
      entry('n1', 'web', 'serfHealth'),
      entry('n1', 'twice', '_service_maintenance:twice'),
      entry('n2', 'twice', '', { Address: '10.0.0.2', Meta: { secure: 'true' } }),
      entry('n2', 'proxy', '', { Kind: 'connect-proxy' }),
      entry('rollcall-sync-other', 'without-its-mark'),
    ]);
    expect(linesOf(await next())).toEqual([
      'list',
      "web/proxy: it is a part of Consul's service mesh",
      'web/twice.n1 tcp://10.0.0.1:80 draining',
      'web/twice.n2 https://10.0.0.2:80 up',
      'web/web.n1 tcp://10.0.0.1:80 down',
    ]);
  });

  it('reports a restore if the index decreases', async () => {
    const next = await fromConsul([], { indexes: [7, 9, 3] });
    expect([await next(), await next(), await next()].map(({ kind }) => kind)).toEqual([
      'list',
      'list',
      'list-after-restart',
    ]);
  });

  it.each([{ hidden: 'catalog/services' }, { hidden: 'health/service/web' }, { own: [] }])(
    'a list filtered by ACLs is a failure: %j',
    async (options) => {
      await expect((await fromConsul([], options))()).rejects.toThrow('Consul hides a part');
    },
  );

  it('needs no permission for other services if exact names are configured', async () => {
    const next = await fromConsul([entry('n1', 'a')], { hidden: 'catalog/services', fields: { import: ['web'] } });
    expect(linesOf(await next())).toEqual(['list', 'web/a tcp://10.0.0.1:80 up']);
  });
});
