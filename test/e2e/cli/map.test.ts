// The service map on three real members, with clients spread across them.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { jsonDocuments } from '../../../src/cli/output/json-documents.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { methods } from '../../../src/client/connection/methods.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { XdsClient } from '../../kit/doubles/xds-client.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { soon } from '../../kit/support/remote/places.ts';

const { v1 } = rollcall;
const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 1 }];
let directory: string;
let cluster: Cluster;
let admin: RollcallClient;

function addressOf(member: number): string {
  return `127.0.0.1:${cluster.members[member % 3]?.client}`;
}

function clientAt(member: number, options: ClientOptions = {}): RollcallClient {
  const client = new RollcallClient({ servers: addressOf(member), ...options });
  onTestFinished(() => client.close());
  return client;
}

async function arrowsOf(client: RollcallClient, service?: string): Promise<string[]> {
  const { arrows } = await client.map({ service });
  return arrows.map(({ caller, identity, target }) => `${caller || identity} ${target}`.replaceAll('default/', ''));
}

function run(args: readonly string[], token?: string): Promise<{ readonly stdout: string; readonly stderr: string }> {
  const options = { env: { ...process.env, ROLLCALL_SERVER: addressOf(0), ROLLCALL_TOKEN: token }, timeout: 60_000 };
  return new Promise((resolve) => {
    execFile(process.execPath, [launcher, ...args], options, (_error, stdout, stderr) => resolve({ stdout, stderr }));
  });
}

/** Ten calls to the instance `id`: eight of 1 ms, one of 2 ms, and an error. */
async function reportInstance(member: number, service: string, id: string): Promise<void> {
  const tally = { calls: 10, errors: 1, latency: { first: 13, counts: [8, 0, 0, 0, 1] } };
  const report = { intervalMs: 5_000, digests: [{ service, version: 'v1', ...tally }], instances: [{ id, ...tally }] };
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(report) };
  const response = await fetch(`http://127.0.0.1:${cluster.members[member]?.web}/api/v1/traffic/report-calls`, init);
  expect(response.status).toBe(200);
}

async function versionMetrics(token?: string): Promise<string> {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  return (await fetch(`http://127.0.0.1:${cluster.members[0]?.web}/metrics/versions`, { headers })).text();
}

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'rollcall-map-'));
  const configuration = 'auth: {administrators: [anonymous]}\n';
  cluster = new Cluster({ directory, members: await planMembers(3, true), configuration });
  cluster.startAll();
  await cluster.whole(30_000);
  admin = new RollcallClient({ servers: addressOf(0) });
});
afterAll(async () => {
  admin?.close();
  await cluster?.stop();
  rmSync(directory, { recursive: true, force: true });
});

it('shows ten services that call each other, in the terminal, in metrics and before a drain', async () => {
  const programs = Array.from({ length: 10 }, async (_, i) => {
    const client = clientAt(i);
    const instance = { service: `s${i}`, id: 'a', endpoints };
    if (i % 2 === 0) await client.openSession().register(instance);
    else await client.register({ instance, lifetime: { persistent: true } });
    return client;
  });
  const resolvers = (await Promise.all(programs)).map((client, i) => client.resolver(`s${(i + 1) % 10}`));
  await Promise.all(resolvers.map((resolver) => resolver.ready()));
  const calls = setInterval(() => resolvers.forEach((each, i) => each.pick().done({ erred: i === 0 })), 50);
  onTestFinished(() => clearInterval(calls));
  const ring = Array.from({ length: 10 }, (_, i) => `s${i} s${(i + 1) % 10}`);
  await vi.waitFor(async () => expect(await arrowsOf(admin)).toEqual(ring), soon);
  // An edge can appear before its first report, and a stall leaves a gap in the figures.
  await vi.waitFor(
    async () => {
      const { stdout } = await run(['map', 's1']);
      expect(stdout).toMatch(/^CALLER +SERVICE +PROGRAMS +CALLS +ERRORS +MEAN +SLOWEST\ns0 +s1 +1 +[\d.]+\/s +100% /);
      expect(stdout).toMatch(/^s1 +s2 +1 +[\d.]+\/s +0% +[\d.]+ ms +[\d.]+ ms\n$/m);
      const metrics = await (await fetch(`http://127.0.0.1:${cluster.members[1]?.web}/metrics/map`)).text();
      expect(metrics).toMatch(
        /^rollcall_map_errors_per_second\{caller="default\/s0",namespace="default",service="s1"\} [1-9]/m,
      );
      expect((await run(['drain', 's1', '--id', 'later'])).stderr).toMatch(/^s1 is called by s0 \([\d.]+\/s\)$/m);
    },
    { ...soon, timeout: 60_000 },
  );
});

