// Calls that work without xDS, and that the defaults of Envoy or gRPC would fail.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { type AddressInfo, connect, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import { register as registerXds } from '@grpc/grpc-js-xds';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { runCommand } from '../../kit/processes/command.ts';
import { stepMs } from './timeouts.ts';
import { examples, missingTool } from './mesh/callers.ts';
import { Mesh } from './mesh/mesh.ts';

/** Above the default circuit breakers. */
const streams = 1_100;
const get = 'GET / HTTP/1.1';

beforeEach((context) => {
  const missing = missingTool();
  if (missing !== undefined) context.skip(missing);
});

async function startWith(server: Server, protocol: string): Promise<Mesh> {
  const mesh = await Mesh.start();
  onTestFinished(() => void server.close());
  await once(server.listen({ port: 0, host: '127.0.0.1', backlog: streams }), 'listening');
  const endpoints = [{ name: 'main', protocol, address: '127.0.0.1', port: (server.address() as AddressInfo).port }];
  await mesh.client.register({ instance: { service: 'web', id: 'a', endpoints }, lifetime: { persistent: true } });
  return mesh;
}

/** Resolves with the status, or 0 without a response. The connection stays open. */
function statusOf(port: number, ...lines: readonly string[]): Promise<number> {
  const socket = connect(port, '127.0.0.1').on('error', () => undefined);
  socket.write([...lines, 'Host: web', '', ''].join('\r\n'));
  return new Promise((resolve) => {
    socket.on('data', (bytes) => resolve(Number(bytes.toString().split(' ')[1]))).on('close', () => resolve(0));
  });
}

it.each(['envoy-sidecar.yaml', 'envoy-edge.yaml'])('%s passes on unusual, slow and many calls', async (file) => {
  const wasReset = new Set<string | undefined>();
  const server = createServer(({ method, socket, url }, response) => {
    if (url === '/reset' && !wasReset.has(method)) {
      wasReset.add(method);
      socket.destroy();
    } else setTimeout(() => response.end(), url === '/slow' ? 16_000 : 0);
  });
  server.on('upgrade', (_request, socket: Socket) => {
    socket.on('error', () => undefined).on('end', () => socket.destroy());
    socket.resume().write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
  });
  const mesh = await startWith(server, 'http');
  const port = await mesh.callers.startEnvoy(file);
  await mesh.until('a response', async () => (await statusOf(port, get)) === 200);
  const slow = statusOf(port, 'GET /slow HTTP/1.1');
  const upgrade = (protocol: string): Promise<number> =>
    statusOf(port, get, 'Connection: Upgrade', `Upgrade: ${protocol}`);
  expect(await statusOf(port, 'GET / HTTP/1.0')).toBe(200);
  expect(await upgrade('TLS/1.2')).toBe(200);
  expect(await statusOf(port, 'GET /reset HTTP/1.1')).toBe(200);
  expect(await statusOf(port, 'POST /reset HTTP/1.1', 'Content-Length: 0')).toBe(503);
  for (let open = 0; open < streams; open += 100) {
    expect(new Set(await Promise.all(Array.from({ length: 100 }, () => upgrade('websocket'))))).toEqual(new Set([101]));
  }
  expect([await statusOf(port, get), await slow]).toEqual([200, 200]);
  expect(mesh.flaws()).toEqual([]);
});

it('gRPC opens many streams, through Envoy and without a proxy', async () => {
  let open = 0;
  const server = createHttp2Server({ maxSessionMemory: 100 }).on('stream', (stream) => {
    stream.on('error', () => undefined);
    open += 1;
  });
  const mesh = await startWith(server, 'grpc');
  const port = await mesh.callers.startEnvoy('envoy-sidecar.yaml');
  const bootstrap = readFileSync(join(examples, 'bootstrap.json'), 'utf8');
  process.env['GRPC_XDS_BOOTSTRAP_CONFIG'] = bootstrap.replace('7400', `${mesh.cluster.members[0]?.client}`);
  registerXds();
  const same = (bytes: Buffer): Buffer => bytes;
  for (const target of ['xds:///web', `127.0.0.1:${port}`]) {
    const options = { 'grpc.default_authority': 'web', 'grpc.enable_http_proxy': 0 };
    const client = new Client(target, credentials.createInsecure(), options);
    onTestFinished(() => client.close());
    await new Promise((resolve) => client.waitForReady(Date.now() + stepMs, resolve));
    for (open = 0; open < streams;) {
      const expected = open + 100;
      for (let i = 0; i < 100; i++) client.makeBidiStreamRequest('/a.B/C', same, same).on('error', () => undefined);
      await expect.poll(() => open, { message: target }).toBe(expected);
    }
  }
  expect(mesh.flaws()).toEqual([]);
});

it('Envoy sends no plaintext to an https endpoint, and status says why', async () => {
  const mesh = await startWith(
    createServer((_request, response) => response.end()),
    'https',
  );
  const port = await mesh.callers.startEnvoy('envoy-sidecar.yaml');
  await mesh.until('a response', async () => (await statusOf(port, get)) !== 0);
  expect(await statusOf(port, get)).toBe(503);
  const output = await runCommand(['status', '--server', mesh.cluster.servers], stepMs);
  expect(output).toContain('a of default/web: Envoy would call its https endpoint without TLS');
});
