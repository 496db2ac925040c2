import { describe, expect, it, onTestFinished } from 'vitest';
import {
  eurekaSource,
  HostAddresses,
  hostLookupTimes,
  type Lookup,
} from '../../../src/sync/registries/eureka/eureka-source.ts';
import { EurekaTarget } from '../../../src/sync/registries/eureka/eureka-target.ts';
import { readText } from '../../kit/project/project.ts';
import { copyIn, originalWith } from '../../kit/support/sync/copies.ts';
import { follow, linesOf, remoteOf, secretFile, serve } from '../../kit/support/sync/helpers.ts';
import { MockEureka } from '../../kit/support/sync/mock-eureka.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

const { signal } = new AbortController();
const recorded = JSON.parse(readText('test/integration/sync/recorded/eureka.json')) as { empty: object; apps: object };
const addresses: Readonly<Record<string, string>> = { same: '10.0.0.1', other: '10.0.0.9' };
const lookup: Lookup = (host) => {
  const address = addresses[host];
  return address === undefined ? Promise.reject(new Error('ENOTFOUND')) : Promise.resolve([{ address }]);
};

async function imported(instances: readonly object[], fields: object = {}) {
  const common = { hostName: 'same', ipAddr: '10.0.0.1', status: 'UP', port: { $: 80, '@enabled': 'true' } };
  const instance = instances.map((each, i) => ({ instanceId: `${i}`, ...common, ...each }));
  const url = await serve(() => ({ applications: { application: { name: 'APP', instance } } }));
  const remote = { ...remoteOf({ kind: 'eureka', url, ...fields }), clock: new ManualClock() };
  return Object.fromEntries((await follow(eurekaSource(remote, lookup))()).services);
}

describe('the source', () => {
  it('polls recorded responses with the password', async () => {
    const responses = [recorded.apps, recorded.empty];
    const url = await serve(({ headers }) =>
      headers.authorization === `Basic ${btoa('me:pw')}` ? responses.shift() : {},
    );
    const fields = { kind: 'eureka', url, user: 'me', passwordFile: secretFile('pw'), pollEvery: '1s' };
    const next = follow(eurekaSource(remoteOf(fields), lookup));
    expect(linesOf(await next())).toEqual([
      'list',
      'WEB/web-1 http://10.1.0.1:80 up',
      'WEB/web-2 http://10.1.0.2:80 draining',
    ]);
    expect(linesOf(await next())).toEqual(['list']);
  });

  it.each([
    ['auto', 'other', 'other'],
    ['auto', '[::1]', '::1'],
    ['auto', 'same', '10.0.0.1'],
    ['auto', 'container', '10.0.0.1'],
    ['hostname', 'container', 'container'],
    ['ip', 'other', '10.0.0.1'],
  ])('with address: %s, imports the host %s as %s', async (address, hostName, expected) => {
    expect(await imported([{ hostName }], { address })).toMatchObject({
      APP: [{ endpoints: [{ address: expected }] }],
    });
  });

  it('keeps polling, and keeps its addresses, while DNS fails', async () => {
    const clock = new ManualClock();
    let resolve = lookup;
    const hosts = new HostAddresses(clock, (host) => resolve(host));
    await hosts.update(new Set(['other']), signal);
    clock.advance(hostLookupTimes.refreshMs);
    resolve = () => lookup('unknown');
    await hosts.update(new Set(['other', 'new']), signal);
    resolve = () => new Promise(() => undefined);
    const updated = hosts.update(new Set(['other', 'slow']), signal);
    clock.advance(hostLookupTimes.waitMs);
    await updated;
    expect(hosts.differs('other', '10.0.0.1')).toBe(true);
  });

  it('imports virtual names, which take precedence over the application', async () => {
    expect(Object.keys(await imported([{ vipAddress: 'billing, pay' }]))).toEqual(['APP', 'BILLING', 'PAY']);
    expect(await imported([{ vipAddress: 'app' }, { vipAddress: 'canary' }])).toMatchObject({
      APP: [{ id: '0' }],
      CANARY: [{ id: '1' }],
    });
    expect(await imported([{ vipAddress: 'billing' }], { except: ['app'] })).toEqual({});
  });

  it("keeps the application's name beside a copy, and under a `rename` to the virtual name", async () => {
    const copy = { vipAddress: 'app', metadata: { 'rollcall-sync': 'there' } };
    expect((await imported([{ vipAddress: 'billing' }, copy]))['APP']).toHaveLength(2);
    expect(Object.keys(await imported([{ vipAddress: 'billing' }], { rename: { app: 'billing' } }))).toEqual(['APP']);
  });

  it("scales Spring's weights, and leaves out only an invalid record", async () => {
    expect(await imported([{ metadata: { weight: '5' } }, { ipAddr: null }])).toMatchObject({
      APP: [{ weight: 500 }, { id: '1', reason: 'its record is invalid at "ipAddr"' }],
    });
  });
});

