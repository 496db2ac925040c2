// Streams opened without enforcement end when permissions are enforced.
import { Client, credentials, Metadata, type ServiceError } from '@grpc/grpc-js';
import { beforeAll, describe, expect, it } from 'vitest';
import { rollcall } from '../../../src/gen/rollcall.js';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { requests } from '../../kit/support/api/methods.ts';

const { v1 } = rollcall;
const same = (bytes: Buffer): Buffer => bytes;
/** Nothing renews these sessions, and they must not expire before enforcement ends them. */
const openSession = v1.SessionRequest.encode({ open: { ttlMs: 600_000 } }).finish();
const cluster = await startCluster({ tls: true, configuration: 'auth: { administrators: [cert:example] }' });
/** Has a certificate. All others here use plaintext on the machine of the member, and are anonymous. */
const admin = cluster.client();
const grpc = new Client(cluster.servers, credentials.createInsecure());
cleanUp(() => grpc.close());
await admin.lock('web');

interface Opened {
  /** Resolves with the message that ends the stream. */
  readonly ended: Promise<string>;
}

function endOf(stream: NodeJS.EventEmitter): Opened {
  const ended = new Promise<string>((resolve) => {
    stream.on('error', ({ details }: ServiceError) => resolve(details)).on('end', () => resolve('no error'));
  });
  return { ended };
}

async function openStream(
  path: string,
  request: Uint8Array,
  metadata: Metadata = new Metadata(),
): Promise<Opened & { readonly first: Buffer; readonly send: () => void }> {
  const stream = grpc.makeBidiStreamRequest(`/rollcall.v1.${path}`, same, same, metadata);
  const opened = endOf(stream);
  const send = (): void => void stream.write(Buffer.from(request));
  send();
  const first = await new Promise<Buffer>((resolve) => stream.once('data', resolve));
  stream.resume();
  return { ...opened, first, send };
}

/** This stream is otherwise idle, so keep renewing, which requires the permission. */
async function openRenewals(): Promise<Opened> {
  const { ended, send } = await openStream('Registry/KeepAlive', requests.KeepAlive);
  const timer = setInterval(send, 200);
  return { ended: ended.finally(() => clearInterval(timer)) };
}

async function openKeyWatch(): Promise<Opened> {
  const request = Buffer.from(requests.ConfigWatch);
  const stream = grpc.makeServerStreamRequest('/rollcall.v1.Config/Watch', same, same, request, new Metadata());
  const opened = endOf(stream);
  await new Promise((resolve) => stream.once('data', resolve));
  stream.resume();
  return opened;
}

/** Waits for a lock that the administrator holds. */
async function openLockWait(): Promise<Opened> {
  const { leaseId } = await cluster.client({ tls: undefined }).grantLease({ ttlMs: 60_000 });
  const request = Buffer.from(v1.LockRequest.encode({ name: 'web', leaseId }).finish());
  const ended = new Promise<string>((resolve) => {
    grpc.makeUnaryRequest('/rollcall.v1.Locks/Lock', same, same, request, new Metadata(), (error) => {
      resolve(error?.details ?? 'no error');
    });
  });
  await until(async () => (await admin.listLocks()).locks[0]?.waiters.length === 1);
  return { ended };
}

async function openEvents(path: string): Promise<Opened> {
  const { body } = await fetch(`${cluster.webOf()}/api/v1/${path}`);
  const texts = (body ?? new ReadableStream()).pipeThrough(new TextDecoderStream()).getReader();
  await texts.read();
  const readOn = async (): Promise<string> => {
    for (let last = ''; ;) {
      const { done, value } = await texts.read();
      if (done) return last;
      last = value;
    }
  };
  return { ended: readOn() };
}

const streams: Readonly<Record<string, () => Promise<Opened>>> = {
  'watch of a service': () =>
    openStream('Registry/Watch', v1.WatchRequest.encode({ create: { watchId: 1, service: 'web' } }).finish()),
  session: () => openStream('Registry/Session', openSession),
  'stream of renewals': openRenewals,
  'watch of keys': openKeyWatch,
  'wait for a lock': openLockWait,
  'watch of a service by events': () => openEvents('registry/watch?service=web'),
  'watch of keys by events': () => openEvents('config/watch?prefix=web'),
  'watch of all services by events': () => openEvents('traffic/watch-services'),
};

describe.each(['off', 'trial'] as const)('without permission, while enforcement is %s', (enforcement) => {
  const opened = new Map<string, Opened>();

  beforeAll(async () => {
    await admin.access.enforce(enforcement);
    for (const [name, open] of Object.entries(streams)) opened.set(name, await open());
    await admin.access.enforce('on');
  });

  it.each(Object.keys(streams))('an open %s ends when enforcement is turned on', async (name) => {
    expect(await opened.get(name)?.ended).toMatch(/permissions of anonymous have changed|a credential is required to/);
  });
});

it("another identity's session, taken over in trial mode, ends when enforcement is turned on", async () => {
  const rules = [{ service: 'web', verbs: ['register'] as const }];
  await admin.access.putRole({ name: 'everybody', rules, identities: ['anonymous'] });
  await admin.access.enforce('trial');
  const { token } = await admin.access.createToken({ name: 'owner' });
  const owner = new Metadata();
  owner.set('authorization', `Bearer ${token}`);
  const { first } = await openStream('Registry/Session', openSession, owner);
  const sessionId = v1.SessionResponse.decode(first).opened?.sessionId ?? 0;
  const resumed = v1.SessionRequest.encode({ open: { sessionId, attachment: 2 } }).finish();
  const { ended } = await openStream('Registry/Session', resumed);
  await admin.access.enforce('on');
  expect(await ended).toMatch(/permissions of anonymous have changed/);
});
