// A real member rejects bad input with the field name, fails only that call, and leaks no memory.
import { readFileSync } from 'node:fs';
import type { ServiceError } from '@grpc/grpc-js';
import { Client, credentials, status } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { apiLimits } from '../../../src/domain/limits/api-limits.ts';
import { must } from '../../../src/base/assert.ts';
import { SeededRandom } from '../../../src/base/random.ts';
import { WireWriter } from '../../../src/base/encoding/wire-writer.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { detailsOf, RawClient, registerBytes } from '../../kit/doubles/grpc-harness.ts';
import { openRaw } from '../../kit/support/grpc/raw-http2.ts';
import type { Method } from './malformed.ts';
import { malformedRequests, methods } from './malformed.ts';

const mib = 1024 * 1024;
const lanes = 32;

// A process, since its memory is measured. Garbage may amount to a health check of any address.
const cluster = await startCluster({ processes: true, configuration: 'checks: { enabled: false }' });
let probes = 0;

/** Creates a client with its own connection. */
function connect(): RawClient {
  const grpc = new Client(cluster.servers, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
    'grpc.max_send_message_length': -1,
    'grpc.enable_retries': 0,
  });
  cleanUp(() => grpc.close());
  return new RawClient(grpc);
}

/** Returns the error for one request, or undefined for OK or a stream message. */
function respond(client: RawClient, method: Method, bytes: Uint8Array): Promise<ServiceError | undefined> {
  if (!method.streams) {
    return client.unary(method.path, bytes).then(
      () => undefined,
      (error: unknown) => error as ServiceError,
    );
  }
  return new Promise((resolve) => {
    const stream = client.bidi(method.name as 'KeepAlive' | 'Watch');
    stream.on('data', () => {
      resolve(undefined);
      stream.cancel();
    });
    stream.on('error', (error: ServiceError) => resolve(error));
    stream.on('status', (end: { code: number }) => {
      if (end.code === status.OK) resolve(undefined);
    });
    stream.write(Buffer.from(bytes));
    stream.end();
  });
}

/** Processes the list with `lanes` concurrent workers, so that a failure is reported with its position. */
async function each<T>(list: readonly T[], work: (one: T) => Promise<void>): Promise<void> {
  let next = 0;
  const lane = async (): Promise<void> => {
    for (let one = list[next++]; one !== undefined; one = list[next++]) await work(one);
  };
  await Promise.all(Array.from({ length: lanes }, lane));
}

/** The resident memory of the member process. */
function residentBytes(): number {
  const pid = must(cluster.pidOf('a'), 'the process of the member');
  const line = /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'));
  return Number(must(line?.[1], 'VmRSS')) * 1024;
}

async function stillServes(): Promise<void> {
  const client = connect();
  const bytes = await client.registry('Register', registerBytes(`after-${probes++}`));
  expect(rollcall.v1.RegisterResponse.decode(bytes).incarnation).toBeGreaterThan(0);
}

function errorLines(): string[] {
  const lines = cluster.logOf('a').trimEnd().split('\n');
  return lines.filter((line) => !/^\{"level":"(?:info|warn)",.*\}$/.test(line));
}

