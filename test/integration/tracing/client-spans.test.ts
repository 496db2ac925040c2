// The client library in a program with an SDK, against a real member.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { IncomingHttpHeaders } from 'node:http';
import * as grpc from '@grpc/grpc-js';
import * as api from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { isTracingSuppressed, W3CTraceContextPropagator } from '@opentelemetry/core';
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { register } from '../../../src/client/grpc.ts';
import type { InstanceInput } from '../../../src/client/types.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { serveGrpc } from '../../kit/fixtures/serve-grpc.ts';

const exporter = new InMemorySpanExporter();
const heard: IncomingHttpHeaders[] = [];
const port = await serveHttp(({ headers, url }, response) => {
  heard.push(headers);
  response.writeHead(url === '/500' ? 500 : 200).end();
});
const cluster = await startCluster();
const client = cluster.client({ openTelemetry: api });

async function put(service: string, id: string, at: number, more: Partial<InstanceInput> = {}, protocol = 'http') {
  const endpoints = [{ name: 'main', protocol, address: '127.0.0.1', port: at }];
  await client.register({ instance: { service, id, endpoints, ...more }, lifetime: { persistent: true } });
}

function spanOf(name: string) {
  return exporter.getFinishedSpans().findLast((span) => span.name === name);
}

/** Resolves with the ids of the trace in which the work was done. */
async function inTrace(work: () => Promise<unknown>): Promise<api.SpanContext> {
  return api.trace.getTracer('test').startActiveSpan('work', async (span) => {
    await work().finally(() => span.end());
    return span.spanContext();
  });
}

beforeAll(async () => {
  await put('web', 'web-1', port, { version: '1.4.0', zone: 'a' });
  // Before the SDK is there.
  await client.fetch('web', '/');
  api.trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }));
  api.context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  api.propagation.setGlobalPropagator(new W3CTraceContextPropagator());
});
beforeEach(() => exporter.reset());
afterAll(() => [api.trace, api.context, api.propagation].forEach((part) => part.disable()));

describe('client.fetch', () => {
  it('sends no trace without an SDK, or without the option', async () => {
    const plain = cluster.client();
    await inTrace(() => plain.fetch('web', '/'));
    expect(heard.map(({ traceparent }) => traceparent)).toEqual([undefined, undefined]);
    expect(exporter.getFinishedSpans().map(({ name }) => name)).toEqual(['work']);
  });

  it('continues the trace, keeps the headers of the caller, and records neither path nor query', async () => {
    const headers = { Traceparent: 'old', accept: 'text/plain' };
    const { spanId, traceId } = await inTrace(() => client.fetch('web', '/users/7?key=secret', { headers }));
    const span = spanOf('GET web');
    expect(span?.parentSpanContext?.spanId).toBe(spanId);
    const traceparent = `00-${traceId}-${span?.spanContext().spanId}-01`;
    expect(heard.at(-1)).toMatchObject({ traceparent, accept: 'text/plain' });
    expect(span?.attributes).toEqual({
      'http.request.method': 'GET',
      'http.response.status_code': 200,
      'rollcall.namespace': 'default',
      'rollcall.service': 'web',
      'rollcall.instance.id': 'web-1',
      'rollcall.instance.version': '1.4.0',
      'rollcall.instance.zone': 'a',
      'rollcall.attempts': 1,
      'server.address': '127.0.0.1',
      'server.port': port,
    });
  });

  it('keeps instrumentation of fetch from adding a second traceparent', async () => {
    const real = globalThis.fetch;
    let isSuppressed = false;
    const spy = vi.spyOn(globalThis, 'fetch').mockImplementation((...call) => {
      isSuppressed = isTracingSuppressed(api.context.active());
      return real(...call);
    });
    await client.fetch('web', '/').finally(() => spy.mockRestore());
    expect([isSuppressed, isTracingSuppressed(api.context.active())]).toEqual([true, false]);
  });

  it('records the failed attempt and the avoided instances with reasons', async () => {
    const closed = await closedPort();
    await Promise.all([put('cart', 'good', port), put('cart', 'dead', closed), put('cart', 'drained', 1)]);
    await put('cart', 'new', 2, { status: 'starting' });
    await client.drain('cart', { selector: { id: 'drained' }, reason: 'a secret' });
    for (let i = 0; i < 20 && spanOf('failed attempt') === undefined; i++) await client.fetch('cart', '/');
    const failure = { 'rollcall.instance.id': 'dead', 'error.type': 'ECONNREFUSED' };
    expect(spanOf('failed attempt')?.attributes).toEqual(failure);
    expect(spanOf('GET cart')?.attributes).toMatchObject({
      'rollcall.instance.id': 'good',
      'rollcall.attempts': 2,
      'rollcall.avoided': ['dead: calls have failed', 'drained: drained', 'new: starting'],
    });
  });

  it('marks calls that fail', async () => {
    await client.fetch('web', '/500');
    await expect(client.fetch('nobody', '/', { method: 'post' })).rejects.toMatchObject({ reason: 'NOT_CALLABLE' });
    expect(spanOf('GET web')).toMatchObject({ status: { code: 2 }, attributes: { 'error.type': '500' } });
    expect(spanOf('POST nobody')?.attributes).toMatchObject({ 'error.type': 'NOT_CALLABLE', 'rollcall.attempts': 0 });
  });
});

