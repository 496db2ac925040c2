// The largest kinds of response, thirty at once through a follower. ROLLCALL_SCALE=0.1 shrinks the data for debugging.
import { readFileSync } from 'node:fs';
import { type ServiceError, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { productDefaults, startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { kv } from '../../kit/doubles/consul-cluster.ts';
import { XdsClient } from '../../kit/doubles/xds-client.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { GrpcCalls } from '../../kit/processes/grpc-calls.ts';

const { v1 } = rollcall;
const mib = 1024 * 1024;
const scale = Number(process.env['ROLLCALL_SCALE'] ?? 1);
const keys = Math.ceil(200 * scale);
const instances = 100 * Math.ceil(50 * scale);
const names = Math.ceil(2_000 * scale);
const metadataBytes = 600;
const timeoutMs = 600_000;

/** The size of a response. */
type Outcome = number | 'overloaded';

const calls = new GrpcCalls();
let cluster: TestCluster;
let follower: { readonly grpc: string; readonly http: string };

function range<T>(length: number, make: (i: number) => T): T[] {
  return Array.from({ length }, (_, i) => make(i));
}

async function http(path: string, body?: string): Promise<Outcome> {
  const response = await fetch(follower.http + path, body === undefined ? {} : { method: 'PUT', body });
  if (!response.ok) {
    const text = await response.text();
    if (response.status === 429) return 'overloaded';
    throw new Error(`${response.status} ${text}`);
  }
  let bytes = 0;
  for await (const chunk of response.body as AsyncIterable<Uint8Array>) bytes += chunk.length;
  return bytes;
}

function overloaded(error: unknown): Outcome {
  if ((error as ServiceError).code === status.RESOURCE_EXHAUSTED) return 'overloaded';
  throw error;
}

async function grpc(method: string, request: Uint8Array): Promise<Outcome> {
  return (await calls.call(follower.grpc, `/rollcall.v1.Registry/${method}`, request, timeoutMs)).length;
}

async function xds(): Promise<Outcome> {
  const client = new XdsClient(follower.grpc);
  const resourceNames = range(names, (i) => `t${i}.web.service.consul`);
  const received = new Set<string>();
  try {
    for (let responseNonce = ''; received.size < names;) {
      client.send('ClusterLoadAssignment', { resourceNames, responseNonce });
      const response = await Promise.race([client.next(), client.ended]);
      if (response instanceof Error) return overloaded(response);
      for (const name of response.names) received.add(name);
      responseNonce = response.nonce;
    }
    return received.size;
  } finally {
    client.close();
  }
}

function peakMib(id: string): number {
  const text = readFileSync(`/proc/${cluster.pidOf(id)}/status`, 'utf8');
  return Math.ceil(Number(/VmHWM:\s+(\d+)/.exec(text)?.[1]) / 1024);
}

function instance(i: number): rollcall.v1.InstanceSpec.$Properties {
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 1 + i }];
  const metadata = { text: 'x'.repeat(metadataBytes) };
  return { service: 'web', id: `web-${i}`, endpoints, tags: ['all', `t${i % names}`], metadata };
}

const filter = encodeURIComponent([...range(199, (i) => `Service.ID==x${i}`), 'all in Service.Tags'].join(' or '));
const txn = (i: number): string => JSON.stringify([kv('get', 'big/0'), kv('get', 'big/1'), kv('set', `seen/${i}`)]);
const serviceBytes = instances * metadataBytes;
const kinds: readonly (readonly [name: string, sizeMin: number, request: (i: number) => Promise<Outcome>])[] = [
  ['recursive reads of keys', (keys * mib) / 2, () => http('/v1/kv/big/?recurse')],
  ['transactions', mib, (i) => http('/v1/txn', txn(i))],
  // Each filter differs, so that no response is shared.
  ['filtered services', serviceBytes, (i) => http(`/v1/health/service/web?filter=${filter.replace('x0', `y${i}`)}`)],
  [
    'gRPC pages',
    serviceBytes,
    () => grpc('Discover', v1.DiscoverRequest.encode({ service: 'web' }).finish()).catch(overloaded),
  ],
  ['JSON pages', serviceBytes, () => http('/api/v1/registry/discover?service=web')],
  ['xDS subscriptions', names, xds],
];

describe.runIf(process.platform === 'linux')('three members stay within 2 GiB and keep their leader', () => {
  beforeAll(async () => {
    cluster = await startCluster({ size: 3, processes: true, configuration: productDefaults });
    const { leaderId } = await cluster.whole(60_000);
    const { client, web } = must(
      cluster.members.find(({ id }) => id !== leaderId),
      'a follower',
    );
    follower = { grpc: `127.0.0.1:${client}`, http: `http://127.0.0.1:${web}` };
    for (let i = 0; i < keys; i++) await eventually(() => http(`/v1/kv/big/${i}`, 'x'.repeat(mib / 2)));
    for (let first = 0; first < instances; first += 100) {
      const items = range(100, (i) => ({ instance: instance(first + i) }));
      await grpc('BatchRegister', v1.BatchRegisterRequest.encode({ items, persistent: true }).finish());
    }
    await cluster.converged(60_000);
  }, timeoutMs);

  afterAll(() => calls.close());

  it.each(kinds)('under thirty %s at once', { timeout: timeoutMs }, async (name, sizeMin, request) => {
    const { term } = await cluster.whole(60_000);
    const sizes = (await Promise.all(range(30, request))).filter((outcome) => outcome !== 'overloaded');
    expect(cluster.members.filter(({ id }) => !cluster.isRunning(id))).toEqual([]);
    const peaks = cluster.members.map(({ id }) => peakMib(id));
    process.stdout.write(`${name}: ${sizes.length} of 30 served; peak memory so far ${peaks.join(', ')} MiB\n`);
    expect(sizes.length).toBeGreaterThan(0);
    expect(Math.min(...sizes)).toBeGreaterThanOrEqual(sizeMin);
    expect(Math.max(...peaks)).toBeLessThanOrEqual(2_048);
    expect((await cluster.whole(60_000)).term).toBe(term);
  });
});