function targetAt(...urls: readonly string[]) {
  const clock = new ManualClock();
  const target = new EurekaTarget({ ...remoteOf({ kind: 'eureka', url: urls.join() }), clock });
  onTestFinished(() => target.close());
  return { clock, target };
}

async function openTarget() {
  const eureka = Object.assign(new MockEureka(), { rejected: 'BAD' });
  return { instances: eureka.instances, methods: eureka.methods, ...targetAt(await eureka.listen()) };
}

/** Both peers have the copy. */
async function openPeers() {
  const [first, second] = [new MockEureka(), new MockEureka()];
  const urls = [await first.listen(), await second.listen()];
  const { clock, target } = targetAt(...urls);
  const copy = copyIn(target, 'web');
  await target.write([copy], signal);
  expect([first.instances.size, second.instances.size]).toEqual([1, 1]);
  return { clock, copy, first, second, target, urls };
}

describe('the target', () => {
  it('goes on after a rejected copy, and finds copies that the cached list lacks', async () => {
    const { instances, target } = await openTarget();
    const copy = copyIn(target, 'web', {
      weight: 300,
      metadata: { 'a b': 'c', bell: '\u0007', 'rollcall-cluster': 'x' },
    });
    expect(await target.write([copyIn(target, 'bad'), copy], signal)).toMatchObject([
      { reason: 'Eureka rejects it with 400: Missing hostname' },
    ]);
    const metadata = { 'rollcall-cluster': 'ours', 'rollcall-sync': 'there', weight: '3' };
    expect([...instances.values()]).toEqual([expect.objectContaining({ vipAddress: 'web', metadata })]);
    expect(await target.read(signal)).toEqual([copy]);
    expect(target.copyOf('web', originalWith({ status: 'down' }))).toEqual({ id: copy.id, reason: '' });
    expect([await target.remove([copy, copy], signal), instances.size]).toEqual([[], 0]);
  });

  it('sends heartbeats every 30 s, and detects a restart in between', async () => {
    const { clock, instances, methods, target } = await openTarget();
    const copies = [copyIn(target, 'a'), copyIn(target, 'b')];
    await target.write(copies, signal);
    for (const ms of [0, 29_000, 1_000]) {
      clock.advance(ms);
      expect(await target.renewal.renew(copies, signal)).toEqual([]);
    }
    expect(methods.join(' ')).toBe('POST POST PUT PUT GET PUT PUT');
    instances.clear();
    expect(await target.renewal.renew(copies, signal)).toEqual(copies);
  });
});

