// The default policy of a resolver, on virtual time.
import * as grpc from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ClientOptions } from '../../../src/client/client-options.ts';
import { observedPicker } from '../../../src/client/grpc-js/observed-picker.ts';
import type { ResolverOptions } from '../../../src/client/resolve/resolver-types.ts';
import type { ServiceResolver } from '../../../src/client/resolve/service-resolver.ts';
import type { InstanceInput } from '../../../src/client/types.ts';
import type { Outcome } from '../../../src/domain/balance/balancer.ts';
import { VirtualCluster } from '../../kit/support/client/virtual-cluster.ts';
import { VirtualNetwork } from '../../kit/support/client/virtual-network.ts';

let net: VirtualNetwork;
let cluster: VirtualCluster;

beforeEach(async () => {
  net = new VirtualNetwork();
  cluster = await VirtualCluster.start(net);
});

afterEach(() => vi.unstubAllEnvs());

/** Registers an instance for each letter. */
async function add(ids: string, more: Partial<InstanceInput> = {}): Promise<void> {
  const instances = ids.split('').map((id) => {
    return { service: 'web', id, endpoints: [{ name: 'main', protocol: 'http', address: id, port: 80 }], ...more };
  });
  await net.client(cluster.addresses).batchRegister({ instances, lifetime: { persistent: true } });
}

async function resolver(options: ResolverOptions = {}, own: ClientOptions = {}): Promise<ServiceResolver> {
  const web = net.client(cluster.addresses, own).resolver('web', { slowStartMs: 0, ...options });
  await web.ready();
  return web;
}

interface Load {
  /** Calls to it take 200 ms, and the others 10 ms. */
  readonly slow?: string;
  readonly key?: string;
  readonly outcomes?: Readonly<Record<string, Outcome>>;
}

/** Makes 200 calls, one after the other, and counts them by instance. */
async function calls(web: ServiceResolver, { key, outcomes, slow = '' }: Load = {}): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (let i = 0; i < 200; i++) {
    const { done, id } = web.pick({ key });
    counts[id] = (counts[id] ?? 0) + 1;
    await net.elapse(slow.includes(id) ? 200 : 10);
    done(outcomes?.[id]);
  }
  return counts;
}

it('gives a slow instance a tenth of its share, and all of it after it recovers', async () => {
  await add('pq');
  const web = await resolver();
  await calls(web, { slow: 'p' });
  expect(await calls(web, { slow: 'p' })).toEqual({ p: 10, q: 190 });
  await calls(web);
  expect(await calls(web)).toEqual({ p: 100, q: 100 });
});

it.each<[string, ResolverOptions, ClientOptions, Load, string?]>([
  ['a policy', { policy: 'weighted-round-robin' }, {}, {}],
  ['the option', {}, { passOverSlow: false }, {}, 'true'],
  ['the variable', {}, {}, {}, 'false'],
  ['a peer that rejects its calls', {}, {}, { outcomes: { q: { rejected: true } } }],
])('keeps the share of a slow instance with %s', async (_what, options, own, load, variable) => {
  vi.stubEnv('ROLLCALL_PASS_OVER_SLOW', variable);
  await add('pq');
  expect(await calls(await resolver(options, own), { slow: 'p', ...load })).toEqual({ p: 100, q: 100 });
});

it('keeps a key at its slow instance', async () => {
  await add('pq');
  expect(await calls(await resolver(), { slow: 'p', key: 'user' })).toEqual({ p: 200 });
});

it('rejects a variable that is neither true nor false', () => {
  vi.stubEnv('ROLLCALL_PASS_OVER_SLOW', 'no');
  expect(() => net.client(cluster.addresses)).toThrow('ROLLCALL_PASS_OVER_SLOW: must be true or false');
});

it('forgets the cost of an instance that restarts, or has had no call for 30 s', async () => {
  await add('pq');
  const web = await resolver();
  await calls(web, { slow: 'p' });
  await add('p');
  await net.elapse(1_000);
  expect(await calls(web)).toEqual({ p: 100, q: 100 });
  await calls(web, { slow: 'p' });
  await net.elapse(30_000);
  expect(await calls(web)).toEqual({ p: 100, q: 100 });
});

it('gives an instance with open long polls its share from its next response on', async () => {
  await add('pq');
  const web = await resolver();
  await calls(web);
  const polls = Array.from({ length: 6 }, () => web.pick({ except: new Set(['q']) }));
  await net.elapse(1_000);
  // Until then it may hang, so it loses up to nine turns.
  expect((await calls(web))['p']).toBeGreaterThanOrEqual(91);
  expect(await calls(web)).toEqual({ p: 100, q: 100 });
  for (const { done } of polls) done();
  expect(await calls(web)).toEqual({ p: 100, q: 100 });
});

it('keeps the shares of a slow canary and of a slow zone', async () => {
  await add('pq', { zone: 'near' });
  await add('r', { zone: 'far' });
  await add('s', { zone: 'far', version: 'v2' });
  const admin = net.client(cluster.addresses);
  await admin.setPolicy('web', { route: { shares: [{ version: 'v2', percent: 10 }] } });
  await admin.drain('web', { selector: { id: 'q' } });
  const web = await resolver({ zone: 'near' });
  const usual = await calls(web);
  const slow = await calls(web, { slow: 'ps' });
  for (const id of 'prs') expect(Math.abs(Number(slow[id]) - Number(usual[id]))).toBeLessThan(5);
});

it.each([
  ['OK', true],
  ['NOT_FOUND', false],
  ['UNAUTHENTICATED', false],
  ['CANCELLED', false],
] as const)('takes a fast gRPC call with the status %s as proof of speed: %s', async (name, isProof) => {
  await add('pq');
  const web = await resolver();
  const endpointAt = (address: string) => web.endpoints.find(({ id }) => id === address);
  const call = async (id: string, durationMs: number, code: grpc.status): Promise<void> => {
    const result = { pickResultType: grpc.experimental.PickResultType.COMPLETE, subchannel: { getAddress: () => id } };
    const inner = { pick: () => result as unknown as grpc.experimental.PickResult };
    const picker = observedPicker(grpc, inner, { resolver: web, clock: net.clock, endpointAt });
    const { onCallEnded, onCallStarted } = picker.pick({ metadata: new grpc.Metadata(), extraPickInfo: {} });
    onCallStarted?.();
    await net.elapse(durationMs);
    onCallEnded?.(code, '', new grpc.Metadata());
  };
  for (let i = 0; i < 20; i++) {
    await call('p', 200, grpc.status.OK);
    await call('q', 10, grpc.status[name]);
  }
  expect(Array.from({ length: 20 }, () => web.passesOver('p')).includes(true)).toBe(isProof);
});
