import { expect, it } from 'vitest';
import { ConsulSource } from '../../../src/sync/registries/consul/consul-source.ts';
import { follow, linesOf, remoteOf, serve } from '../../kit/support/sync/helpers.ts';

function entry(node: string, id: string, check: string = '', more: object = {}) {
  return {
    Node: { Node: node, Address: '10.0.0.1' },
    Service: { ID: id, Service: 'web', Port: 80, ...more },
    Checks: check === '' ? [] : [{ Node: node, CheckID: check, Status: 'critical' }],
  };
}
type Entry = ReturnType<typeof entry>;

/**
 * Follows the catalog and health API of Consul 1.7.3, with the header by which later versions report ACL filtering to a
 * token. It gives the sync fewer hints than Consul: all overviews share one index, a node's change leaves the indexes of
 * its services alone, and the catalog spells names in another case.
 */
class FakeConsul {
  /** Paths that ACLs filter. */
  readonly hidden = new Set<string>();
  readonly requests: URL[] = [];
  hasSummary = true;
  index = 7;
  readonly #services = new Map<string, { index: number; entries: readonly Entry[] }>();
  readonly #waiting: (() => void)[] = [];

  constructor(web: readonly Entry[] = []) {
    this.set('consul', [entry('server', 'consul')]);
    this.set('web', web);
  }

  set(name: string, entries: readonly Entry[]): void {
    this.#services.set(name, { index: ++this.index, entries });
    this.notify();
  }

  notify(): void {
    for (const respond of this.#waiting.splice(0)) respond();
  }

  async follow(fields: object = {}): Promise<() => Promise<readonly string[]>> {
    const url = await serve(({ url: request }, response) => {
      this.requests.push(request);
      const path = request.pathname.slice('/v1/'.length);
      const respond = (): void => {
        const service = this.#services.get(path.replace('health/service/', ''));
        response.setHeader('x-consul-index', service?.index ?? this.index);
        if (this.hidden.has(path)) response.setHeader('x-consul-results-filtered-by-acls', 'true');
        response.end(JSON.stringify(request.searchParams.has('tag') ? [] : (service?.entries ?? this.#overview(path))));
      };
      if (request.searchParams.get('index') === String(this.index)) this.#waiting.push(respond);
      else respond();
    });
    const next = follow(new ConsulSource(remoteOf({ url, ...fields })));
    return async () => linesOf(await next());
  }

  #overview(path: string): unknown {
    const all = [...this.#services];
    if (path === 'catalog/services') return Object.fromEntries(all.map(([name]) => [name.toUpperCase(), []]));
    if (path === 'internal/ui/services')
      return this.hasSummary && all.map(([Name, { entries }]) => ({ Name, InstanceCount: entries.length }));
    const entries = all.flatMap(([, each]) => each.entries);
    if (path === 'catalog/nodes') return [...new Map(entries.map(({ Node }) => [Node.Node, Node])).values()];
    return entries.flatMap(({ Checks }) => Checks).filter(({ Status }) => path === `health/state/${Status}`);
  }
}

function withServices(count: number): FakeConsul {
  const consul = new FakeConsul();
  for (let i = 0; i < count; i++) consul.set(`s${i}`, [entry('n1', 'a')]);
  return consul;
}

it('yields unique ids and the worst status, and skips copies', async () => {
  const next = await new FakeConsul([
    entry('n1', 'web', 'serfHealth'),
    entry('n1', 'twice', '_service_maintenance:twice'),
    entry('n2', 'twice', '', { Address: '10.0.0.2', Meta: { secure: 'true' } }),
    entry('n2', 'proxy', '', { Kind: 'connect-proxy' }),
    entry('rollcall-sync-other', 'without-its-mark'),
  ]).follow();
  expect(await next()).toEqual([
    'list',
    "web/proxy: it is a part of Consul's service mesh",
    'web/twice.n1 tcp://10.0.0.1:80 draining',
    'web/twice.n2 https://10.0.0.2:80 up',
    'web/web.n1 tcp://10.0.0.1:80 down',
  ]);
});

it('reports a restore if the index decreases', async () => {
  const consul = new FakeConsul();
  const next = await consul.follow();
  await next();
  consul.index = 3;
  consul.notify();
  expect(await next()).toContain('list-after-restart');
});

it.each(['catalog/services', 'health/service/web', 'all services, without a header'])(
  'fails if ACLs hide %s',
  async (path) => {
    const consul = new FakeConsul();
    if (path.includes('/')) consul.hidden.add(path);
    else consul.set('consul', []);
    await expect((await consul.follow())()).rejects.toThrow('Consul hides a part');
  },
);

it('with exact names, leaves out a hidden service and needs no permission for unnamed ones', async () => {
  const consul = new FakeConsul([entry('n1', 'a')]);
  consul.hidden.add('catalog/services').add('health/service/db');
  const next = await consul.follow({ import: ['web', 'db'] });
  expect(await next()).toEqual(['list', expect.stringContaining('db/*: Consul hides'), 'web/a tcp://10.0.0.1:80 up']);
});

it('passes the datacenter, the namespace and the partition', async () => {
  const consul = new FakeConsul();
  await (await consul.follow({ scope: 'eu', consulNamespace: 'shop', partition: 'one' }))();
  expect(consul.requests.find(({ pathname }) => pathname.endsWith('/web'))?.search).toBe(
    '?dc=eu&ns=shop&partition=one',
  );
});

it("follows a node's address, even if the index of its services does not change", async () => {
  const instance = entry('n1', 'a');
  const consul = new FakeConsul([instance]);
  const next = await consul.follow();
  await next();
  instance.Node.Address = '10.0.0.2';
  consul.index += 1;
  consul.notify();
  expect(await next()).toContain('web/a tcp://10.0.0.2:80 up');
});

it.each([true, false])('reads only the service that has changed; Consul has a summary: %s', async (hasSummary) => {
  const consul = Object.assign(withServices(300), { hasSummary });
  const next = await consul.follow();
  await next();
  consul.requests.length = 0;
  consul.set('s299', [entry('n1', 'a'), entry('n1', 'b')]);
  expect(await next()).toContain('s299/b tcp://10.0.0.1:80 up');
  const reads = consul.requests.filter(({ pathname, search }) => /\/s\d+$/.test(pathname) && search === '');
  expect(reads.map(({ pathname }) => pathname)).toEqual(['/v1/health/service/s299']);
  expect(consul.requests.length).toBeLessThan(hasSummary ? 10 : 600);
});

it('finds a new port, which no overview shows, behind a later change', async () => {
  const consul = withServices(70);
  const next = await consul.follow();
  await next();
  consul.set('s20', [entry('n1', 'a', '', { Port: 81 })]);
  consul.set('new', [entry('n1', 'a')]);
  await expect.poll(next).toContain('s20/a tcp://10.0.0.1:81 up');
});
