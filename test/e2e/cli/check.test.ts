import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { Server } from '@grpc/grpc-js';
import { describe, expect, it } from 'vitest';
import { downReason } from '../../../src/cli/run/down-reason.ts';
import { parseCheck, runCheck } from '../../../src/cli/run/local-check.ts';
import { HealthService } from '../../../src/frontends/grpc/health-service.ts';
import { deadAddress } from '../../kit/doubles/fake-member.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { serveGrpc } from '../../kit/fixtures/serve-grpc.ts';
import { listen, serveHttp } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const check = (text: string, timeoutMs = 60_000): Promise<string | undefined> =>
  runCheck(parseCheck(text), timeoutMs).then((failure) => failure?.why);

describe('checks', () => {
  it.each([
    ['http://127.0.0.1:8080/healthz', { kind: 'http', url: 'http://127.0.0.1:8080/healthz' }],
    ['tcp://db.local:5432', { kind: 'tcp', host: 'db.local', port: 5432 }],
    ['tcp://[::1]:5432', { kind: 'tcp', host: '::1', port: 5432 }],
    ['grpc://127.0.0.1:50051', { kind: 'grpc', host: '127.0.0.1', port: 50_051, service: '' }],
    ['grpc://127.0.0.1:50051/shop.v1.Cart', { kind: 'grpc', host: '127.0.0.1', port: 50_051, service: 'shop.v1.Cart' }],
  ])('reads %s', (text, expected) => {
    expect(parseCheck(text)).toEqual(expected);
  });

  it.each([
    '',
    'x',
    'http://',
    'tcp://h',
    'tcp://h:0',
    'tcp://h:65536',
    'tcp://h:1/x',
    'grpc://h',
    'udp://h:1',
    'tcp://::1:1',
  ])('rejects "%s"', (text) => {
    expect(() => parseCheck(text)).toThrow(/is invalid; write e.g. http:/);
  });

  it('passes an HTTP check on status 200 to 399', async () => {
    const codes: Readonly<Record<string, number>> = {
      '/a': 200,
      '/b': 204,
      '/c': 302,
      '/d': 399,
      '/e': 400,
      '/f': 503,
    };
    const port = await serveHttp(
      ({ url = '' }, response) => url in codes && response.writeHead(codes[url] ?? 0).end('well'),
    );
    const address = `127.0.0.1:${port}`;
    const told = await Promise.all(Object.keys(codes).map((path) => check(`http://${address}${path}`)));
    expect(told.slice(0, 4)).toEqual([undefined, undefined, undefined, undefined]);
    expect(told.slice(4)).toEqual([`http://${address}/e answers 400`, `http://${address}/f answers 503`]);
    expect(await check(`http://${address}/silent`, 50)).toBe(`http://${address}/silent does not answer within 50 ms`);
    expect(await check(`http://${await deadAddress()}/`)).toMatch(/ECONNREFUSED/);
  });

  it('passes a TCP check if it connects', async () => {
    const port = await listen(createServer());
    expect(await check(`tcp://127.0.0.1:${port}`)).toBeUndefined();
    expect(await check(`tcp://${await deadAddress()}`)).toMatch(/ECONNREFUSED/);
  });

  it('passes a gRPC check on SERVING', async () => {
    const health = new HealthService(['shop.v1.Cart']);
    const server = new Server();
    server.addService(health.definition, health.implementation);
    health.setServing(true);
    const port = await serveGrpc(server);
    expect(await check(`grpc://127.0.0.1:${port}`)).toBeUndefined();
    expect(await check(`grpc://127.0.0.1:${port}/shop.v1.Cart`)).toBeUndefined();
    expect(await check(`grpc://127.0.0.1:${port}/unknown`)).toMatch(/NOT_FOUND/);
    health.setServing(false);
    expect(await check(`grpc://127.0.0.1:${port}/shop.v1.Cart`)).toMatch(/reports that it is not serving$/);
    expect(await check(`grpc://${await deadAddress()}`)).toMatch(/UNAVAILABLE/);
  });
});

it.each([
  ['503', 'its http check fails: status 503'],
  ['hang', 'its http check fails: timeout'],
  ['reset', 'its http check fails: ECONNRESET'],
])('publishes the failure of /%s without the URL', async (path, reason) => {
  const port = await serveHttp((request, response) => {
    if (path === 'reset') request.socket.resetAndDestroy();
    else if (path === '503') response.writeHead(503).end();
  });
  const own = parseCheck(`http://user:secret@127.0.0.1:${port}/${path}`);
  const failure = await runCheck(own, path === 'hang' ? 100 : 60_000);
  expect(failure && downReason(own, failure)).toBe(reason);
});

describe('a script check', () => {
  const script = (text: string, timeoutMs = 30_000, signal?: AbortSignal): Promise<string | undefined> =>
    runCheck({ kind: 'script', text, environment: { ...process.env, WORD: 'word' } }, timeoutMs, signal).then(
      (failure) => failure?.why,
    );

  it('passes if it exits with 0, even if it leaves a process behind', async () => {
    expect(await script('test "$WORD" = word')).toBeUndefined();
    expect(await script('sleep 2 & exit 0')).toBeUndefined();
  });

  it('fails with its exit code and first line of output', async () => {
    expect(await script('echo broken; echo more; exit 4')).toBe('echo broken; echo more; exit 4 ended with 4: broken');
    expect(await script('sleep 2 & exit 1')).toBe('sleep 2 & exit 1 ended with 1');
    expect(await script('kill -9 $$')).toBe('kill -9 $$ ended with SIGKILL');
    const much = await script('head -c 100000 /dev/zero | tr "\\0" x; exit 1');
    expect(much?.length).toBeLessThan(300);
  });

  it('is killed with its descendants on timeout or abort', async () => {
    const scratch = new Scratch();
    const pid = scratch.file('pid');
    const text = `sleep 400 & echo $! > ${pid}; wait`;
    // It may not have been reaped yet.
    const isGone = (): boolean =>
      /^(?:Z.*\n)?$/.test(String(spawnSync('ps', ['-o', 'stat=', '-p', scratch.read('pid').trim()]).stdout));
    const late = script(text, 100);
    // Blocks, so that the timeout cannot kill the script before it has a descendant.
    spawnSync('sh', ['-c', 'until [ -s "$0" ]; do sleep 0.05; done', pid], { timeout: 50_000 });
    expect(await late).toBe(`${text} does not end within 100 ms`);
    await until(isGone, 'the process is gone');
    const ending = new AbortController();
    rmSync(pid);
    const running = script(text, 30_000, ending.signal);
    await until(() => scratch.read('pid') !== '', 'it runs');
    ending.abort();
    expect(await running).toBe(`${text} was stopped`);
    await until(isGone, 'the process is gone');
  });
});