describe('a request with one bad field', () => {
  const all = malformedRequests();
  for (const method of methods) {
    const own = all.filter((one) => one.method === method);
    if (own.length === 0) continue;
    it(`is rejected with the field name: ${method.name}, ${own.length} cases`, async () => {
      const client = connect();
      const wrong: string[] = [];
      await each(own, async ({ bytes, field, what }) => {
        const error = await respond(client, method, bytes);
        const named = error === undefined ? undefined : detailsOf(error).badRequest?.fieldViolations[0]?.field;
        if (error?.code === status.INVALID_ARGUMENT && named === field && error.details.startsWith(`${field}: `))
          return;
        wrong.push(`${field} ${what}: ${error?.code} ${named} ${error?.details}`);
      });
      expect(wrong).toEqual([]);
    });
  }

  // The parser tests cover the edges of each limit. This checks that the parsers are applied to real requests.
  const { v1 } = rollcall;
  const over: readonly (readonly [field: string, method: string, bytes: Uint8Array])[] = [
    ['instance.id', 'Register', registerBytes('a'.repeat(257))],
    ['instance.tags', 'Register', register({ tags: Array.from({ length: 65 }, (_, i) => `t${i}`) })],
    ['instance.metadata', 'Register', register({ metadata: { k: 'a'.repeat(8_192) } })],
    ['instance.endpoints[0].port', 'Register', register({ endpoints: [endpoint(70_000)] })],
    ['instance.status', 'Register', register({ status: 9 as rollcall.v1.InstanceStatus })],
    ['instance', 'Register', new Uint8Array(0)],
    ['ttl_ms', 'Register', registerBytes('i', { ttlMs: 999 })],
    ['request_id', 'Register', registerBytes('i', { requestId: 'a b' })],
    ['incarnation', 'Update', v1.UpdateRequest.encode({ instance: { ...spec('i') } }).finish()],
    ['key', 'Deregister', new Uint8Array(0)],
    ['reason', 'Deregister', v1.DeregisterRequest.encode({ key: spec('i'), reason: 'a'.repeat(257) }).finish()],
    ['ttl_ms', 'GrantLease', v1.GrantLeaseRequest.encode({ ttlMs: 86_400_001 }).finish()],
    ['lease_id', 'RevokeLease', new Uint8Array(0)],
    [
      'lease_ids',
      'KeepAlive',
      v1.KeepAliveRequest.encode({ leaseIds: Array.from({ length: 1_001 }, () => 1) }).finish(),
    ],
    ['service', 'Discover', new Uint8Array(0)],
    ['page_token', 'Discover', v1.DiscoverRequest.encode({ service: 'cart', pageToken: 'AAAA' }).finish()],
    ['page_size', 'ListServices', v1.ListServicesRequest.encode({ pageSize: 1_001 }).finish()],
    ['create.watch_id', 'Watch', v1.WatchRequest.encode({ create: {} }).finish()],
    [
      'create.progress_interval_ms',
      'Watch',
      v1.WatchRequest.encode({ create: { watchId: 1, progressIntervalMs: 9 } }).finish(),
    ],
    ['request', 'Watch', new Uint8Array(0)],
    ['request', 'Status', Buffer.alloc(mib + 1)],
  ];

  it('is rejected with the field name for each kind of limit', async () => {
    const client = connect();
    for (const [field, name, bytes] of over) {
      const method = must(
        methods.find((one) => one.name === name),
        name,
      );
      const error = await respond(client, method, bytes);
      expect([name, error?.code, error?.details]).toEqual([
        name,
        status.INVALID_ARGUMENT,
        expect.stringMatching(`^${field.replace(/[[\]]/g, '\\$&')}: `),
      ]);
    }
  });
});

