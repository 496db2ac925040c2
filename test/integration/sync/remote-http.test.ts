import dns from 'node:dns';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import * as z from 'zod';
import { proxyFor } from '../../../src/daemon/config/proxy.ts';
import { RemoteHttp, remoteHttpLimits } from '../../../src/sync/registries/remote-http.ts';
import { Throttle, throttleTimes } from '../../../src/sync/registries/throttle.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { registry, remoteOf, secretFile, serve } from '../../kit/support/sync/helpers.ts';
import { serveTls } from '../../kit/support/sync/tls-server.ts';
import { ManualClock } from '../../kit/fakes/manual-clock.ts';
import { listen } from '../../kit/fixtures/servers.ts';

const { signal } = new AbortController();
const call = { path: '/apps', signal };

function reader(url: string, fields: object = {}): () => Promise<string> {
  const { http } = remoteOf({ url, ...fields });
  return async () => (await http.json(call, z.object({ applications: z.string() }))).value.applications;
}

describe('a response', () => {
  it.each([
    [200, '<html>Sign in</html>', /is no JSON/],
    [200, '{}', /is wrong at "applications"/],
    [302, '', /answered with 302/],
    [404, '', /usually ends in \/eureka/],
    [503, 'starting', /503: starting/],
  ])('the response %i %s is a failure, not an empty list', async (status, body, message) => {
    const url = await serve((_, response) => void response.writeHead(status, { location: '/apps' }).end(body));
    await expect(reader(url)()).rejects.toThrow(message);
  });

  it('a truncated response is a failure', async () => {
    const url = await serve((_, response) => void response.write('{"applications":', () => response.destroy()));
    await expect(reader(url)()).rejects.toThrow('does not answer');
  });

  it('an endless response hits the size limit', async () => {
    const piece = Buffer.alloc(remoteHttpLimits.responseBytesMax / 16);
    const url = await serve((_, response) => void response.on('drain', () => response.write(piece)).write(piece));
    await expect(reader(url)()).rejects.toThrow(`more than ${remoteHttpLimits.responseBytesMax} bytes`);
  });

  it('may be compressed, and fails if it is cut off', async () => {
    const packed = gzipSync('{"applications":"all"}');
    const bodies = [packed, packed.subarray(0, -9)];
    const url = await serve(
      ({ headers }, response) =>
        void response.writeHead(200, { 'content-encoding': headers['accept-encoding'] }).end(bodies.shift()),
    );
    expect(await reader(url)()).toBe('all');
    await expect(reader(url)()).rejects.toThrow('unexpected end');
  });
});

describe('the next server', () => {
  it('is used after a failure', async () => {
    const read = reader(`http://${await deadAddress()},${await serve(() => ({ applications: 'second' }))}`);
    await expect(read()).rejects.toThrow('ECONNREFUSED');
    expect(await read()).toBe('second');
  });

  it.each([403, 429])('gets the same request after %i', async (status) => {
    const first = await serve((_, response) => void response.writeHead(status, { 'retry-after': '0' }).end());
    expect(await reader(`${first},${await serve(() => ({ applications: 'second' }))}`)()).toBe('second');
  });
});

describe('a rate limit', () => {
  it('is reported, and fails a request only after the last attempt', async () => {
    let attempts = 0;
    const url = await serve((_, response) => void response.writeHead(429).end(`attempt ${++attempts}`));
    const clock = new ManualClock();
    const http = new RemoteHttp(registry({ url }), clock);
    onTestFinished(() => http.close());
    let outcome: readonly string[] = [];
    void http.text(call).catch(({ message }: Error) => (outcome = [message, ...http.warnings]));
    await expect.poll(() => (clock.advance(5_000), outcome)).toHaveLength(2);
    expect(outcome.join()).toMatch(new RegExp(`429: attempt ${remoteHttpLimits.attemptsMax};.* has slowed`));
    clock.advance(2 * throttleTimes.halfLifeMs);
    expect(http.warnings).toEqual([]);
  });

  it.each([
    ['', throttleTimes.pauseMsMin],
    ['3', 3_000],
    ['999999', throttleTimes.pauseMsMax],
  ])('with Retry-After "%s" pauses all requests for %i ms, and then spaces them', async (header, pauseMs) => {
    const clock = new ManualClock();
    const throttle = new Throttle(clock);
    const sentMs = await throttle.turn(signal);
    for (let inFlight = 0; inFlight < 16; inFlight++) throttle.rejected(sentMs, header);
    let sent = 0;
    for (let waiting = 0; waiting < 3; waiting++) void throttle.turn(signal).then(() => sent++);
    const counts = [];
    for (const ms of [pauseMs - 1, 1, throttleTimes.gapMsMin]) {
      clock.advance(ms);
      await nextTurn();
      counts.push(sent);
    }
    expect(counts).toEqual([0, 1, 2]);
  });
});

it('checks the certificate against `serverName`, also through a proxy', async () => {
  const { ca, url } = await serveTls('server.dc1.consul', () => ({ applications: 'all' }));
  const fields = { ca: secretFile(ca), serverName: 'server.dc1.consul' };
  await expect(reader(url)()).rejects.toThrow('as `ca`');
  await expect(reader(url, { ca: fields.ca })()).rejects.toThrow('as `serverName`');
  expect(await reader(url, fields)()).toBe('all');

  const tunnels: unknown[] = [];
  const proxy = createServer().on('connect', (request, socket) => {
    tunnels.push(request.url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect(Number(new URL(url).port), '127.0.0.1'), socket, () => undefined);
  });
  const port = await listen(proxy);
  expect(await reader(url, { ...fields, proxy: `http://127.0.0.1:${port}` })()).toBe('all');
  expect(tunnels).toEqual([new URL(url).host]);
});

it.each([
  ['https://a.example', '', 'http://secure:1'],
  ['http://a.example', '', 'http://plain:1'],
  ['http://127.0.0.2', '', ''],
  ['http://[::1]:8500', '', ''],
  ['https://10.96.0.1', 'b, 10.96.0.0/12', ''],
  ['https://10.1.0.1', '10.96.0.0/12,10.0.0.0/99', 'http://secure:1'],
  ['https://a.example', '.example', ''],
  ['https://a.example', 'a.example:443', ''],
  ['https://aa.example', 'a.example', 'http://secure:1'],
  ['https://a.example', '*', ''],
])('%s with NO_PROXY=%s uses the proxy "%s"', (url, NO_PROXY, proxy) => {
  const environment = { HTTPS_PROXY: 'http://secure:1', http_proxy: 'plain:1', NO_PROXY };
  expect([proxyFor(url, '', environment), proxyFor(url, 'none', environment)]).toEqual([proxy, '']);
});

it('uses the proxy of the environment only if it cannot connect directly', async () => {
  // Loopback addresses never use that proxy, so the server needs a name.
  const { lookup } = dns;
  vi.spyOn(dns, 'lookup').mockImplementation((_, ...rest) => Reflect.apply(lookup, dns, ['127.0.0.1', ...rest]));
  const environment = { HTTP_PROXY: await serve(() => 'proxy') };
  const responderOf = (url: string): Promise<string> => {
    const http = new RemoteHttp({ ...registry({ url: url.replace('127.0.0.1', 'registry.test') }), environment });
    onTestFinished(() => http.close());
    return http.text(call);
  };
  expect(await responderOf(await serve(() => 'server'))).toBe('"server"');
  expect(await responderOf(`http://${await deadAddress()}`)).toBe('"proxy"');
  vi.restoreAllMocks();
});
