// Standard HTTP clients of other languages get the answers of an instance through the gateway.
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createServer, type RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, type TestContext } from 'vitest';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { root } from '../../kit/project/project.ts';
import { TestGateway } from '../../kit/support/gateway/gateway-harness.ts';

const programs = join(root, 'test/release/examples/gateway-clients');

const instance: RequestListener = (request, response) => {
  if (request.url === '/refused') {
    response.writeHead(413, { connection: 'close' }).end('too large');
  } else if (request.url === '/unauthorized') {
    response.writeHead(401, { 'www-authenticate': 'Other' }).end('who?');
  } else if (request.url === '/events') {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: 1\n\n');
    setImmediate(() => response.end('data: 2\n\n'));
  } else request.pipe(response);
};

const responses = [
  'form 200 a=1',
  'slow 200 xxxx',
  'refused 413 too large',
  'unauthorized 401 who?',
  'events data: 1||data: 2||',
];

/** Greets over WebSocket (RFC 6455). */
function greet(request: { readonly headers: NodeJS.Dict<string | string[]> }, socket: Socket): void {
  const key = `${String(request.headers['sec-websocket-key'])}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`;
  const accept = createHash('sha1').update(key).digest('base64');
  const head = ['HTTP/1.1 101 Switching Protocols', 'Connection: Upgrade', 'Upgrade: websocket'];
  socket.on('error', () => undefined);
  socket.write([...head, `Sec-WebSocket-Accept: ${accept}`, '', ''].join('\r\n'));
  socket.write(Buffer.from([0x81, 5, ...Buffer.from('hello')]));
}

/** What the program prints when it calls an instance that may take 2 s for its answer. */
async function printed(command: string, ...args: readonly string[]): Promise<string> {
  const port = await listen(createServer(instance).on('upgrade', greet));
  const gateway = await TestGateway.start({ ports: [port], timeoutMs: 2_000 });
  const url = `http://127.0.0.1:${gateway.port}/greeter`;
  const client = spawn(command, args.concat(url), { cwd: programs, stdio: ['ignore', 'pipe', 'inherit'] });
  cleanUp(() => client.kill());
  const output = await text(client.stdout);
  expect(gateway.greeter.failed).toEqual([]);
  return output;
}

function needs(context: TestContext, what: string, command: string, ...args: readonly string[]): void {
  if (spawnSync(command, args).status !== 0) context.skip(`needs ${what}`);
}

it("Java's standard client gets the responses of the instance, and a WebSocket", async (context) => {
  needs(context, 'a JDK of Java 25', 'javac', '-version');
  expect((await printed('java', 'HttpCalls.java')).split('\n')).toEqual([...responses, 'socket hello', '']);
});

it("Go's standard client gets the responses of the instance", async (context) => {
  needs(context, 'Go', 'go', 'version');
  expect((await printed('go', 'run', 'http_calls.go')).split('\n')).toEqual([...responses, '']);
});

it("Python's standard client gets the responses of the instance", async (context) => {
  needs(context, 'Python 3.15', 'python3', '--version');
  expect((await printed('python3', 'http_calls.py')).split('\n')).toEqual([...responses, '']);
});

it('curl gets the response of the instance, even if it offers HTTP/2', async (context) => {
  needs(context, 'curl', 'curl', '--version');
  expect(await printed('sh', '-c', 'curl -s --http2 -d a=1 "$0/form"')).toBe('a=1');
});