describe('calls to the registry', () => {
  it('have a span with the member, and only within a trace', async () => {
    await client.resolve('web');
    expect(exporter.getFinishedSpans()).toEqual([]);
    await inTrace(() => client.resolve('web'));
    expect(spanOf('rollcall.v1.Traffic/Resolve')?.attributes).toMatchObject({
      'rpc.status_code': 'OK',
      'rollcall.member': expect.stringMatching(/./),
      'rollcall.attempts': 1,
      'server.address': '127.0.0.1',
    });
    await inTrace(() => client.renewLease({ leaseId: 999 }).catch(() => undefined));
    expect(spanOf('rollcall.v1.Registry/RenewLease')?.attributes).toMatchObject({ 'error.type': 'UNKNOWN_LEASE' });
  });

  it('require the real @opentelemetry/api module', () => {
    const openTelemetry = { trace: {}, context: {}, propagation: {} };
    expect(() => new RollcallClient({ openTelemetry })).toThrow('openTelemetry: is not the module @opentelemetry/api');
  });
});

describe('background work', () => {
  it('has neither the trace nor the storage of the request that starts it, even without the option', async () => {
    const storage = new AsyncLocalStorage<string>();
    const seen: Record<string, unknown> = {};
    const note = (name: string) => (): void => {
      seen[name] ||= storage.getStore() ?? api.trace.getActiveSpan() ?? false;
    };
    const { makeUnaryRequest } = grpc.Client.prototype as unknown as { makeUnaryRequest: () => grpc.ClientUnaryCall };
    const spy = vi.spyOn(grpc.Client.prototype, 'makeUnaryRequest');
    spy.mockImplementation(function (this: grpc.Client, ...call) {
      if (call[0].endsWith('ReportCalls') && call[3]?.toString().includes('late-caller')) note('report')();
      return Reflect.apply(makeUnaryRequest, this, call) as grpc.ClientUnaryCall;
    });
    await storage.run('request', inTrace, async () => {
      // Timers of the virtual clock would not inherit the storage anyway.
      const late = cluster.client({ serviceName: 'late-caller', clock: undefined });
      await Promise.all([late.resolve('web'), late.fetch('web', '/')]);
      late.watchSet({ service: 'web', onChange: note('watch') });
      await late.config.view({ parse: note('view') });
      await late
        .openSession({ onLost: note('session') })
        .register({ service: 'late', id: 'late-1', endpoints: [{ address: '127.0.0.1', port }] });
    });
    await client.deregister({ service: 'late', id: 'late-1' });
    await expect.poll(() => seen).toEqual({ report: false, watch: false, view: false, session: false });
  });
});

describe.each([{}, { policy: 'least-loaded' } as const])('rollcall:/// with %o', (options) => {
  const same = (bytes: Buffer): Buffer => bytes;
  const path = '/test.Echo/Trace';

  async function open(service: string) {
    const server = new grpc.Server();
    const codecs = { requestSerialize: same, requestDeserialize: same, responseSerialize: same };
    const method = { path, requestStream: false, responseStream: false, ...codecs, responseDeserialize: same };
    const respond: grpc.handleUnaryCall<Buffer, Buffer> = ({ metadata }, done) =>
      done(null, Buffer.from(metadata.get('traceparent').join()));
    server.addService({ method }, { method: respond });
    await put('echo', 'echo-1', await serveGrpc(server), {}, 'grpc');
    register(grpc, client, options);
    const channel = new grpc.Client(`rollcall:///${service}`, grpc.credentials.createInsecure());
    cleanUp(() => channel.close());
    return (metadata = new grpc.Metadata()) =>
      new Promise<string>((resolve, reject) =>
        channel.makeUnaryRequest(path, same, same, Buffer.alloc(0), metadata, (error, bytes) =>
          error ? reject(error) : resolve(String(bytes)),
        ),
      );
  }

  it('continues the trace of each call, and never that of another', async () => {
    const call = await open('echo');
    const both = () =>
      Promise.all(
        [1, 2].map(async () => {
          let got = '';
          const { traceId } = await inTrace(async () => (got = await call()));
          return { own: traceId, sent: got.split('-')[1] };
        }),
      );
    const first = await both();
    expect(first[0]?.sent).not.toBe(first[1]?.sent);
    for (const { own, sent } of await both()) expect(sent).toBe(own);
    const attributes = { 'rollcall.instance.id': 'echo-1', 'rollcall.attempts': 1, 'rpc.status_code': 'OK' };
    expect(spanOf('echo')?.attributes).toMatchObject(attributes);
  });

  it('continues the trace in the metadata, including on the first call', async () => {
    const call = await open('echo');
    const metadata = new grpc.Metadata();
    metadata.set('traceparent', `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`);
    const sent = await call(metadata);
    expect(sent).toBe(`00-${'a'.repeat(32)}-${spanOf('echo')?.spanContext().spanId}-01`);
    expect(spanOf('echo')?.parentSpanContext?.spanId).toBe('b'.repeat(16));
  });

  it('records a call that finds no instance', async () => {
    await expect((await open('unheard'))()).rejects.toThrow('no instance of unheard');
    expect(spanOf('unheard')?.attributes).toMatchObject({ 'error.type': 'UNAVAILABLE' });
  });
});
