import { readdirSync } from 'node:fs';
import { get as httpGet, type IncomingMessage } from 'node:http';
import { describe, expect, it } from 'vitest';
import { unlistedLimits } from '../../../src/gateway/served-services.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { ChattyClient, ChattyService } from '../../kit/support/gateway/chatty-service.ts';
import { startGateway } from '../../kit/support/gateway/whole-gateway.ts';

const cluster = await startCluster();
const client = cluster.client();
const server = cluster.servers;
const all = { anonymous: true, services: { '*': {} }, metrics: '127.0.0.1:0' };
const port = await serveHttp((request, response) => response.end(request.headers['x-forwarded-prefix']));

function register(service: string, at: number = port, protocol: string = 'http'): Promise<unknown> {
  const endpoints = [{ name: 'main', protocol, address: '127.0.0.1', port: at }];
  return client.register({ instance: { service, id: 'a', endpoints }, lifetime: { ttlMs: 3_600_000 } });
}

async function get(url: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(url, init);
  return `${response.status} ${await response.text()}`;
}

const link = { 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document' };

describe('a gateway for all services', () => {
  it('serves a service from its registration on, over HTTP and gRPC', async () => {
    const { port: gatewayPort, url } = await startGateway(server, all);
    expect(await get(`${url}/late/`)).toMatch(/^404 .*late/);
    await register('late');
    expect(await get(`${url}/late/`)).toBe('200 /late');
    await register('greeter', (await ChattyService.start()).port, 'grpc');
    expect(await new ChattyClient(gatewayPort).call('echo', Buffer.from('hi'))).toEqual(Buffer.from('hi'));
    await cluster.must('deregister late --id a');
    await expect.poll(() => get(`${url}/late/`)).toMatch(/^503 /);
  });

  it.each<[Record<string, string>, number, object?]>([
    [{ origin: 'https://other.test' }, 403],
    [{ 'sec-fetch-site': 'cross-site' }, 403],
    [{ host: 'other.test', 'accept-language': 'en' }, 403],
    [{ origin: 'http://localhost:3000' }, 200],
    [{ 'accept-language': 'en' }, 200],
    [{ host: 'web.test' }, 200],
    [{ host: 'gateway:7404', 'accept-language': 'en' }, 200],
    [{ origin: 'https://other.test' }, 200, { otherSites: 'accept' }],
    [{ origin: 'https://other.test' }, 403, { services: { page: {} } }],
    [{ origin: 'https://other.test' }, 403, { otherSites: 'auto' }],
    [{ host: 'shop.test', origin: 'https://shop.test' }, 200],
    [{ 'x-forwarded-host': 'shop.test', origin: 'https://shop.test' }, 200],
    [{ origin: 'https://shop.test', 'sec-fetch-site': 'same-origin' }, 200],
    [{ host: 'shop.test', origin: 'http://shop.test' }, 403],
    [{ host: 'shop.test', 'x-forwarded-host': 'localhost', 'accept-language': 'en' }, 403],
    [{ host: 'shop.test', 'accept-language': 'en' }, 200, { allowedOrigins: ['http://shop.test'] }],
    [{ ...link, host: 'shop.test' }, 200],
    [link, 403],
  ])('responds to %o with %d: %o', async (headers, status, settings = {}) => {
    await register('page');
    const { url } = await startGateway(server, { ...all, ...settings });
    const response = await new Promise<IncomingMessage>((resolve) => httpGet(`${url}/page/`, { headers }, resolve));
    expect(response.resume().statusCode).toBe(status);
  });

  it('lists a service whose instances are all down', async () => {
    const { url } = await startGateway(server, all);
    await register('resting');
    await client.setStatus({ service: 'resting', id: 'a', status: 'starting' });
    expect(await get(`${url}/query?name=resting&all=true`)).toMatch(/^200 .*"callable": ?false/s);
  });

  it('prefers the settings of a listed service', async () => {
    await Promise.all([register('listed'), register('other')]);
    const { url } = await startGateway(server, { ...all, services: { '*': { namespace: 'staging' }, listed: {} } });
    expect([await get(`${url}/listed/`), await get(`${url}/other/`)]).toEqual([
      '200 /listed',
      expect.stringMatching(/^404 /),
    ]);
  });

  it('accepts /register only with a token', async () => {
    const callers = { deploy: { tokenFile: new Scratch().write('token', 'secret') } };
    const { url } = await startGateway(server, { ...all, callers });
    const post = { method: 'POST', body: `name=new&address=127.0.0.1:${port}` };
    expect(await get(`${url}/register`, post)).toMatch(/^403 .*only with a token/);
    expect(await get(`${url}/register`, { ...post, headers: { 'rollcall-token': 'secret' } })).toMatch(/^201 /);
    expect(await get(`${url}/register`, { ...post, method: 'DELETE' })).toMatch(/^403 /);
    expect(await get(`${url}/new/`)).toBe('200 /new');
  });

  it('keeps nothing of made-up names, and starts from its cache', async () => {
    const lone = await startCluster();
    const cacheDirectory = new Scratch().path;
    const registry = { servers: [lone.servers], cacheDirectory };
    const { metricsPort, url } = await startGateway(server, {
      ...all,
      registry,
    });
    for (const name of ['made-up', 'Not%20valid', '*', 'constructor']) {
      expect(await get(`${url}/${name}/`)).toMatch(/^404 /);
    }
    await lone.must(`register cached --id a --persistent --endpoint main=http://127.0.0.1:${port}`);
    expect(await get(`${url}/cached/`)).toBe('200 /cached');
    const files = (): string[] => readdirSync(cacheDirectory).filter((name) => name.endsWith('.json'));
    await until(() => files().length >= 2, 'cache files');
    expect(files()).toHaveLength(2);
    expect(await get(`http://127.0.0.1:${metricsPort}/metrics`)).not.toContain('made-up');

    await lone.stop();
    const cutOff = await startGateway(server, { ...all, registry });
    const names = ['cached', ...Array.from({ length: unlistedLimits.lookupsMax }, (_, i) => `unknown-${i}`)];
    expect(await get(`${cutOff.url}/cached/`)).toBe('200 /cached');
    const responses = await Promise.all([...names, 'one-more'].map((name) => get(`${cutOff.url}/${name}/`)));
    expect(responses.filter((each) => each.includes('too many'))).toHaveLength(1);
    expect(responses.filter((each) => each.includes('did not return'))).toHaveLength(unlistedLimits.lookupsMax);
  });

  it('drops the least recently called service above its limit, and finds it again', async () => {
    const names = Array.from({ length: unlistedLimits.servicesMax + 1 }, (_, i) => `s${i}`);
    await Promise.all(names.map((name) => register(name)));
    const { metricsPort, url } = await startGateway(server, all);
    for (const name of ['s0', 's1', 's0', ...names.slice(2)]) expect(await get(`${url}/${name}/`)).toBe(`200 /${name}`);
    const metrics = await get(`http://127.0.0.1:${metricsPort}/metrics`);
    expect(metrics.match(/^rollcall_gateway_instances\{/gm)).toHaveLength(unlistedLimits.servicesMax);
    expect([metrics.includes('"s0"'), metrics.includes('"s1"')]).toEqual([true, false]);
    expect(await get(`${url}/s1/`)).toBe('200 /s1');
  });
});

it.each([
  ['', 'needs --all-services and --anonymous'],
  ['--all-services', 'needs --all-services and --anonymous'],
  ['--all-services --anonymous --listen 7404', '--listen is "7404"; write host:port'],
  ['--all-services --anonymous --namespace A', '--namespace'],
  ['--all-services --config gateway.yaml', 'cannot be used with'],
])('`gateway %s` says what to write', async (flags, next) => {
  const result = await cli(...`gateway ${flags}`.trim().split(' '));
  expect(result).toMatchObject({ exitCode: 2, stderr: expect.stringContaining(next) });
});