describe('garbage in place of a request', () => {
  it('never causes an internal error', async () => {
    const random = new SeededRandom(1);
    const client = connect();
    const counts = new Map<number | undefined, number>();
    const wrong: string[] = [];
    const list = Array.from({ length: 2_000 }, (_, i) => {
      const method = must(methods[i % methods.length], 'a method');
      return { method, bytes: i % 2 === 0 ? noise(random) : damaged(method.valid, random) };
    });
    await each(list, async ({ method, bytes }) => {
      const error = await respond(client, method, bytes);
      counts.set(error?.code, (counts.get(error?.code) ?? 0) + 1);
      if (error === undefined || sound.has(error.code)) {
        // A typed rejection carries one of the documented reasons.
        if (error === undefined || detailsOf(error).errorInfo?.domain === 'rollcall') return;
      }
      wrong.push(`${method.name} ${Buffer.from(bytes).toString('hex')}: ${error.code} ${error.details}`);
    });
    expect(wrong).toEqual([]);
    // Both outcomes occur: most inputs are rejected, but some corrupted requests are still valid.
    expect(counts.get(status.INVALID_ARGUMENT) ?? 0).toBeGreaterThan(1_000);
    expect(counts.get(undefined) ?? 0).toBeGreaterThan(50);
    await stillServes();
  });

  it('is distinguished from a truncated stream, and fails only its own call', async () => {
    const whole = Buffer.from(must(methods[0], 'Register').valid);
    for (const [length, sent] of [
      [100, 3],
      [whole.length, whole.length - 1],
      [2 ** 31, 10],
    ] as const) {
      const { session, stream } = openRaw(cluster.member().client, 'Register');
      const head = Buffer.alloc(5);
      head.writeUInt32BE(length, 1);
      const ended = new Promise<Record<string, unknown>>((resolve) => {
        stream.on('response', (headers) => 'grpc-status' in headers && resolve(headers));
        stream.on('trailers', resolve);
      });
      stream.resume();
      stream.end(Buffer.concat([head, whole.subarray(0, sent)]));
      expect([status.UNIMPLEMENTED, status.RESOURCE_EXHAUSTED, status.INVALID_ARGUMENT]).toContain(
        Number((await ended)['grpc-status']),
      );
      session.destroy();
    }
    await stillServes();
  });
});

describe('after a flood of bad input', () => {
  it('the member still serves and has leaked no memory', async (context) => {
    if (process.platform !== 'linux') context.skip('reads the memory of a process from /proc, which only Linux has');
    const sentBytes = 256 * mib;
    // Warm up, so that the heap and buffers reach their working size.
    await flood(32 * mib);
    const before = residentBytes();
    await flood(sentBytes);
    // A member that kept a fourth of what it was sent would fail; a young generation that has grown (up to 48 MiB) and
    // buffers that are not collected yet would not.
    const roomBytes = sentBytes / 4;
    const held = await until(async () => {
      // A member that has nothing to do hardly allocates, and V8 collects nothing then.
      await flood(mib);
      const bytes = residentBytes() - before;
      return bytes <= roomBytes ? bytes : undefined;
    }, 'the memory of the flood');
    expect(held).toBeLessThanOrEqual(roomBytes);
    await stillServes();
  });

  it('the log has no errors, and the metrics count the rejections', async () => {
    expect(errorLines()).toEqual([]);
    const metrics = await (await fetch(`${cluster.httpOf()}/metrics`)).text();
    expect(metrics).toMatch(/rollcall_grpc_calls_total\{method="Register",code="INVALID_ARGUMENT"\} \d+/);
    expect(metrics).not.toMatch(/rollcall_grpc_calls_total\{method="\w+",code="INTERNAL"\}/);
    expect(metrics).toMatch(/^rollcall_api_calls_in_flight 0$/m);
    expect(cluster.isRunning('a')).toBe(true);
  });
});

describe('watches of one connection', () => {
  it('are limited to 1,000 across its streams, independently of other connections', async () => {
    const client = connect();
    const ends: string[] = [];
    let snapshots = 0;
    const streams = [0, 1, 2].map((i) => {
      const stream = (i === 2 ? connect() : client).bidi('Watch');
      stream.on('error', () => undefined);
      stream.on('data', (bytes: Buffer) => {
        const { kind, errorReason } = rollcall.v1.WatchResponse.decode(bytes);
        if (kind === rollcall.v1.WatchBatchKind.WATCH_BATCH_KIND_SNAPSHOT) snapshots++;
        else ends.push(`${i} ${errorReason}`);
      });
      return stream;
    });
    const create = (stream: number, watchId: number): void => {
      const bytes = rollcall.v1.WatchRequest.encode({ create: { watchId, service: 'none' } }).finish();
      must(streams[stream], 'stream').write(Buffer.from(bytes));
    };
    for (let i = 0; i < 500; i++) for (const stream of [0, 1]) create(stream, i + 1);
    await until(() => snapshots === 1_000, '1,000 snapshots');
    create(1, 501);
    await until(() => ends.length === 1, 'the refusal');
    create(2, 1);
    await until(() => snapshots === 1_001, 'the snapshot of the other connection');
    expect(ends).toEqual(['1 OVERLOADED']);
    for (const stream of streams) stream.cancel();
  });
});

