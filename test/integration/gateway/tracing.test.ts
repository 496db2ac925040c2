// The trace data that callers and the collector receive from the gateway.
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client, credentials, Metadata, type ServiceError } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { Collector } from '../../kit/support/tracing/collector.ts';
import { startGateway, type WholeGateway } from './whole-gateway.ts';

const web = createServer(({ headers }, response) => response.end(headers['traceparent']));
const token = { 'rollcall-token': 'secret' };
let folder: string;
let collector: Collector;
let whole: WholeGateway;
let closed: number;

function traceOf(letter: string): { readonly id: string; readonly traceparent: string } {
  return { id: letter.repeat(32), traceparent: `00-${letter.repeat(32)}-${'1'.repeat(16)}-01` };
}

function spanIn(trace: string) {
  return vi.waitUntil(() => collector.spans.find((span) => span.trace === trace), 20_000);
}

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'rollcall-tracing-'));
  writeFileSync(join(folder, 'token'), 'secret');
  collector = await Collector.start();
  whole = await startGateway({
    anonymous: true,
    callers: { shop: { tokenFile: join(folder, 'token') } },
    services: { web: {}, dead: {} },
    tracing: { endpoint: collector.url, samplePercent: 0 },
  });
  await once(web.listen(0, '127.0.0.1'), 'listening');
  [closed = 0] = await freePorts(1);
  const client = new RollcallClient({ servers: whole.registry });
  for (const [service, port] of Object.entries({ dead: closed, web: (web.address() as AddressInfo).port })) {
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
    await client.register({ instance: { service, id: `${service}-1`, endpoints }, lifetime: { persistent: true } });
  }
  await vi.waitUntil(async () => (await fetch(`${whole.url}/web/`)).ok, 20_000);
  await vi.waitUntil(
    async () => (await client.map()).arrows.some(({ caller }) => caller === 'default/gateway'),
    20_000,
  );
  client.close();
});
afterAll(async () => {
  await whole.stop();
  web.close();
  collector.stop();
  rmSync(folder, { recursive: true });
});

it('honours the sampling decision only of callers with a token', async () => {
  const [stranger, known] = [traceOf('a'), traceOf('b')];
  const sent = async (headers: Record<string, string>) =>
    (await fetch(`${whole.url}/web/users/7?key=hidden`, { headers })).text();
  expect(await sent({ traceparent: stranger.traceparent })).toMatch(new RegExp(`^00-${stranger.id}-\\w+-00$`));
  const passed = await sent({ traceparent: known.traceparent, ...token });
  const span = await spanIn(known.id);
  expect(passed).toBe(`00-${known.id}-${span.id}-01`);
  expect(span).toMatchObject({ name: 'GET /web/*', attributes: { 'rollcall.caller': 'shop' } });
  expect(JSON.stringify(collector.spans)).not.toMatch(new RegExp(`${stranger.id}|users|hidden|secret`));
});

it('returns the instance and reason to callers with a token, and the trace id to others', async () => {
  const reason = `instance dead-1 of dead at 127.0.0.1:${closed}: nothing listens at its port (ECONNREFUSED); compare`;
  const problemWith = async (headers: Record<string, string>) =>
    (await (await fetch(`${whole.url}/dead/`, { headers })).json()) as { detail: string; traceId: string };
  const { id, traceparent } = traceOf('c');
  const told = { status: 502, detail: expect.stringContaining(reason), traceId: id };
  expect(await problemWith({ traceparent, ...token })).toMatchObject(told);
  expect((await spanIn(id)).attributes).toMatchObject({
    'error.type': 'ECONNREFUSED',
    'rollcall.instance.id': 'dead-1',
  });
  const { detail, traceId } = await problemWith({});
  expect(detail).toBe(
    `the call to dead has failed; the log of the gateway has the reason under the trace id ${traceId}`,
  );
  expect(whole.reports.find((each) => each.traceId === traceId)?.problem).toContain(reason);
});

it.each(['/dispatch?name=dead', '/aggregate?name=dead&key=id'])(
  '%s shows the address of a failed instance only to a caller with a token',
  async (path) => {
    const textWith = async (headers: Record<string, string>) => (await fetch(whole.url + path, { headers })).text();
    const address = `127.0.0.1:${closed}`;
    expect(await textWith(token)).toContain(address);
    const text = await textWith({});
    expect(text).toContain('ECONNREFUSED');
    expect(text).not.toContain('127.0.0.1');
    const traceId = /trace id (\w{32})/.exec(text)?.[1] ?? 'none';
    expect(whole.reports.find((each) => each.traceId === traceId)?.problem).toContain(address);
  },
);

it('records a call over gRPC', async () => {
  const channel = new Client(whole.url.slice('http://'.length), credentials.createInsecure());
  onTestFinished(() => channel.close());
  const { id, traceparent } = traceOf('d');
  const metadata = new Metadata();
  for (const pair of Object.entries({ traceparent, 'rollcall-service': 'dead', ...token })) metadata.set(...pair);
  const same = (bytes: Buffer): Buffer => bytes;
  const error = await new Promise<ServiceError | null>((resolve) =>
    channel.makeUnaryRequest('/a.B/C', same, same, Buffer.alloc(0), metadata, resolve),
  );
  expect(error?.details).toContain('instance dead-1 of dead');
  expect(await spanIn(id)).toMatchObject({ name: 'dead', attributes: { 'rpc.status_code': 'UNAVAILABLE' } });
});
