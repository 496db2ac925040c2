// Failed calls: both the client library's error and `rollcall trace` explain the cause.
import { execFile } from 'node:child_process';
import dns from 'node:dns';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo, Server } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { ClusterFolder } from '../../../src/cli/serve/cluster-folder.ts';
import { ChattyService } from '../../kit/support/gateway/chatty-service.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { type Place, startPlace } from '../../kit/support/remote/places.ts';

let here: Place;
const servers: Server[] = [];
const ports = { plain: 0, tls: 0, http2: 0, none: 0 };
let caFile: string;

async function portOf(server: Server): Promise<number> {
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

beforeAll(async () => {
  here = await startPlace('home');
  const folder = new ClusterFolder(join(here.directory, 'tls'), Date.now());
  await folder.addAuthorities();
  const files = await folder.addInitialMember({ id: 'a', host: '127.0.0.1', port: 7_400 }, []);
  const [cert, key] = ['member.crt', 'member.key'].map((name) => readFileSync(join(files, name)));
  caFile = join(files, 'members-ca.crt');
  const plain = createServer(({ url = '' }, response) => {
    if (url === '/hang') return;
    if (url === '/stall') return void response.write('part');
    if (url === '/break') return void response.write('part', () => response.destroy());
    if (url === '/events') return void response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':');
    if (url.startsWith('/to?')) return void response.writeHead(302, { location: url.slice(4) }).end();
    if (url === '/loop') return void response.writeHead(302, { location: url }).end();
    response.writeHead(Number(url.slice(1)) || 200, url === '/large' ? { large: 'x'.repeat(100_000) } : {}).end();
  });
  ports.plain = await portOf(plain);
  ports.tls = await portOf(createTlsServer({ cert, key }, (_request, response) => response.end()));
  ports.http2 = await portOf(createHttp2Server());
  [ports.none = 0] = await freePorts(1);
});
afterAll(async () => {
  for (const server of servers) server.close();
  await here?.stop();
});

/** Fails the command's name lookups, which would otherwise depend on the machine's DNS server. */
const withoutDns = `--import=data:text/javascript,${encodeURIComponent(`import dns from 'node:dns/promises';
  dns.lookup = () => Promise.reject(Object.assign(new Error('not found'), { code: 'ENOTFOUND' }));`)}`;

function trace(...args: readonly string[]): Promise<{ readonly code: unknown; readonly text: string }> {
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: args[0] === 'trusted' ? caFile : undefined };
  const node = args[0] === 'named' ? [withoutDns] : [];
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      [...node, launcher, 'trace', ...args, '--server', here.address],
      { env },
      (error, out, err) => resolve({ code: error?.code ?? 0, text: out + err }),
    );
  });
}

it.each([
  ['port', 'none', 'http', '/', 'connection', 'nothing listens at its port'],
  ['authority', 'tls', 'https', '/', 'tls', 'its certificate is of an unknown authority'],
  ['no-tls', 'plain', 'https', '/', 'tls', 'it does not speak TLS'],
  ['wants-tls', 'tls', 'http', '/', 'answer', 'it has closed the connection'],
  ['protocol', 'http2', 'http', '/', 'answer', 'it speaks another protocol'],
  ['large', 'plain', 'http', '/large', 'answer', 'the headers of its answer are too large'],
] as const)('%s: both name service, instance and reason', async (service, port, protocol, path, step, what) => {
  await here.put(service, ports[port], {}, protocol);
  const named = `instance i${ports[port]} of ${service} at 127.0.0.1:${ports[port]}: ${what}`;
  const error: unknown = await here.client.fetch(service, path).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(TypeError);
  expect(error).toMatchObject({
    message: 'fetch failed',
    cause: { message: expect.stringContaining(named), cause: expect.any(Error) },
  });
  const { code, text } = await trace(service, '--path', path);
  expect(text).toMatch(new RegExp(`^${step} +\\d+ ms +FAILED: ${what}`, 'm'));
  expect([code, text]).toEqual([5, expect.stringContaining(named)]);
});

it('name: both say that the host is not known', async () => {
  const address = 'no-such-host.invalid';
  await here.put('named', 80, { endpoints: [{ name: 'main', protocol: 'http', address, port: 80 }] });
  const notFound = Object.assign(new Error('not found'), { code: 'ENOTFOUND' });
  vi.spyOn(dns, 'lookup').mockImplementation(
    (...args) => void setImmediate(args.at(-1) as (error: Error) => void, notFound),
  );
  const named = `instance i80 of named at ${address}:80: its host name is not known here`;
  await expect(here.client.fetch('named', '/')).rejects.toHaveProperty('cause.message', expect.stringContaining(named));
  expect(await trace('named')).toMatchObject({ text: expect.stringMatching(/^name +\d+ ms +FAILED: its host name/m) });
});

