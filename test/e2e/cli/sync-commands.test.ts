// `sync`, `import` and `export` between two real members, one of which acts as Consul.
import { createServer } from 'node:net';
import { describe, expect, it, vi } from 'vitest';
import { parse } from 'yaml';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { confirmedIn } from '../../../src/domain/sync-status.ts';
import { copyLeaseOf } from '../../../src/sync/copy-lease.ts';
import { Link, linkTimes } from '../../../src/sync/link.ts';
import type { Remote } from '../../../src/sync/registries/remote-http.ts';
import { RollcallSource } from '../../../src/sync/registries/rollcall/rollcall-source.ts';
import { planCluster, startCluster } from '../../kit/cluster/test-cluster.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { readText } from '../../kit/project/project.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { consulOnlyFields } from '../../kit/support/sync/consul-fields.ts';
import { registry } from '../../kit/support/sync/helpers.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const [own, other] = await Promise.all([startCluster(), startCluster()]);
const { scratch } = own;
const client = own.client();
const [ownUrl, url] = [own.webOf(), other.webOf()];

const rollcall = (...args: readonly string[]) => own.cli(args);

async function consul(path: string, body: object, at: string = url): Promise<void> {
  expect((await fetch(`${at}/v1/catalog/${path}`, { method: 'PUT', body: JSON.stringify(body) })).status).toBe(200);
}

const addThere = (Service: string, ID: string, Port: number): Promise<void> =>
  consul('register', { Node: 'n1', Address: '10.0.0.1', Service: { Service, ID, Port, Tags: ['t'] } });

async function addHere(service: string, id: string, port: number, more = {}): Promise<void> {
  const endpoints = [{ protocol: 'http', address: '10.0.0.2', port }];
  await client.register({ instance: { service, id, endpoints, ...more }, lifetime: { persistent: true } });
}

const entriesAt = async (at: string, query: string): Promise<unknown> =>
  (await fetch(`${at}/v1/health/service/${query}`)).json();

/** The instances that Consul clients would call. */
async function calledThere(service: string): Promise<readonly string[]> {
  const entries = (await entriesAt(url, `${service}?passing`)) as {
    Service: { ID: string };
  }[];
  return entries.map(({ Service }) => Service.ID).sort();
}

async function calledHere(service: string): Promise<readonly string[]> {
  return (await client.resolve(service)).endpoints.map(({ id }) => id).sort();
}

function configFile(name: string, services: string, more = ''): string {
  const settings = `kind: consul, url: "${url}", import: [${services}], export: [${services}]`;
  return scratch.write(`${name}.yaml`, `${more}\nregistries: {${name}: {${settings}}}`);
}

async function startSync(file: string, says = '"syncing this registry"'): Promise<RollcallProcess> {
  const sync = new RollcallProcess(['sync', '--config', file], own.environment);
  await sync.says(says);
  return sync;
}

async function stop(sync: RollcallProcess): Promise<void> {
  sync.signal('SIGTERM');
  expect(await sync.exitCode).toBe(0);
}

