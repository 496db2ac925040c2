// Failed calls: both the client library's error and `rollcall trace` explain the cause.
import dns from 'node:dns';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer as createTlsServer } from 'node:https';
import { syncBuiltinESMExports } from 'node:module';
import { beforeEach, expect, it, vi } from 'vitest';
import { SystemClock } from '../../../src/base/system-clock.ts';
import type { InstanceInput } from '../../../src/client/types.ts';
import { createCa, issue } from '../../../src/server/tls/certificate-authority.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { listen, serveHttp } from '../../kit/fixtures/servers.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';
import { ChattyService } from '../../kit/support/gateway/chatty-service.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';

const cluster = await startCluster();
const client = cluster.client();
const nowMs = Date.now();
const ca = await createCa('Test', nowMs);
const { certificate: cert, key } = await issue(ca, {
  name: 'x',
  uri: 'rollcall://client/x',
  hosts: ['127.0.0.1'],
  nowMs,
});
const plain = await serveHttp(({ url = '' }, response) => {
  if (url === '/hang') return;
  if (url === '/stall') return void response.write('part');
  if (url === '/break') return void response.write('part', () => response.destroy());
  if (url === '/events') return void response.writeHead(200, { 'content-type': 'text/event-stream' }).write(':');
  if (url.startsWith('/to?')) return void response.writeHead(302, { location: url.slice(4) }).end();
  if (url === '/loop') return void response.writeHead(302, { location: url }).end();
  response.writeHead(Number(url.slice(1)) || 200, url === '/large' ? { large: 'x'.repeat(100_000) } : {}).end();
});
const ports = {
  plain,
  tls: await listen(createTlsServer({ cert, key }, (_request, response) => response.end())),
  http2: await listen(createHttp2Server()),
  none: await closedPort(),
};

// The command times its steps by the system's clock, where a stall would use up a short timeout.
beforeEach(
  () =>
    void vi
      .spyOn(SystemClock.prototype, 'setTimer')
      .mockImplementation((ms, callback) => cluster.clock.setTimer(ms, callback)),
);

async function put(service: string, port: number, more: Partial<InstanceInput> = {}, protocol = 'http') {
  const endpoints = [{ name: 'main', protocol, address: '127.0.0.1', port }];
  await client.register({ instance: { service, id: `i${port}`, endpoints, ...more }, lifetime: { persistent: true } });
}

async function trace(...args: readonly string[]): Promise<{ readonly code: number; readonly text: string }> {
  const { exitCode, stderr, stdout } = await cluster.cli(['trace', ...args]);
  return { code: exitCode, text: stdout + stderr };
}

it.each([
  ['port', 'none', 'http', '/', 'connection', 'nothing listens at its port'],
  ['authority', 'tls', 'https', '/', 'tls', 'its certificate is of an unknown authority'],
  ['no-tls', 'plain', 'https', '/', 'tls', 'it does not speak TLS'],
  ['wants-tls', 'tls', 'http', '/', 'answer', 'it has closed the connection'],
  ['protocol', 'http2', 'http', '/', 'answer', 'it speaks another protocol'],
  ['large', 'plain', 'http', '/large', 'answer', 'the headers of its answer are too large'],
] as const)('%s: both name service, instance and reason', async (service, port, protocol, path, step, what) => {
  await put(service, ports[port], {}, protocol);
  const named = `instance i${ports[port]} of ${service} at 127.0.0.1:${ports[port]}: ${what}`;
  const error: unknown = await client.fetch(service, path).catch((thrown: unknown) => thrown);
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
  await put('named', 80, { endpoints: [{ name: 'main', protocol: 'http', address, port: 80 }] });
  const notFound = Object.assign(new Error('not found'), { code: 'ENOTFOUND' });
  vi.spyOn(dns, 'lookup').mockImplementation(
    (...args) => void setImmediate(args.at(-1) as (error: Error) => void, notFound),
  );
  const lookup = vi.spyOn(dns.promises, 'lookup').mockRejectedValue(notFound);
  syncBuiltinESMExports();
  cleanUp(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  const named = `instance i80 of named at ${address}:80: its host name is not known here`;
  await expect(client.fetch('named', '/')).rejects.toHaveProperty('cause.message', expect.stringContaining(named));
  expect(await trace('named')).toMatchObject({ text: expect.stringMatching(/^name +\d+ ms +FAILED: its host name/m) });
  expect(lookup).toHaveBeenCalledOnce();
});

it('shows each step of a successful call, and the excluded instances', async () => {
  await put('trusted', ports.tls, { zone: 'near' }, 'https');
  await Promise.all([put('trusted', ports.none, { zone: 'far' }), put('trusted', 1, { zone: 'near' })]);
  await client.drain('trusted', { selector: { id: 'i1' }, reason: 'new disk' });
  // Only a new process reads this variable.
  const environment = { ...cluster.environment, NODE_EXTRA_CA_CERTS: cluster.scratch.write('ca.pem', ca.certificate) };
  const traced = new RollcallProcess(['trace', 'trusted', '--from', 'near/me', '--output', 'json'], environment);
  expect(await traced.exitCode).toBe(0);
  expect((JSON.parse(traced.stdout + traced.stderr) as { steps: unknown }).steps).toMatchObject([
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
  await put('web', ports.plain);
  const [denied, large, late] = await Promise.all([
    trace('web', '--path', '/403'),
    trace('web', '--path', '/413'),
    trace('web', '--path', '/hang', '--timeout', '1s'),
  ]);
  expect(denied).toEqual({ code: 5, text: expect.stringMatching(/403 Forbidden\n.*credentials/) });
  expect(large).toEqual({ code: 5, text: expect.stringContaining('the call is too large') });
  expect(late).toEqual({ code: 7, text: expect.stringContaining('it does not answer in time') });
});

it('reports that no instance is callable', async () => {
  await put('drained', 1);
  await client.drain('drained', { selector: { id: 'i1' }, reason: 'repair' });
  expect(await trace('drained')).toEqual({ code: 3, text: expect.stringMatching(/left-out +- +i1: drained .*repair/) });
  expect(await trace('unheard')).toEqual({ code: 3, text: expect.stringContaining('FAILED: member a') });
});

it('sends a health check to a gRPC service', async () => {
  const chatty = await ChattyService.start();
  const all = { healthy: cluster.member().client, bare: chatty.port, mistaken: ports.plain };
  for (const [service, port] of Object.entries(all)) await put(service, port, {}, 'grpc');
  expect(await Promise.all(Object.keys(all).map((service) => trace(service)))).toEqual([
    { code: 0, text: expect.stringContaining('says SERVING') },
    { code: 0, text: expect.stringContaining('has no health service') },
    { code: 5, text: expect.stringContaining('it speaks another protocol') },
  ]);
});

it('calls each instance, or the one that --id names', async () => {
  await Promise.all([put('mixed', ports.plain), put('mixed', ports.none)]);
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
  await put('web', ports.plain);
  const timeout = path === '/stall' ? '1s' : '50s';
  const result = await trace('web', '--path', path.replace('CLOSED', `${ports.none}`), '--timeout', timeout);
  expect(result).toEqual({ code, text: expect.stringMatching(pattern) });
});

it('names the namespace that has the service', async () => {
  await put('staged', ports.plain, { namespace: 'staging' });
  expect(await trace('staged')).toEqual({ code: 3, text: expect.stringContaining('add --namespace staging') });
});