/** Acceptable status codes for an arbitrary request. */
const sound: ReadonlySet<number> = new Set([
  status.INVALID_ARGUMENT,
  status.NOT_FOUND,
  status.ALREADY_EXISTS,
  status.FAILED_PRECONDITION,
  status.OUT_OF_RANGE,
  status.UNAVAILABLE,
]);

/** Up to 300 bytes of anything. */
function noise(random: SeededRandom): Uint8Array {
  return random.bytes('noise', 1 + random.below('noise', 300));
}

/** A good request with up to two bytes changed, and perhaps cut off or followed by more. */
function damaged(valid: Uint8Array, random: SeededRandom): Uint8Array {
  const bytes = Buffer.from(valid);
  const changes = bytes.length === 0 ? 0 : random.below('damage', 3);
  for (let i = 0; i < changes; i++) bytes[random.below('damage', bytes.length)] = random.below('damage', 256);
  switch (random.below('damage', 4)) {
    case 0:
      return bytes.subarray(0, random.below('damage', bytes.length + 1));
    case 1:
      return Buffer.concat([bytes, random.bytes('damage', 1 + random.below('damage', 8))]);
    default:
      return bytes;
  }
}

/** Sends several kinds of worst-case invalid requests of 1 MiB each. */
async function flood(totalBytes: number): Promise<void> {
  const room = apiLimits.requestBytesMax - 16;
  const instance = (bytes: Uint8Array): Uint8Array => new WireWriter().bytesPresent(1, bytes).finish();
  const repeated = (unit: readonly number[]): Uint8Array =>
    Buffer.alloc(room - (room % unit.length), Uint8Array.from(unit));
  const kinds: readonly Uint8Array[] = [
    // Empty endpoints, tags, pairs and ids by the hundred thousand; one unknown field, and very many; too long; zeros.
    instance(repeated([0x22, 0])),
    instance(repeated([0x3a, 0])),
    instance(repeated([0x42, 0])),
    instance(repeated([0xa0, 0x06, 1])),
    instance(new WireWriter().bytesPresent(100, new Uint8Array(room - 16)).finish()),
    instance(new WireWriter().bytesPresent(2, Buffer.alloc(room - 16, 'a')).finish()),
    Buffer.alloc(apiLimits.requestBytesMax + 1, 0x0a),
    Buffer.alloc(room),
  ];
  const client = connect();
  const list = Array.from({ length: Math.ceil(totalBytes / mib) }, (_, i) => must(kinds[i % kinds.length], 'a kind'));
  const [method] = methods;
  await each(list, async (bytes) => {
    const error = await respond(client, must(method, 'Register'), bytes);
    if (error?.code === status.INVALID_ARGUMENT) return;
    throw new Error(
      `1 MiB of ${Buffer.from(bytes.subarray(0, 8)).toString('hex')}...: ${error?.code} ${error?.details}`,
    );
  });
}

function endpoint(port: number): rollcall.v1.IEndpoint {
  return { name: 'main', protocol: 'grpc', address: '127.0.0.1', port };
}

function spec(id: string): rollcall.v1.IInstanceSpec {
  return { service: 'shop', id, endpoints: [endpoint(8_080)] };
}

function register(changes: rollcall.v1.IInstanceSpec): Uint8Array {
  return registerBytes('i', { instance: { ...spec('i'), ...changes } });
}