it('adds up the versions that callers report to different members, and moves their calls off a drained host', async () => {
  for (const [i, version] of ['v1', 'v2'].entries()) {
    const own = {
      endpoints: endpoints.map((each) => ({ ...each, port: i + 1 })),
      metadata: { 'rollcall-host': `n${i}` },
    };
    await admin.register({
      instance: { service: 'pay', id: version, version, ...own },
      lifetime: { persistent: true },
    });
  }
  for (const { web } of cluster.members) {
    const digests = [
      { service: 'pay', version: 'v1', calls: 90 },
      { service: 'pay', version: 'v2', calls: 10, errors: 8, totalUs: 70_000 },
    ];
    const init = { method: 'POST', headers: { 'content-type': 'application/json' } };
    await fetch(`http://127.0.0.1:${web}/api/v1/traffic/report-calls`, {
      ...init,
      body: JSON.stringify({ intervalMs: 5_000, digests }),
    });
  }
  // The sums lack the calls of a member that is stalled.
  await vi.waitFor(async () => {
    expect((await run(['route', 'pay'])).stdout).toMatch(/^v1 +270 +90% +0% +0 ms\nv2 +30 +10% +80% +7 ms$/m);
    const metrics = await (await fetch(`http://127.0.0.1:${cluster.members[2]?.web}/metrics/versions`)).text();
    expect(metrics).toContain('rollcall_version_mean_seconds{namespace="default",service="pay",version="v2"} 0.007');
  }, soon);

  const resolver = clientAt(1).resolver('pay');
  await resolver.ready();
  expect((await run(['drain', '--host', 'n1', '--wait', '30s'])).stderr).toContain('acknowledged it (1 watcher)');
  expect(new Set(Array.from({ length: 50 }, () => resolver.pick().id))).toEqual(new Set(['v1']));
  expect((await run(['explain', 'pay'])).stdout).toContain('the whole host n1 is drained;');
  expect((await run(['drain', '--host', 'n0'])).stderr).toContain('no other host has a callable instance of pay');
  expect((await run(['hosts'])).stdout).toMatch(/^n1 +(?:- +)?1 +0 of 1 +0 +1 +drained by anonymous /m);
  expect((await run(['drain', '--host', 'n1', '--undo'])).stdout).toBe('ended the drain of 1 service on host n1\n');
  await vi.waitFor(() => expect(resolver.pick().id).toBe('v2'), soon);
});

it('gives the figures of each instance through every member, in `explain` and in metrics', async () => {
  await admin.register({ instance: { service: 'cart', id: 'c0', endpoints }, lifetime: { persistent: true } });
  const clients = [0, 1, 2].map((member) => clientAt(member));
  // Figures expire, so each attempt reports again.
  await vi.waitFor(
    async () => {
      for (const member of clients.keys()) await reportInstance(member, 'cart', `c${member}`);
      const instances = ['c0', 'c1', 'c2'].map((id) => ({ id, medianUs: 1_037, p99Us: 2_075 }));
      for (const client of clients) {
        expect((await client.callStats({ service: 'cart' })).recent).toMatchObject({ instances, silentMembers: [] });
      }
      expect((await run(['explain', 'cart'])).stdout).toMatch(
        /^VERSION +INSTANCE +CALLS +ERRORS +REJECTED +MEDIAN +P99\nv1 +\(all\) +\d+0 +10% +0% +1 ms +2.1 ms\nv1 +c0 +\d+0 +10% /m,
      );
      const { stdout } = await run(['explain', 'cart', '--id', 'c0', '--output', 'json']);
      expect(jsonDocuments['rollcall.explain.v1'].parse(JSON.parse(stdout))).toMatchObject({
        recent: { instances: instances.slice(0, 1) },
      });
      expect(await versionMetrics()).toContain(
        'rollcall_version_p99_seconds{namespace="default",service="cart",version="v1"} 0.002075',
      );
    },
    { ...soon, timeout: 60_000 },
  );
});

