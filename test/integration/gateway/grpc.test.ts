import { once } from 'node:events';
import { createServer as createHttp1Server } from 'node:http';
import { type ClientHttp2Stream, connect, constants, createServer, type ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import * as grpc from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { parseNetwork } from '../../../src/daemon/net/targets.ts';
import { gatewayLimits } from '../../../src/gateway/listener/gateway-server.ts';
import { http2Limits } from '../../../src/gateway/listener/http2-server.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { sleep, until } from '../../kit/fixtures/waiting.ts';
import { ChattyClient, ChattyService, failure } from '../../kit/support/gateway/chatty-service.ts';
import { TestGateway, type TestGatewayOptions } from '../../kit/support/gateway/gateway-harness.ts';
import { paceTime } from '../../kit/support/paced-time.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { listen } from '../../kit/fixtures/servers.ts';

const service = (): Promise<ChattyService> => ChattyService.start();

function gatewayTo(
  instances: readonly { readonly port: number }[],
  options: Omit<TestGatewayOptions, 'ports'> = {},
): Promise<TestGateway> {
  return TestGateway.start({ ...options, ports: instances.map(({ port }) => port) });
}

function clientOf(gateway: TestGateway, options?: grpc.ClientOptions): ChattyClient {
  return new ChattyClient(gateway.port, options);
}

describe('a gRPC call through the gateway', () => {
  it('is routed by authority or metadata, with gateway headers removed', async () => {
    const instance = await service();
    const gateway = await gatewayTo([instance]);
    expect(String(await clientOf(gateway).call('echo', Buffer.from('hello')))).toBe('hello');
    const metadata = { 'rollcall-service': 'greeter', 'rollcall-token': 'secret', authorization: 'Bearer own' };
    expect(String(await clientOf(gateway, {}).call('echo', Buffer.from('again'), metadata))).toBe('again');
    const [, seen] = instance.seen;
    expect(seen?.getMap()).toMatchObject({ authorization: 'Bearer own', via: '2 gateway-1' });
    expect(Object.keys(seen?.getMap() ?? {}).filter((name) => name.startsWith('rollcall-'))).toEqual([]);
    await expect
      .poll(() => gateway.reports)
      .toMatchObject([
        { service: 'greeter', caller: '-', path: '/test.Chatty/Echo', status: 200 },
        { service: 'greeter', caller: 'shop', path: '/test.Chatty/Echo', status: 200 },
      ]);
    expect(gateway.greeter.calls).toBe(0);
  });

  it('has the external URL only from a trusted proxy', async () => {
    const instance = await service();
    const outside = { 'x-forwarded-host': 'shop.test', 'x-forwarded-proto': 'https', 'x-forwarded-prefix': '/api' };
    for (const trustedProxies of [[], [must(parseNetwork('127.0.0.0/8'), 'network')]]) {
      await clientOf(await gatewayTo([instance], { trustedProxies })).call('echo', Buffer.from('hello'), outside);
    }
    const [untrusted = {}, trusted] = instance.seen.map((metadata) => metadata.getMap());
    expect(Object.keys(untrusted).filter((name) => name.startsWith('x-forwarded-'))).toEqual(['x-forwarded-for']);
    expect(trusted).toMatchObject(outside);
  });

  it('returns the status, message and details', async () => {
    const client = clientOf(await gatewayTo([await service()]));
    const error = (await client.call('fail').catch((reason: unknown) => reason)) as grpc.ServiceError;
    expect([error.code, error.details]).toEqual([failure.code, failure.message]);
    expect(error.metadata.get('grpc-status-details-bin')).toEqual([failure.details]);
  });

  it('streams in both directions while neither side has ended', async () => {
    const client = clientOf(await gatewayTo([await service()]));
    const chat = client.chat();
    for (const text of ['one', 'two']) {
      chat.write(Buffer.from(text));
      expect(String((await once(chat, 'data'))[0])).toBe(text);
    }
    const status = new Promise<grpc.StatusObject>((resolve) => chat.on('status', resolve));
    chat.end();
    expect((await status).code).toBe(grpc.status.OK);
  });

  it("is cancelled upstream on the caller's deadline or cancellation", async () => {
    const instance = await service();
    // The gateway's own limit must not be what ends the calls.
    const gateway = await gatewayTo([instance], { timeoutMs: 600_000 });
    await expect(clientOf(gateway).call('hang', undefined, {}, 2_000)).rejects.toMatchObject({
      code: grpc.status.DEADLINE_EXCEEDED,
    });
    await expect.poll(() => instance.cancelled).toBe(1);
    const chat = clientOf(gateway).chat();
    chat.on('error', () => undefined).write(Buffer.from('one'));
    await once(chat, 'data');
    chat.cancel();
    await expect.poll(() => instance.chatsLeft).toBe(1);
    expect(gateway.greeter.failed).toEqual([]);
  });
});

/** An instance with a scripted HTTP/2 handler. */
async function rawInstance(
  onStream: (stream: ServerHttp2Stream, socket: Socket | undefined) => void,
): Promise<{ readonly port: number }> {
  let last: Socket | undefined;
  const server = createServer();
  server.on('connection', (socket: Socket) => (last = socket));
  server.on('stream', (stream: ServerHttp2Stream) =>
    onStream(
      stream.on('error', () => undefined),
      last,
    ),
  );
  return { port: await listen(server) };
}

describe('a gRPC call', () => {
  const message = Buffer.alloc(20_000, 'x');

  it('is retried on another instance if connecting fails or the stream is refused', async () => {
    const gone = { port: await closedPort() };
    const refuses = await rawInstance((stream) => {
      stream.resume().once('end', () => stream.close(constants.NGHTTP2_REFUSED_STREAM));
    });
    const gateway = await gatewayTo([gone, refuses, await service()]);
    expect(await clientOf(gateway).call('echo', message)).toEqual(message);
    expect(gateway.greeter.failed).toEqual([`${gone.port}`, `${refuses.port}`]);
  });

  it('is not retried if the instance may have read it', async () => {
    const breaks = await rawInstance((stream) => stream.close(constants.NGHTTP2_INTERNAL_ERROR));
    const other = await service();
    const client = clientOf(await gatewayTo([breaks, other]));
    await expect(client.call('echo', message)).rejects.toMatchObject({ code: grpc.status.INTERNAL });
    const leaves = await rawInstance((_, socket) => socket?.destroy());
    await expect(clientOf(await gatewayTo([leaves, other])).call('echo', message)).rejects.toMatchObject({
      code: grpc.status.UNAVAILABLE,
      details: expect.stringContaining('the call to greeter has failed'),
    });
    expect(other.seen).toEqual([]);
  });

  it('is not lost while an instance drains', async () => {
    const [first, second] = [await service(), await service()];
    const client = clientOf(await gatewayTo([first, second]));
    let isDrained = false;
    const lane = async (): Promise<void> => {
      while (!isDrained) await client.call('echo', message);
    };
    const lanes = Array.from({ length: 8 }, lane);
    await expect.poll(() => first.seen.length).toBeGreaterThan(50);
    await first.drain();
    isDrained = true;
    await Promise.all(lanes);
    await client.call('echo', message);
    expect(second.seen.length).toBeGreaterThan(0);
  });
});

/** Resolves to the value once it stops changing. */
function settled(value: () => number): Promise<number> {
  return until(async () => {
    const before = value();
    await sleep(200);
    return before === value() && before;
  });
}

describe('the gateway', () => {
  const readers = 20;
  /** Windows and buffers of one call. */
  const heldBytesMax = 512 * 1024;

  function rawCalls({ port }: TestGateway, path: string): readonly ClientHttp2Stream[] {
    const session = connect(`http://127.0.0.1:${port}`);
    cleanUp(() => session.destroy());
    const headers = { ':method': 'POST', ':path': path, ':authority': 'greeter', 'content-type': 'application/grpc' };
    return Array.from({ length: readers }, () =>
      session.request(headers, { endStream: false }).on('error', () => undefined),
    );
  }

  it('buffers little for callers that do not read', async () => {
    const instance = await service();
    const gateway = await gatewayTo([instance]);
    for (const call of rawCalls(gateway, '/test.Chatty/Flood')) call.end(Buffer.alloc(5));
    expect(await settled(() => instance.flooded)).toBeLessThan(readers * heldBytesMax);
    const text = Buffer.from('others go on');
    expect(await clientOf(gateway).call('echo', text)).toEqual(text);
  });

  it('applies backpressure if the instance does not read', async () => {
    const gateway = await gatewayTo([await rawInstance(() => undefined)]);
    let taken = 0;
    for (const call of rawCalls(gateway, '/test.Chatty/Chat')) {
      const part = Buffer.alloc(16 * 1024);
      const more = (error?: Error | null): void => {
        if (error) return;
        taken += part.length;
        call.write(part, more);
      };
      more();
    }
    expect(await settled(() => taken)).toBeLessThan(readers * heldBytesMax);
  });

  it('limits the header size', async () => {
    const client = clientOf(await gatewayTo([await service()]));
    const withHeader = (bytes: number): Promise<Buffer> =>
      client.call('echo', Buffer.from('x'), { 'x-large': 'x'.repeat(bytes) });
    await withHeader(gatewayLimits.headerBytesMax - 1_024);
    await expect(withHeader(gatewayLimits.headerBytesMax)).rejects.toMatchObject({
      code: grpc.status.RESOURCE_EXHAUSTED,
    });
  });

  it('limits concurrent calls per connection, so that others wait', async () => {
    const instance = await service();
    const client = clientOf(await gatewayTo([instance]));
    await client.call('echo');
    const calls = Array.from({ length: http2Limits.streamsMax }, () => client.chat().on('error', () => undefined));
    for (const call of calls) call.write(Buffer.from('x'));
    await Promise.all(calls.map((call) => once(call, 'data')));
    const waiting = client.call('echo', Buffer.from('waited'));
    const inTime = client.call('echo', Buffer.alloc(0), {}, 200);
    await expect(inTime).rejects.toMatchObject({ code: grpc.status.DEADLINE_EXCEEDED });
    calls[0]?.end();
    expect(String(await waiting)).toBe('waited');
  });
});

describe('gateway errors over gRPC', () => {
  it('return UNAVAILABLE and log the instance that does not speak gRPC', async () => {
    const port = await listen(createHttp1Server());
    const gateway = await gatewayTo([{ port }]);
    await expect(clientOf(gateway).call('echo')).rejects.toMatchObject({ code: grpc.status.UNAVAILABLE });
    await expect.poll(() => gateway.reports[0]?.problem).toContain(`127.0.0.1:${port}: the connection was lost`);
  });

  it('explain why a call is rejected', async () => {
    // A pause between the last two calls would refill the rate limit.
    paceTime();
    const gateway = await gatewayTo([await service()], { anonymous: false, callsPerSecond: 1 });
    const rejection = (metadata: Record<string, string>): Promise<unknown> =>
      clientOf(gateway)
        .call('echo', undefined, metadata)
        .catch((error: unknown) => error);
    expect(await rejection({})).toMatchObject({ code: grpc.status.UNAUTHENTICATED });
    const known = { 'rollcall-token': 'secret' };
    expect(await rejection({ ...known, 'rollcall-service': 'shop' })).toMatchObject({
      code: grpc.status.NOT_FOUND,
      details: expect.stringContaining('does not serve shop'),
    });
    expect(await rejection({ ...known, via: '2 gateway-1' })).toMatchObject({ code: grpc.status.FAILED_PRECONDITION });
    await clientOf(gateway).call('echo', undefined, known);
    expect(await rejection(known)).toMatchObject({ code: grpc.status.RESOURCE_EXHAUSTED });
  });
});
