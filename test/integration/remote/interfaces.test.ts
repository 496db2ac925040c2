// Every interface must encode the same routing answer. Each random state is one service of the same two clusters.
import { Resolver } from 'node:dns/promises';
import { Client, credentials } from '@grpc/grpc-js';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { methods } from '../../../src/gen/method-paths.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { XdsClient } from '../../kit/doubles/xds-client.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { cases } from '../../kit/project/effort.ts';
import { type Place, startPlace } from '../../kit/support/remote/places.ts';

const instances = fc.array(
  fc.record({
    port: fc.integer({ min: 1, max: 7 }),
    tag: fc.constantFrom('primary', 'replica'),
    version: fc.constantFrom('v1', 'v2'),
    zone: fc.constantFrom('a', 'b'),
    weight: fc.constantFrom(0, 30, 100, 100, 300),
    health: fc.constantFrom('up', 'up', 'up', 'failing', 'failing', 'down', 'drained'),
  }),
  { maxLength: 6 },
);
const samples = await fc.sample(
  fc.noBias(
    fc.record({
      local: instances,
      remote: instances,
      percent: fc.constantFrom(undefined, undefined, 0, 1, 10, 60, 100),
      atLeast: fc.constantFrom(undefined, undefined, 1, 4),
      isOff: fc.constantFrom(false, false, true),
    }),
  ),
  { numRuns: cases(150) },
);
const states = samples.map((state, i) => ({ service: `s${i}`, ...state }));
type State = (typeof states)[number];

interface Query {
  readonly service: string;
  readonly tags: string[];
  readonly zone?: string;
  readonly cluster?: string;
}

/** The port and weight of each target that gets calls. Ports above 100 are remote. */
type Weights = (readonly [port: number, weight: number])[];

const [home, far] = await Promise.all([startPlace('home'), startPlace('far')]);
await home.client.setRemote('far', { servers: [far.address] });
const grpc = new Client(home.address, credentials.createInsecure());
cleanUp(() => grpc.close());
const dns = new Resolver({ timeout: 30_000 });
dns.setServers([`127.0.0.1:${home.cluster.member().dns}`]);
const { v1 } = rollcall;

async function register({ client }: Place, service: string, all: State['local'], firstPort: number): Promise<void> {
  for (const [i, { health, port: offset, tag, ...fields }] of all.entries()) {
    const [id, port] = [`i${i}`, firstPort + offset];
    const endpoints = [{ name: 'main', protocol: 'http', address: `127.0.1.${port}`, port }];
    const check = { kind: 'ttl', intervalMs: 600_000 } as const;
    const status = health === 'down' ? 'down' : 'up';
    await client.register({
      instance: { service, id, endpoints, tags: [tag], check, status, ...fields },
      lifetime: { persistent: true },
    });
    if (health === 'drained') await client.drain(service, { selector: { id } });
    if (health === 'failing') await client.reportHealth({ service, id, failing: true });
  }
  const failing = async () =>
    (await client.discover({ service })).instances.filter(({ condition }) => condition?.failure);
  await expect.poll(failing).toHaveLength(all.filter(({ health }) => health === 'failing').length);
}

async function create({ atLeast, isOff, local, percent, remote, service }: State): Promise<void> {
  const { client } = home;
  await register(home, service, local, 0);
  if (percent !== undefined) await client.setPolicy(service, { route: { shares: [{ version: 'v2', percent }] } });
  if (isOff) await client.setPolicy(service, { failOpen: 'off' });
  if (atLeast === undefined) return;
  await register(far, service, remote, 100);
  await client.setPolicy(service, { fallback: { clusters: ['far'], atLeast } });
  await expect.poll(() => client.resolve(service, { cluster: 'far' })).toMatchObject({ registered: remote.length });
}

async function byFollow({ tags, ...query }: Query): Promise<Weights> {
  const stream = grpc.makeBidiStreamRequest(
    methods.follow,
    (bytes: Uint8Array) => Buffer.from(bytes),
    (bytes) => v1.FollowResponse.decode(bytes),
  );
  stream.end(v1.FollowRequest.encode({ followId: 1, open: { query: { ...query, filter: { tags } } } }).finish());
  const responses: rollcall.v1.FollowResponse[] = await stream.toArray();
  return responses.flatMap(({ targets }) =>
    targets
      .filter(({ priority }) => priority === 0)
      .map(({ endpoint, share }) => [endpoint?.port ?? 0, share ?? 0] as const),
  );
}

async function byResolve({ service, tags, zone }: Query): Promise<Weights> {
  const { endpoints } = await home.client.resolve(service, { zone, filter: { tags } });
  return endpoints.filter(({ priority }) => priority === 0).map(({ port, share }) => [port, share]);
}