it('shows each step of a successful call, and the excluded instances', async () => {
  await here.put('trusted', ports.tls, { zone: 'near' }, 'https');
  await Promise.all([here.put('trusted', ports.none, { zone: 'far' }), here.put('trusted', 1, { zone: 'near' })]);
  await here.client.drain('trusted', { selector: { id: 'i1' }, reason: 'new disk' });
  const { code, text } = await trace('trusted', '--from', 'near/me', '--output', 'json');
  expect(code).toBe(0);
  expect((JSON.parse(text) as { steps: unknown }).steps).toMatchObject([
    { step: 'registry', text: expect.stringMatching(/^member a, .* old: 2 of 3 can be called$/) },
    { step: 'left-out', text: expect.stringMatching(/^i1: drained by .*new disk$/) },
    { step: 'instance', text: `i${ports.tls} at 127.0.0.1:${ports.tls}, https, in near` },
    { step: 'connection', ok: true },
    { step: 'tls', text: expect.stringContaining('TLSv1.3') },
    { step: 'answer', text: 'it answers GET with 200 OK' },
    { step: 'body', text: '0 bytes' },
  ]);
});

it('reports error responses and timeouts', async () => {
  await here.put('web', ports.plain);
  const [denied, large, late] = await Promise.all([
    trace('web', '--path', '/403'),
    trace('web', '--path', '/413'),
    trace('web', '--path', '/hang', '--timeout', '5s'),
  ]);
  expect(denied).toEqual({ code: 5, text: expect.stringMatching(/403 Forbidden\n.*credentials/) });
  expect(large).toEqual({ code: 5, text: expect.stringContaining('the call is too large') });
  expect(late).toEqual({ code: 7, text: expect.stringContaining('it does not answer in time') });
});

it('reports that no instance is callable', async () => {
  await here.put('drained', 1);
  await here.client.drain('drained', { selector: { id: 'i1' }, reason: 'repair' });
  expect(await trace('drained')).toEqual({ code: 3, text: expect.stringMatching(/left-out +- +i1: drained .*repair/) });
  expect(await trace('unheard')).toEqual({ code: 3, text: expect.stringContaining('FAILED: member a') });
});

it('sends a health check to a gRPC service', async () => {
  const chatty = await ChattyService.start();
  onTestFinished(() => chatty.kill());
  const all = { healthy: here.member.client, bare: chatty.port, mistaken: ports.plain };
  for (const [service, port] of Object.entries(all)) await here.put(service, port, {}, 'grpc');
  expect(await Promise.all(Object.keys(all).map((service) => trace(service)))).toEqual([
    { code: 0, text: expect.stringContaining('says SERVING') },
    { code: 0, text: expect.stringContaining('has no health service') },
    { code: 5, text: expect.stringContaining('it speaks another protocol') },
  ]);
});

it('calls each instance, or the one that --id names', async () => {
  await Promise.all([here.put('mixed', ports.plain), here.put('mixed', ports.none)]);
  const { code, text } = await trace('mixed');
  expect([code, text.match(/200 OK|FAILED/g)?.sort()]).toEqual([5, ['200 OK', 'FAILED']]);
  expect(await trace('mixed', '--id', `i${ports.plain}`)).toMatchObject({ code: 0 });
  expect(await trace('mixed', '--id', 'gone')).toEqual({ code: 3, text: expect.stringContaining('no instance gone') });
});

it.each([
  ['/break', 5, /^body .*FAILED: its response breaks off/m],
  ['/stall', 7, /^body .*FAILED: it does not answer in time/m],
  ['/events', 0, /^body .*an event stream/m],
  ['/to?/204', 0, /^redirect .*to \/204\n.*\n.*204 No Content/m],
  ['/to?http://127.0.0.1:CLOSED/', 5, /redirected to http:\S+ nothing listens.*\nnext: correct the Location/],
  ['/to?http://[::1]:CLOSED/', 0, /not followed/],
  ['/loop', 5, /redirects more than 5 times/],
])('follows the response to %s to its end', async (path, code, pattern) => {
  await here.put('web', ports.plain);
  const timeout = path === '/stall' ? '5s' : '50s';
  const result = await trace('web', '--path', path.replace('CLOSED', `${ports.none}`), '--timeout', timeout);
  expect(result).toEqual({ code, text: expect.stringMatching(pattern) });
});

it('names the namespace that has the service', async () => {
  await here.put('staged', ports.plain, { namespace: 'staging' });
  expect(await trace('staged')).toEqual({ code: 3, text: expect.stringContaining('add --namespace staging') });
});
