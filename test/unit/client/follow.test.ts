// Resolvers and views against real members, on virtual time.
import { beforeEach, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import type { RollcallClient } from '../../../src/client/client.ts';
import type { Connect } from '../../../src/client/connection/channel.ts';
import { clientLimits } from '../../../src/client/limits.ts';
import type { ResolverOptions } from '../../../src/client/resolve/resolver-types.ts';
import type { ServiceResolver } from '../../../src/client/resolve/service-resolver.ts';
import type { InstanceInput } from '../../../src/client/types.ts';
import { VirtualCluster } from '../../kit/support/client/virtual-cluster.ts';
import { VirtualNetwork } from '../../kit/support/client/virtual-network.ts';

let net: VirtualNetwork;
let cluster: VirtualCluster;
let admin: RollcallClient;
/** The methods of the streams that callers have opened. */
let streams: string[];
/** Addresses of members that lack `Follow`. */
let oldMembers: Set<string>;

beforeEach(() => {
  net = new VirtualNetwork();
  streams = [];
  oldMembers = new Set();
});

async function start(members: string, seed = 1): Promise<void> {
  cluster = await VirtualCluster.start(net, members.split(''), seed);
  admin = net.client(cluster.addresses);
}

/** Registers an instance for each letter. */
async function add(ids: string, more: Partial<InstanceInput> = {}): Promise<void> {
  const instances = ids.split('').map((id) => {
    return { service: 'web', id, endpoints: [{ name: 'main', protocol: 'http', address: id, port: 80 }], ...more };
  });
  await admin.batchRegister({ instances, lifetime: { persistent: true } });
}

function caller(): RollcallClient {
  const runtime = net.runtime();
  const connect: Connect = (address) => {
    const channel = must(runtime.connect, 'connect')(address);
    return {
      call: (...call) => channel.call(...call),
      close: () => channel.close(),
      stream: (path) => {
        streams.push(path.replace(/.*\//, ''));
        return channel.stream(oldMembers.has(address) ? path.replace('Follow', 'Unknown') : path);
      },
    };
  };
  return net.client(cluster.addresses, { connect, startTimeoutMs: 10_000 });
}

async function resolver(options: ResolverOptions = {}): Promise<ServiceResolver> {
  const web = caller().resolver('web', { slowStartMs: 0, ...options });
  await web.ready();
  return web;
}

/** The percentage of calls that arrives at each address. */
function calls(web: ServiceResolver): Record<string, number> {
  const counts: Record<string, number> = {};
  for (let i = 0; i < 2_000; i++) {
    const { address, done } = web.pick();
    counts[address] = (counts[address] ?? 0) + 1;
    done();
  }
  return Object.fromEntries(Object.entries(counts).map(([address, count]) => [address, Math.round(count / 20)]));
}

/** Resolves once every caller has acknowledged the drain. */
async function drain(id: string): Promise<void> {
  const { header } = await admin.drain('web', { selector: { id } });
  while ((await admin.listWatchers('web', { behindRevision: header.revision })).watchers.length > 0);
}

describe.each(['with', 'without'])('a resolver at members %s Follow', (kind) => {
  beforeEach(() => {
    if (kind === 'without') oldMembers = new Set(['a:2', 'b:2', 'c:2']);
  });

  it('divides calls by version, zone and weight, and stops them before it acknowledges a drain', async () => {
    await start('a');
    await add('p', { zone: 'near', weight: 200 });
    await add('q', { zone: 'near' });
    await add('r', { zone: 'far' });
    await add('s', { zone: 'far', version: 'v2' });
    await admin.setPolicy('web', { route: { shares: [{ version: 'v2', percent: 10 }] } });
    const web = await resolver({ zone: 'near' });
    expect(calls(web)).toEqual({ p: 60, q: 30, s: 10 });
    await drain('p');
    expect(calls(web)).toEqual({ q: 63, r: 27, s: 10 });
    expect(streams).toEqual(kind === 'with' ? ['Follow'] : ['Follow', 'Watch']);
  });

  it('starts without a quorum, and follows changes once there is one', async () => {
    await start('abc');
    await add('p');
    await net.elapse(500);
    for (const id of 'ab') cluster.kill(id);
    await net.elapse(20_000);
    const web = await resolver();
    expect(calls(web)).toEqual({ p: 100 });
    expect(web.ageMs).toBeGreaterThan(20_000);
    await cluster.startMember('a');
    await add('q');
    await net.until(() => web.endpoints.length === 2, 'the new instance');
  });

  it('keeps its instances after the cluster restarts empty, until they register again', async () => {
    await start('a');
    await add('pq');
    const web = await resolver();
    cluster.kill('a');
    await start('a', 2);
    await net.until(() => web.degraded, 'the new cluster');
    expect(calls(web)).toEqual({ p: 50, q: 50 });
    await add('p');
    await net.elapse(500);
    expect(calls(web)).toEqual({ p: 50, q: 50 });
    await add('q');
    await net.until(() => !web.degraded, 'both registrations');
    await drain('p');
    expect(calls(web)).toEqual({ q: 100 });
  });
});

describe('a resolver', () => {
  it('moves between members with and without Follow, and notices an upgrade', async () => {
    await start('abc');
    await add('p');
    oldMembers.add('b:2');
    const web = await resolver();
    cluster.kill('a');
    await add('q');
    await net.until(() => web.endpoints.length === 2, 'the change by the watch');
    oldMembers.clear();
    await net.elapse(clientLimits.followProbeMs + 1_000);
    expect(streams).toEqual(['Follow', 'Follow', 'Watch', 'Follow']);
    expect((await admin.listWatchers('web')).watchers).toHaveLength(1);
    await drain('p');
    expect(calls(web)).toEqual({ q: 100 });
  });

  it('stays with a quiet member, and leaves a frozen one', async () => {
    await start('abc');
    const web = await resolver();
    const { header } = await admin.config.put('unrelated', '1');
    await net.elapse(30_000);
    expect([streams, web.revision]).toEqual([['Follow'], header.revision]);
    expect(web.ageMs).toBeLessThan(10_000);
    cluster.freeze('a');
    await add('p');
    await net.until(() => web.endpoints.length === 1, 'the change at another member');
  });

  it('reports an invalid query without disturbing the others', async () => {
    await start('a');
    const client = caller();
    const [bad, good] = [client.resolver('web', { filter: { versionRange: 'new' } }), client.resolver('web')];
    await expect(bad.ready()).rejects.toMatchObject({
      reason: 'INVALID_FIELD',
      field: expect.stringContaining('filter'),
    });
    await good.ready();
    expect(streams).toEqual(['Follow']);
  });

  it('times out waiting for its first response, but still accepts a later one', async () => {
    await start('a');
    await add('p');
    cluster.kill('a');
    const web = caller().resolver('web');
    await expect(web.ready()).rejects.toMatchObject({ reason: 'TIMEOUT' });
    await cluster.startMember('a');
    await net.until(() => web.endpoints.length === 1, 'the answer');
    await web.ready();
  });
});

describe('after a change of the cluster id, a resolver', () => {
  /** The former cluster has p and q; the new one has x and y. */
  async function restored(isOff = false): Promise<ServiceResolver> {
    await start('a');
    await add('pq');
    if (isOff) await admin.setPolicy('web', { failOpen: 'off' });
    const web = await resolver();
    cluster.kill('a');
    await start('a', 2);
    await add('x');
    await add('y', { id: 'q' });
    await net.until(() => web.endpoints.some(({ address }) => address === 'y'), 'the new cluster');
    return web;
  }

  it('calls the former instances for ten minutes', async () => {
    const web = await restored();
    cluster.kill('a');
    await net.elapse(clientLimits.keptTargetsMs - 10_000);
    expect(calls(web)).toEqual({ p: 50, q: 50 });
    await net.elapse(10_000);
    expect([calls(web), web.degraded]).toEqual([{ x: 50, y: 50 }, false]);
  });

  it.each(['with', 'without'])('drops a renamed instance after a drain, at members %s Follow', async (kind) => {
    if (kind === 'without') oldMembers = new Set(['a:2']);
    const web = await restored();
    await add('abcdefghij', { status: 'down' });
    await drain('q');
    expect(calls(web)).toEqual({ p: 50, x: 50 });
  });

  it('keeps nothing under fail-open off', async () => {
    expect(calls(await restored(true))).toEqual({ x: 50, y: 50 });
  });
});

it('opens a view without a quorum, which follows changes once there is one', async () => {
  await start('abc');
  await admin.config.put('web/mode', 'old');
  await net.elapse(500);
  for (const id of 'ab') cluster.kill(id);
  const view = await caller().config.view({ prefix: 'web/', parse: ({ mode }) => mode });
  expect(view.get()).toBe('old');
  await cluster.startMember('a');
  await admin.config.put('web/mode', 'new');
  await net.until(() => view.get() === 'new', 'the change');
});