it('identifies a raw gRPC client by its registration, and a proxy by its cluster', async () => {
  const channel = new Client(addressOf(1), credentials.createInsecure());
  const same = (bytes: Uint8Array): Buffer => Buffer.from(bytes);
  const [watch, renewals] = [methods.watch, methods.keepAlive].map((path) =>
    channel.makeBidiStreamRequest(path, same, same).on('error', () => undefined),
  );
  const proxy = new XdsClient(addressOf(2));
  onTestFinished(() => (watch?.cancel(), renewals?.cancel(), channel.close(), proxy.close()));
  watch?.write(v1.WatchRequest.encode({ create: { watchId: 1, service: 'ledger' } }).finish());
  await vi.waitFor(async () => expect(await arrowsOf(admin, 'ledger')).toEqual(['anonymous ledger']), soon);
  const { leaseId } = await admin.register({ instance: { service: 'batch', endpoints }, lifetime: { ttlMs: 60_000 } });
  renewals?.write(v1.KeepAliveRequest.encode({ leaseIds: [leaseId] }).finish());
  proxy.send('ClusterLoadAssignment', { node: { cluster: 'shop/edge' }, resourceNames: ['ledger'] });
  await vi.waitFor(
    async () => expect(await arrowsOf(admin, 'ledger')).toEqual(['batch ledger', 'shop/edge ledger']),
    soon,
  );
});

it('shows an edge only to readers of both services, and ignores a spoofed caller name', async () => {
  const tokenWith = async (name: string, read: readonly string[], registers: readonly string[] = []) => {
    const rules = [
      ...read.map((service) => ({ verbs: ['read' as const], service: `default/${service}` })),
      ...registers.map((service) => ({ verbs: ['register' as const], service: `default/${service}` })),
    ];
    await admin.access.putRole({ name, rules, identities: [`token:${name}`] });
    return (await admin.access.createToken({ name })).token;
  };
  const [shop, liar, both, onlyBank, onlyShop] = await Promise.all([
    tokenWith('shop', ['bank'], ['shop']),
    tokenWith('liar', ['bank']),
    tokenWith('both', ['shop', 'bank']),
    tokenWith('only-bank', ['bank']),
    tokenWith('only-shop', ['shop']),
  ]);
  await admin.access.enforce('on');
  for (const token of [shop, liar]) clientAt(0, { token, serviceName: 'shop' }).resolver('bank');
  const seenWith = (token: string | undefined) => arrowsOf(clientAt(0, { token }));
  await vi.waitFor(async () => expect(await seenWith(both)).toEqual(['shop bank', 'token:liar bank']), soon);
  expect(await seenWith(onlyBank)).toEqual(['token:liar bank']);
  expect(await seenWith(onlyShop)).toEqual([]);
  // Both the error and `rollcall trace` name the missing permission.
  const missing = 'token:only-shop has no right to read default/bank';
  await expect(clientAt(0, { token: onlyShop }).fetch('bank', '/')).rejects.toThrow(missing);
  const traced = await run(['trace', 'bank'], onlyShop);
  expect(traced.stderr).toContain(missing);
  await reportInstance(0, 'bank', 'b0');
  expect(await versionMetrics(onlyBank)).toContain('_median_seconds{namespace="default",service="bank"');
  expect(await versionMetrics(onlyShop)).not.toContain('bank');
  await expect(clientAt(0, { token: onlyShop }).callStats({ service: 'bank' })).rejects.toThrow(missing);
});