describe('rollcall sync', () => {
  it('syncs both ways without loops, reports its status, and fails over to a second process', async () => {
    const port = await closedPort();
    await addThere('web', 'old', 1);
    await addThere('web', 'portless', 0);
    await consul('register', {
      Node: 'n1',
      Address: '10.0.0.1',
      Service: { Service: 'web', ID: 'mesh', Kind: 'mesh-gateway' },
    });
    await addHere('web', 'new', 2);
    const first = await startSync(configFile('both', 'web', `metrics: 127.0.0.1:${port}`));
    await expect.poll(() => calledHere('web')).toEqual(['new', 'old@both']);
    await expect.poll(() => calledThere('web')).toEqual(['mesh', 'old', 'portless', 'web:new@rollcall']);
    const file = configFile('both', 'web');
    const second = await startSync(file, 'waiting for the sync lock');
    const status = async (): Promise<string> => (await rollcall('sync', 'status', 'both')).stdout;
    await expect
      .poll(status)
      .toMatch(/1 more waits.*from both: 2 instances .*, current.*web\/mesh: it is a part.*to both: 1 instance/s);
    const { stdout } = await rollcall('sync', 'status', '--output', 'json');
    expect(jsonDocuments['rollcall.sync-status.v1'].parse(JSON.parse(stdout)).syncs).toMatchObject([{ standby: 1 }]);
    const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    expect(metrics).toContain('rollcall_sync_writes_total{registry="both",direction="export"} 1\n');
    const names = (text: string): Set<string> => new Set(text.match(/rollcall_sync_\w+/g));
    expect(names(readText('docs/guides/sync.md'))).toEqual(names(metrics));
    expect((await rollcall('explain', 'web')).stdout).toMatch(/old@both +yes .* a copy of web\/old in both, node n1/);
    const { instances: before } = await client.discover({ service: 'web' });

    await stop(first);
    await second.says('"syncing this registry"');
    await addHere('web', 'later', 3);
    await expect.poll(() => calledThere('web')).toContain('web:later@rollcall');
    // Once every watcher has acknowledged a drain, the other side knows it too.
    expect(await rollcall('drain', 'web', '--id', 'new', '--wait', '30s')).toMatchObject({ exitCode: 0 });
    expect(await calledThere('web')).not.toContain('web:new@rollcall');
    expect((await client.discover({ service: 'web', filter: { ids: ['old@both'] } })).instances).toEqual([before[1]]);
    expect((await rollcall('drain', 'web', '--id', 'old@both')).stderr).toContain('such as web/old in both, node n1');
    expect((await rollcall('deregister', 'web', '--id', 'old@both')).stderr).toContain(
      'remove the original: web/old in both',
    );

    expect((await rollcall('sync', 'remove', 'both', '--config', file, '--dry-run')).stderr).toContain(
      'the real run would fail: a sync for both is already running',
    );
    expect(await rollcall('sync', 'remove', 'both', '--config', file)).toMatchObject({ exitCode: 6 });
    await stop(second);
    expect(await rollcall('drain', 'web', '--id', 'later', '--wait', '30s')).toMatchObject({
      exitCode: 7,
      stderr: expect.stringContaining('the sync both is not running'),
    });
    expect(await rollcall('sync', 'status')).toMatchObject({
      exitCode: 1,
      stdout: expect.stringContaining('not running'),
    });
    expect((await rollcall('sync', 'remove', 'both', '--config', file)).stdout).toContain('removed 2 copies to both');
    expect(await calledThere('web')).toEqual(['mesh', 'old', 'portless']);
    expect(await rollcall('sync', 'status')).toMatchObject({ exitCode: 0, stdout: '' });
  });

  it('delays only the drains of exported services while the other registry is down', async () => {
    for (const service of ['exported', 'unrelated']) await addHere(service, 'a', 1);
    const file = scratch.write(
      'down.yaml',
      `registries: {down: {kind: consul, url: "http://${await deadAddress()}", export: [exported]}}`,
    );
    const sync = await startSync(file, 'sync paused');
    await rollcall('drain', 'exported', '--all');
    expect(await rollcall('drain', 'unrelated', '--all', '--wait', '30s')).toMatchObject({ exitCode: 0 });
    const { watchers } = await client.listWatchers('exported');
    expect(watchers.filter((each) => each.acknowledgedRevision === 0)).toHaveLength(1);
    await stop(sync);
    await client.config.delete('down', { namespace: 'rollcall-sync' });
  });

  it.each([
    ['has stopped long ago', { currentMs: 1, services: 1, serviceNames: ['left'] }],
    ['may not export the service', { currentMs: Date.now(), services: 201, serviceNames: ['a'] }],
  ])('only warns a drain about a stopped sync that %s', async (_, status) => {
    const directions = [{ direction: 'export', ...status }];
    const options = { namespace: 'rollcall-sync' };
    await client.config.put('old', JSON.stringify({ kind: 'consul', url, namespace: 'default', directions }), options);
    await addHere('left', 'a', 1);
    const result = await rollcall('drain', 'left', '--all', '--wait', '30s');
    await client.config.delete('old', options);
    expect(result).toMatchObject({ exitCode: 0, stderr: expect.stringContaining('the sync old is not running') });
  });

  it('a drain waits for a sync that has its lock but no watch, as after a crash', async () => {
    const options = { namespace: 'rollcall-sync' };
    const publish = (revision: number) => {
      const status = { kind: 'consul', url, namespace: 'default', directions: [{ direction: 'export' }] };
      return client.config.put(
        'dead',
        JSON.stringify({ ...status, confirmed: { revision, services: ['lost'] } }),
        options,
      );
    };
    await addHere('lost', 'a', 1);
    const lock = await client.lock('dead', { ...options, ttlMs: 300_000 });
    await publish(1);
    const unconfirmed = await rollcall('drain', 'lost', '--all', '--wait', '5s');
    await publish((await client.discover({ service: 'lost' })).header.revision);
    const confirmed = await rollcall('drain', 'lost', '--all', '--wait', '30s');
    await Promise.all([lock.unlock(), client.config.delete('dead', options)]);
    expect(unconfirmed).toMatchObject({ exitCode: 7, stderr: expect.stringContaining('the sync dead') });
    expect(confirmed).toMatchObject({ exitCode: 0 });
  });

  it.each([
    ['has just stopped', Date.now(), 1, 1],
    ['has confirmed', Date.now(), 2 ** 50, 0],
    ['has stopped long ago', 1, 1, 0],
  ])('an instance retires beside a sync that %s', async (_, currentMs, revision, unacknowledgedWatchers) => {
    const options = { namespace: 'rollcall-sync' };
    const directions = [{ direction: 'export', currentMs }];
    const status = { kind: 'consul', namespace: 'default', directions, confirmed: { revision, services: ['lea*'] } };
    const instance = { service: 'leaves', id: 'a', endpoints: [{ protocol: 'http', address: '10.0.0.2', port: 1 }] };
    const session = client.openSession();
    await Promise.all([client.config.put('away', JSON.stringify(status), options), session.register(instance)]);
    const retired = await own.clock.advanceDuring(session.retire(instance));
    await Promise.all([session.close(), client.config.delete('away', options)]);
    expect(retired).toMatchObject({ existed: true, unacknowledgedWatchers });
  });

  it('protects services that a stopped sync has not listed, and withdraws those that it no longer exports', async () => {
    await addHere('wide-1', 'a', 1);
    const first = await startSync(configFile('narrowed', '"wide-*"'));
    await expect
      .poll(() => rollcall('config', 'get', 'narrowed', '--namespace', 'rollcall-sync'))
      .toMatchObject({ stdout: expect.stringContaining('wide-*') });
    await stop(first);
    await addHere('wide-2', 'a', 2);
    expect(await rollcall('drain', 'wide-2', '--all', '--wait', '30s')).toMatchObject({ exitCode: 7 });
    expect(await entriesAt(url, 'wide-1')).toHaveLength(1);
    await startSync(configFile('narrowed', 'wide-2'));
    expect(await rollcall('drain', 'wide-1', '--all', '--wait', '30s')).toMatchObject({ exitCode: 0 });
    expect(await entriesAt(url, 'wide-1')).toEqual([]);
  });

  it.each([
    [1_001, 1_000, 128, 1_000],
    [1_000, 1_000, 512, 1_000],
    [1, 1_001, 128, 0],
  ])(
    'with %i exports and %i exceptions of %i bytes, a sync confirms %i patterns',
    async (exports, exceptions, bytes, confirmed) => {
      const name = `many-${exports}`;
      const names = (prefix: string, length: number) =>
        Array.from({ length }, (_, i) => `${prefix}${i}-`.padEnd(128, 'x'));
      const exported = names('in', exports);
      const settings = {
        kind: 'consul',
        url,
        export: exported,
        except: names('out', exceptions).map((each) => each.padEnd(bytes, 'x')),
      };
      const file = scratch.write(`${name}.yaml`, JSON.stringify({ registries: { [name]: settings } }));
      const sync = await startSync(file);
      const read = async () =>
        confirmedIn((await client.config.get(name, { namespace: 'rollcall-sync' })).entry?.text ?? '');
      await expect.poll(async () => (await read()).revision).toBeGreaterThan(0);
      expect((await read()).services).toEqual(exported.slice(0, confirmed));
      await stop(sync);
      await client.config.delete(name, { namespace: 'rollcall-sync' });
    },
  );

  it('preserves a real registration with the id of a copy, and updates copies in place', async () => {
    await addThere('db', 'a', 1);
    await addThere('db', 'b', 2);
    await addHere('db', 'a@ids', 9);
    await startSync(configFile('ids', 'db'), 'another instance has its id');
    const find = async () => (await client.discover({ service: 'db' })).instances;
    const [real, copy] = await find();
    expect([real?.endpoints[0]?.port, copy?.id]).toEqual([9, 'b@ids']);
    await addThere('db', 'b', 3);
    await expect.poll(find).toMatchObject([real, { incarnation: copy?.incarnation, endpoints: [{ port: 3 }] }]);
  });

  it('renews the lease of its copies for 72 hours after the last response from the source', async () => {
    const [clock, end] = [new ManualClock(), new AbortController()];
    const { leaseId } = await client.grantLease({ ttlMs: 86_400_000 });
    const instance = { service: 'kept', endpoints: [{ port: 1 }], metadata: { 'rollcall-sync': 'dead' } };
    await client.register({ instance, lifetime: { leaseId } });
    const status = { kind: 'consul', directions: [{ direction: 'import', currentMs: clock.wallMs() }] };
    await client.config.put('dead', JSON.stringify(status), { namespace: 'rollcall-sync' });
    const [renew, put] = [vi.spyOn(client, 'renewLease'), vi.spyOn(client.config, 'put')];
    const config = registry({ url: `http://${await deadAddress()}` }, 'dead');
    const logger = { info: () => undefined, warn: () => undefined };
    const running = new Link({ config, client, clock, logger, takesOver: false, onChanged: () => undefined }).run(
      end.signal,
    );
    const renewalsAfter = async (ms: number): Promise<number> => {
      clock.advance(ms);
      // A poll that is already in flight may write once more.
      const written = put.mock.calls.length + 2;
      await expect.poll(() => (clock.advance(linkTimes.statusMs), put.mock.calls.length)).toBeGreaterThan(written);
      return renew.mock.calls.splice(0).filter(([asked]) => asked.leaseId === leaseId).length;
    };
    const { renewMs, silentMsMax } = copyLeaseOf('consul');
    expect(await renewalsAfter(0)).toBeGreaterThan(0);
    expect(await renewalsAfter(silentMsMax / 2)).toBeGreaterThan(0);
    await renewalsAfter(silentMsMax / 2);
    expect(await renewalsAfter(renewMs)).toBe(0);
    end.abort();
    await running;
  });
});

