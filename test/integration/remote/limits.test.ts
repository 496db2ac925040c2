// A member's limits for a remote cluster, tested on a manual clock.
import { EventEmitter } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { SharedQuota } from '../../../src/domain/limits/shared-quota.ts';
import type { ByteStream, Channel } from '../../../src/client/connection/channel.ts';
import { rollcall } from '../../../src/gen/rollcall.js';
import { remoteLimits } from '../../../src/registry/remote/limits.ts';
import { RemoteCluster } from '../../../src/registry/remote/remote-cluster.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';

const { v1 } = rollcall;
const mib = 1024 * 1024;
const nameOf = (i: number) => ({ namespace: 'default', service: `s${i}` });
const by = (quotaKey: string, i: number) => ({ ...nameOf(i), quotaKey });

function open() {
  const clock = new ManualClock();
  const sent: rollcall.v1.WatchRequest[] = [];
  const write = (bytes: Buffer) => sent.push(v1.WatchRequest.decode(bytes));
  const link = { error: null as Parameters<Parameters<Channel['call']>[2]>[0] };
  const stream = Object.assign(new EventEmitter().setMaxListeners(0), { write, cancel: () => undefined });
  const channel: Channel = {
    call: (_path, _request, respond) => (queueMicrotask(() => respond(link.error)), { cancel: () => undefined }),
    stream: () => stream as unknown as ByteStream,
    close: () => undefined,
  };
  const quota = new SharedQuota(remoteLimits.servicesMax);
  const contacts: string[] = [];
  const host = {
    ownId: () => 'own',
    skipsLoopback: () => false,
    quota,
    onContact: (problem: string) => void contacts.push(problem),
  };
  const cluster = new RemoteCluster({ servers: ['far:1'], connect: async () => ({ channel }), clock }, host);
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= 1_000) {
      clock.advance(Math.min(left, 1_000));
      await nextTurn();
    }
  };
  return { cluster, contacts, link, quota, sent, pass, send: (bytes: Uint8Array) => stream.emit('data', bytes) };
}

/** A snapshot for the `i`th watch, counted from 0. */
function snapshotOf(i: number, bytes: number): Uint8Array {
  const metadata = Object.fromEntries(['a', 'b', 'c', 'd'].map((key) => [key, 'x'.repeat(500)]));
  const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
  const events = Array.from({ length: Math.ceil(bytes / 2_100) }, (_, n) => ({
    kind: v1.WatchEventKind.WATCH_EVENT_KIND_PUT,
    instance: { spec: { ...nameOf(i), id: `i${n}`, endpoints, metadata } },
  }));
  const kind = v1.WatchBatchKind.WATCH_BATCH_KIND_SNAPSHOT;
  return v1.WatchResponse.encode({ watchId: i + 1, kind, toRevision: 1, events }).finish();
}

it('limits the watched services, and drops each after ten minutes without a query', async () => {
  const { cluster, pass } = open();
  const { keptMs, servicesMax } = remoteLimits;
  for (let i = 0; i < servicesMax; i++) cluster.read(nameOf(i));
  cluster.listen(nameOf(0), () => undefined);
  expect(() => cluster.read(nameOf(servicesMax))).toThrow(`follows ${servicesMax} services`);
  await pass(keptMs);
  expect(cluster.report().services).toHaveLength(servicesMax);
  await pass(5_000);
  expect(cluster.report().services).toEqual([nameOf(0)]);
});

it('keeps a service longer for a caller, but not for a report', async () => {
  const { cluster, pass, quota } = open();
  for (const i of [0, 1]) cluster.read(by('shop', i));
  await pass(remoteLimits.keptMs);
  cluster.read(by('shop', 0));
  cluster.read(nameOf(1));
  await pass(5_000);
  expect([cluster.report().services, quota.used]).toEqual([[nameOf(0)], 1]);
});

it('replaces services without instances at a limited rate, each once its watch has ended', async () => {
  const { cluster, pass, send, sent } = open();
  const { replacementsPerSecondMax: rate, servicesMax } = remoteLimits;
  for (let i = 0; i < servicesMax; i++) cluster.read(by('dns', i));
  await pass(1);
  for (let i = 0; i < servicesMax; i++) send(snapshotOf(i, i === 0 ? 1 : 0));
  sent.length = 0;
  cluster.read(by('dns', servicesMax));
  expect(sent).toMatchObject([{ cancel: { watchId: 2 } }]);
  send(v1.WatchResponse.encode({ watchId: 2, kind: v1.WatchBatchKind.WATCH_BATCH_KIND_ENDED }).finish());
  expect(sent[1]).toMatchObject({ create: nameOf(servicesMax) });
  for (let i = 1; i < rate; i++) cluster.read(by('dns', servicesMax + i));
  expect(() => cluster.read(by('dns', servicesMax + rate))).toThrow('the maximum');
  expect(cluster.read(nameOf(0)).instances?.views).toHaveLength(1);
});

it('rejects or evicts the caller with the most services, but never a fallback', async () => {
  const { cluster, pass, quota } = open();
  const { servicesMax } = remoteLimits;
  const notified: number[] = [];
  cluster.pin(nameOf(0));
  for (let i = 0; i < servicesMax; i++) cluster.listen(by('greedy', i), () => notified.push(i));
  expect(() => cluster.read(by('greedy', servicesMax))).toThrow('the maximum');
  cluster.read(by('shop', 1));
  cluster.read(by('shop', servicesMax));
  cluster.pin(nameOf(servicesMax + 1));
  await pass(1);
  expect(notified).toEqual([2, 3]);
  expect([cluster.report().services.length, quota.used, quota.rejections]).toEqual([servicesMax, servicesMax, 3]);
});

it('reports a lasting loss of the cluster once, and its return', async () => {
  const { cluster, contacts, link, pass } = open();
  cluster.read(nameOf(0));
  const failFor = async (ms: number): Promise<void> => {
    link.error = new Error('cut') as typeof link.error;
    await pass(ms);
    link.error = null;
    await pass(2_000);
  };
  await failFor(1_000);
  expect(contacts).toEqual([]);
  await failFor(10_000);
  expect(contacts).toEqual([expect.stringMatching(/^far:1: .*cut/), '']);
});

it('limits the total bytes of all services', async () => {
  const { cluster, pass, send } = open();
  const each = 7.5 * mib;
  const fitting = Math.floor(remoteLimits.bytesMax / each);
  for (let i = 0; i <= fitting; i++) cluster.read(nameOf(i));
  await pass(1);
  for (let i = 0; i < fitting; i++) send(snapshotOf(i, each));
  // Let the rate limit refill.
  await pass(10_000);
  send(snapshotOf(fitting, each));
  expect(cluster.read(nameOf(fitting - 1))).toMatchObject({ problem: '', instances: expect.anything() });
  const refused = { problem: `it sends more than ${remoteLimits.bytesMax} bytes in all`, instances: undefined };
  expect(cluster.read(nameOf(fitting))).toMatchObject(refused);
});

it('disconnects from a member that exceeds the byte rate limit', async () => {
  const { cluster, pass, send } = open();
  const { bytesMax, bytesPerSecondMax } = remoteLimits;
  cluster.read(nameOf(0));
  await pass(1);
  const message = v1.WatchResponse.encode({ watchId: 999, errorMessage: 'x'.repeat(mib - 1_000) }).finish();
  for (let i = 0; i < bytesMax / mib; i++) send(message);
  await pass(1_000);
  send(message);
  expect(cluster.report().problem).toBe('');
  send(message);
  expect(cluster.report().problem).toBe(`far:1: it sends more than ${bytesPerSecondMax} bytes a second`);
});