async function byLibrary({ service, tags, zone }: Query): Promise<Weights> {
  const resolver = home.client.resolver(service, { zone, filter: { tags } });
  await resolver.ready();
  resolver.close();
  const picks = new Map<number, number>();
  for (let i = 0; i < 1_000 && resolver.endpoints.length > 0; i++) {
    const { port } = resolver.pick();
    picks.set(port, (picks.get(port) ?? 0) + 1);
  }
  return [...picks];
}

const nameOf = ({ service, tags }: Query): string => [...tags, service, 'service.consul'].join('.');

async function byXds(query: Query): Promise<Weights> {
  const xds = new XdsClient(home.address);
  xds.send('ClusterLoadAssignment', { resourceNames: [nameOf(query)], node: { userAgentName: 'envoy' } });
  const [assignment] = (await xds.next()).resources();
  xds.close();
  const degraded = 5;
  return (assignment?.endpoints ?? []).flatMap(({ lbEndpoints, loadBalancingWeight: { value }, priority = 0 }) =>
    lbEndpoints
      .filter((each) => priority === 0 && !('healthStatus' in each && each.healthStatus === degraded))
      .map(({ endpoint }) => [endpoint.address.socketAddress.portValue, value / lbEndpoints.length] as const),
  );
}

function noRecords(error: NodeJS.ErrnoException): never[] {
  expect(error.code).toBe('ENOTFOUND');
  return [];
}

async function bySrv(query: Query): Promise<Weights> {
  return (await dns.resolveSrv(nameOf(query)).catch(noRecords)).map(({ port, weight }) => [port, weight]);
}

async function byConsul({ service, tags }: Query): Promise<Weights> {
  const path = `health/service/${service}?passing${tags.map((tag) => `&tag=${tag}`).join('')}`;
  const response = await fetch(`${home.cluster.webOf()}/v1/${path}`);
  const entries = (await response.json()) as { Service: { Port: number; Weights: { Passing: number } } }[];
  return entries.map(({ Service }) => [Service.Port, Service.Weights.Passing]);
}

const portsOf = (weights: Weights): number[] => weights.map(([port]) => port).sort((a, b) => a - b);

function expectShares(found: Weights, expected: Weights, label: string): void {
  const shareOf = (weights: Weights, port: number): number =>
    (new Map(weights).get(port) ?? 0) / weights.reduce((sum, [, weight]) => sum + weight, 0);
  expect(portsOf(expected), `ports of ${label}`).toEqual(expect.arrayContaining(portsOf(found)));
  // Consul's weights have 256 steps, and the library's picks are counted.
  for (const [port] of expected)
    expect(Math.abs(shareOf(found, port) - shareOf(expected, port)), `share of ${port} in ${label}`).toBeLessThan(0.02);
}

/** Checks the local answer against the documented rules, so that the interfaces cannot agree on a wrong one. */
function expectRules(found: Weights, { isOff, local, percent }: State, { tags }: Query): void {
  // Persistent instances at one port are roles, so none hides another.
  const mayFailOpen = !isOff && (percent !== undefined || local.every(({ health }) => health !== 'up'));
  const allowed = local.filter(
    ({ health, tag }) =>
      tags.every((each) => each === tag) && (health === 'up' || (health === 'failing' && mayFailOpen)),
  );
  expect(allowed.map(({ port }) => port)).toEqual(expect.arrayContaining(portsOf(found)));
  if (allowed.some(({ health }) => health === 'up' || percent === undefined)) expect(found).not.toEqual([]);
}

it.for(states)('all interfaces agree on $service', async (state) => {
  await create(state);
  for (const tags of [[], ['primary']]) {
    const query = { service: state.service, tags };
    const label = (name: string): string => `${name} with tags [${tags.join()}] of ${JSON.stringify(state)}`;
    const [response, local] = [await byFollow(query), await byFollow({ ...query, cluster: 'home' })];
    expectRules(local, state, query);
    for (const read of [byResolve, byXds, bySrv, byConsul]) {
      const [found, expected] = [await read(query), read === byConsul ? local : response];
      expect(portsOf(found), `ports of ${label(read.name)}`).toEqual(portsOf(expected));
      expectShares(found, expected, label(read.name));
    }
    const addresses = await dns.resolve4(nameOf(query)).catch(noRecords);
    expect(new Set(addresses), `addresses of ${label('DNS')}`).toEqual(
      new Set(response.map(([port]) => `127.0.1.${port}`)),
    );
    const inZone = { ...query, zone: 'a' };
    for (const read of [byResolve, byLibrary])
      expectShares(await read(inZone), await byFollow(inZone), label(read.name));
  }
});