it('exports the missing instances of `fail-open full`, until their port closes', async () => {
  const listener = createServer((socket) => socket.destroy());
  const endpoints = [{ address: '127.0.0.1', port: await listen(listener) }];
  await client.setPolicy('silent', { failOpen: 'full' });
  await startSync(configFile('missing', 'silent'));
  await client.register({
    instance: { service: 'silent', id: 'a', endpoints, tags: ['primary'] },
    lifetime: { ttlMs: 1_000 },
  });
  await expect.poll(() => entriesAt(url, 'silent?passing')).toMatchObject([{ Service: { Tags: [] } }]);
  listener.close();
  await own.clock.advanceUntil(async () => expect(await calledHere('silent')).toEqual([]));
  await expect.poll(() => calledThere('silent')).toEqual([]);
});

describe('rollcall import and export', () => {
  it.each(['import', 'export'])("%s keeps what Consul's clients read", async (direction) => {
    const [from, to, option] = direction === 'import' ? [url, ownUrl, '--from'] : [ownUrl, url, '--to'];
    const name = `Order-${direction}`;
    const Service = { Service: name, ...consulOnlyFields };
    const Check = { CheckID: name, Name: 'load', ServiceID: name, Status: 'warning' };
    await consul('register', { Node: name, Address: '10.0.0.3', NodeMeta: { rack: 'a' }, Service, Check }, from);
    const args = [direction, option, `consul=${url}`, '--name', 'details', '--service', name];
    await rollcall(...args);
    const query = direction === 'import' ? '?node-meta=rack:a' : '';
    expect(await entriesAt(to, `${name}${query}`)).toMatchObject([{ Service, Checks: [{ Status: 'warning' }] }]);
    expect(await entriesAt(to, `${name}?passing`)).toEqual([]);
    // The copy does not belong to a local node of the same name.
    await consul('deregister', { Node: name }, to);
    expect((await rollcall(...args)).stdout).toContain('1 unchanged');
  });

  it.each([
    [['wbe'], 3, 'no instance of wbe was found'],
    [['wbe', '--service', 'x*'], 3, 'no instance of wbe to copy'],
    [['wbe', '--prune'], 0, 'no instance of wbe was found'],
    [['wbe*'], 0, 'no instance of a selected service'],
  ])('exit for the missing --service %j with %d', async (args, exitCode, text) => {
    expect(await rollcall('import', '--from', `consul=${url}`, '--service', ...args)).toMatchObject({
      exitCode,
      stderr: expect.stringContaining(text),
    });
  });

  it('fail if an instance is left out, unless that is intended', async () => {
    const proxy = { Service: 'part-proxy', Kind: 'connect-proxy', Port: 1 };
    await consul('register', { Node: 'n1', Address: '10.0.0.1', Service: proxy });
    const args = ['import', `--from=consul=${url}`, '--name', 'part', '--service', 'part*'];
    for (const id of ['a', 'b']) await addThere('part', id, 1);
    expect(await rollcall(...args, '--dry-run')).toMatchObject({
      exitCode: 0,
      stderr: expect.stringContaining('warning: left out 1 instance that cannot have a copy'),
    });
    await addHere('part', 'b@part', 2);
    expect(await rollcall(...args)).toMatchObject({
      exitCode: 1,
      stdout: expect.stringMatching(/^\+ part\/a@part\n.*! part\/b: another instance has its id/s),
      stderr: expect.stringContaining('1 instance could not be copied'),
    });
    await addHere('consul', 'a', 1);
    for (const flags of [['--dry-run'], []]) {
      expect(await rollcall('export', `--to=consul=${url}`, '--service=consul', ...flags)).toMatchObject({
        exitCode: 1,
      });
    }
  });

  it('support a dry run, copy once, and remove only with --prune', async () => {
    await addThere('Cart_API', 'a', 1);
    await addThere('Cart_API', 'b', 2);
    const args = ['import', `--from=consul=${url}`, '--service', 'cart*'];
    const { stderr, stdout } = await rollcall(...args, '--dry-run');
    expect(stdout + stderr).toContain(
      '+ cart_api/a@consul\n+ cart_api/b@consul\nwould copy 2 instances from consul; 0 unchanged',
    );
    expect(await calledHere('cart_api')).toEqual([]);
    await rollcall(...args);
    expect((await client.discover({ service: 'cart_api' })).instances).toMatchObject([{ leaseId: 0, tags: ['t'] }, {}]);
    await consul('deregister', { Node: 'n1', ServiceID: 'b' });
    expect((await rollcall(...args)).stdout).toContain('1 unchanged, 0 left out; --prune removes 1 earlier copy');
    await rollcall('import', '--from', `consul=${url}`, '--service', 'other', '--prune');
    expect(await calledHere('cart_api')).toEqual(['a@consul', 'b@consul']);
    await rollcall(...args, '--prune');
    expect(await calledHere('cart_api')).toEqual(['a@consul']);
  });

  it('touch the copies of another cluster only with --take-over', async () => {
    await addHere('pay', 'a', 1);
    const args = ['export', '--to', `consul=${url}`, '--name', 'prod', '--service', 'pay', '--prune'];
    await rollcall(...args);
    const staging = await startCluster();
    expect(await staging.cli(args)).toMatchObject({ exitCode: 1, stderr: expect.stringContaining('--take-over') });
    expect(await calledThere('pay')).toEqual(['pay:a@rollcall']);
    await staging.cli([...args, '--take-over']);
    expect(await calledThere('pay')).toEqual([]);
  });

  it('export no instance of a backup that newer ones have replaced', async () => {
    const register = (port: number): string =>
      `register old --id i${port} --version v${port} --ttl 1h --endpoint main=http://10.0.0.2:${port}`;
    await own.must(register(1));
    await own.must(`snapshot save ${scratch.file('backup')}`);
    const restored = await planCluster();
    await restored.must(`snapshot restore ${scratch.file('backup')} --config ${restored.configurationFileOf('a')}`);
    restored.startAll();
    await restored.ready();
    await restored.must(register(2));
    expect(await restored.must('history old')).toContain('i2');
    expect(await restored.must('route old')).toMatch(/v1 +- +0%.*\nv2 +- +100%/);
    // The command would get no lock until a minute after the restore.
    const source = restored.client();
    const { clusterId: cluster } = await source.status();
    const remote = { clock: new ManualClock(), cluster, config: registry({ export: ['old'] }) } as unknown as Remote;
    const first = await new RollcallSource(source, remote).follow(new AbortController().signal).next();
    expect(!first.done && first.value.services.get('old')).toMatchObject([
      { id: 'i2', status: 'up' },
      { id: 'i1', status: 'down' },
    ]);
  });

  it('reject the local cluster as the other registry, and name an invalid option', async () => {
    const errorOf = async (...args: readonly string[]): Promise<string> => (await rollcall(...args)).stderr;
    expect(await errorOf('import', '--from', `consul=${ownUrl}`)).toContain('is this cluster of Rollcall itself');
    expect(await errorOf('import')).toContain('--from is missing');
    expect(await errorOf('export', '--to', `eureka=${url}`)).toMatch(/--to names eureka, which drops copies/);
    expect(await errorOf('export', '--to', `consul=${url}`, '--service', '*a')).toContain('--service is "*a"');
    expect(await errorOf('import', '--from', `consul=${url}`, '--name', 'A')).toContain(
      '--name is not a registry name',
    );
  });

  it('print callable instances as a ServiceEntry, and nothing for an empty service', async () => {
    await addHere('mesh_api', 'a', 1, { version: 'on', region: 'eu', zone: 'a', weight: 90 });
    await addHere('mesh_api', 'b', 2, { status: 'draining' });
    const { stdout } = await rollcall('export', 'istio', 'mesh_api');
    expect(parse(stdout, { version: '1.1' })).toMatchObject({
      kind: 'ServiceEntry',
      metadata: { name: 'mesh-api' },
      spec: {
        hosts: ['mesh-api.rollcall'],
        resolution: 'STATIC',
        ports: [{ number: 80, name: 'http', protocol: 'HTTP' }],
        endpoints: [
          { address: '10.0.0.2', ports: { http: 1 }, weight: 90, locality: 'eu/a', labels: { version: 'on' } },
        ],
      },
    });
    expect(await rollcall('export', 'istio', 'none')).toMatchObject({ exitCode: 3, stdout: '' });
  });
});