describe('the target with two peers', () => {
  it('finds a copy that only one has, does not renew it, and removes it', async () => {
    const { copy, first, second, urls } = await openPeers();
    first.instances.clear();
    second.refreshCache();
    const { target } = targetAt(...urls);
    const found = await target.read(signal);
    expect(found).toEqual([{ ...copy, content: '' }]);
    expect(await target.renewal.renew(found, signal)).toEqual([]);
    expect([await target.remove(found, signal), second.instances.size]).toEqual([[], 0]);
  });

  it('sends each heartbeat to one peer', async () => {
    const { copy, first, second, target } = await openPeers();
    await target.renewal.renew([copy], signal);
    expect([first.methods, second.methods]).toEqual([['POST', 'PUT'], ['POST']]);
  });

  it('goes on without an unreachable peer, but confirms a removal only after its return', async () => {
    const { clock, copy, first, second, target, urls } = await openPeers();
    first.state = 'unreachable';
    expect(await target.remove([copy], signal)).toEqual([{ copy, reason: expect.stringContaining(`${urls[0]}`) }]);
    expect([second.instances.size, target.warnings.length]).toEqual([0, 1]);
    expect(await target.renewal.renew([copy], signal)).toEqual([]);
    expect(await target.read(signal)).toEqual([{ ...copy, content: '' }]);
    expect(await target.write([copyIn(target, 'cart')], signal)).toEqual([]);
    expect(first.methods).toEqual(['POST', 'DELETE']);

    first.state = 'up';
    clock.advance(5_000);
    await Promise.all([target.untilChanged(), target.renewal.renew([], signal)]);
    expect([await target.remove([copy], signal), first.instances.size, target.warnings]).toEqual([[], 0, []]);
    expect(await target.read(signal)).toMatchObject([{ service: 'cart', content: '' }]);
  });

  it('looks again for a copy that it has removed just after a heartbeat', async () => {
    const { clock, copy, second, target } = await openPeers();
    const stored = [...second.instances];
    await target.renewal.renew([copy], signal);
    await target.remove([copy], signal);
    expect([await target.read(signal), target.mayHideCopies]).toEqual([[], true]);
    for (const entry of stored) second.instances.set(...entry);
    clock.advance(2_000);
    await Promise.all([target.untilChanged(), target.renewal.renew([], signal)]);
    expect([await target.read(signal), target.mayHideCopies]).toEqual([[{ ...copy, content: '' }], false]);
  });

  it('warns of a peer that rejects a copy, and sends the heartbeats to the other', async () => {
    const { first, target, urls } = await openPeers();
    first.rejected = 'CART';
    const copies = [copyIn(target, 'cart')];
    expect([await target.write(copies, signal), await target.renewal.renew(copies, signal)]).toEqual([[], []]);
    expect(target.warnings).toEqual([expect.stringContaining(`${urls[0]} gets no copies`)]);
  });

  it('after a restart, holds drains until it has read every peer', async () => {
    const { first, urls } = await openPeers();
    const { clock, target } = targetAt(...urls);
    first.state = 'unreachable';
    await target.read(signal);
    expect(target.mayHideCopies).toBe(true);
    first.state = 'up';
    clock.advance(5_000);
    await Promise.all([target.untilChanged(), target.renewal.renew([], signal)]);
    await target.read(signal);
    expect(target.mayHideCopies).toBe(false);
  });

  it('does not wait for a stopped peer, which has lost its copies', async () => {
    const { target } = targetAt(`http://${await deadAddress()}`, await new MockEureka().listen());
    const copies = [copyIn(target, 'web')];
    expect([await target.write(copies, signal), await target.read(signal)]).toEqual([[], copies]);
    expect(await target.remove(copies, signal)).toEqual([]);
  });

  it('fails while all peers fail', async () => {
    const { copy, first, second, target } = await openPeers();
    first.state = second.state = 'unreachable';
    await expect(target.read(signal)).rejects.toThrow('does not answer');
    second.state = 'up';
    expect(await target.read(signal)).toEqual([copy]);
  });

  it('registers on peers that still hide their lists', async () => {
    const { copy, first, second, target } = await openPeers();
    second.state = 'starting';
    second.instances.clear();
    expect(await target.read(signal)).toEqual([{ ...copy, content: '' }]);
    first.state = 'starting';
    await expect(target.read(signal)).rejects.toThrow('403');
    expect([await target.write([copy], signal), second.instances.size]).toEqual([[], 1]);
  });
});
