// Runs the applications of clients/java/matrix. Needs `make -C clients/java matrix` first.
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { freePorts } from '../../kit/processes/free-ports.ts';
import { planMembers, ProcessCluster, sleep } from '../../kit/processes/process-cluster.ts';
import { root } from '../../kit/project/project.ts';
import { ExampleService, testDirectory, timeout } from './example-service.ts';

const built = join(root, 'clients/java/matrix/target');
const testTimeout = 600_000;
const polling = { timeout, interval: 500 };
const commonProperties = [
  'server.address=127.0.0.1',
  'spring.config.import=rollcall:',
  'spring.cloud.gateway.server.webflux.discovery.locator.enabled=true',
  'management.server.address=127.0.0.1',
  'management.server.port=0',
  'management.endpoint.health.show-components=always',
  'rollcall.instance.health-path=/actuator/health',
  'rollcall.timeout=1m',
];
/** A POST to /NAME/ calls the service NAME, each through another client. */
const upstreams = { Mvc: ['rest-client', 'feign'], Gateway: ['web-client', 'routed'] };

let cluster: ProcessCluster;
let client: RollcallClient;

beforeEach(async (context) => {
  context.skip(!existsSync(built), 'needs `.ci/install clients`');
  cluster = new ProcessCluster({ directory: testDirectory(), members: await planMembers(1) });
  onTestFinished(() => cluster.stop());
  cluster.startAll();
  await cluster.leader(timeout);
  client = new RollcallClient({ servers: cluster.clientAddresses.join() });
  onTestFinished(() => client.close());
});

async function start(main: string, boot: string) {
  const service = main.toLowerCase();
  const folder = join(built, `${service}-${boot}`);
  const classpath = `${folder}/classes:${readFileSync(join(folder, 'classpath'), 'utf8')}`;
  const jvm = ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', classpath];
  const command = [...jvm, `matrix.${main}`, `--server.port=\${PORT}`, ...commonProperties.map((each) => `--${each}`)];
  const variables = { ROLLCALL_SERVER: cluster.clientAddresses.join(), ROLLCALL_SERVICE: service };
  const program = await ExampleService.start(client, { command }, variables);
  const { endpoints, metadata } = await vi.waitUntil(async () => {
    const { instances } = await client.discover({ service });
    return instances.find(({ callable, check }) => callable && check !== undefined);
  }, polling);
  const url = `http://127.0.0.1:${endpoints[0]?.port}`;
  return {
    program,
    url,
    post: async (name: string, body: string) => (await fetch(`${url}/${name}/`, { method: 'POST', body })).text(),
    health: async () => (await fetch(`http://127.0.0.1:${metadata['management.port']}/actuator/health`)).json(),
  };
}

async function register(service: string, port: number, weight: number): Promise<void> {
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
  await client.register({ instance: { service, id: `${port}`, endpoints, weight }, lifetime: { persistent: true } });
}

/** Echoes each body, but holds back the response to "hold". */
async function startBackend() {
  const held: (() => void)[] = [];
  const server = createServer((request, response) => {
    void text(request).then((body) => (body === 'hold' ? held.push(() => response.end(body)) : response.end(body)));
  });
  server.keepAliveTimeout = 0;
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { held, port: (server.address() as AddressInfo).port };
}

/** Calls the service by its name until the program has ended, and returns the distinct responses. */
async function stopUnderLoad(program: ExampleService, service: string, path: string): Promise<string[]> {
  const call = async () => (await client.fetch(service, path, { method: 'POST', body: 'load' })).text();
  const responses = new Set([await call()]);
  const stopped = new AbortController();
  const callers = Array.from({ length: 3 }, async () => {
    while (!stopped.signal.aborted) {
      responses.add(await call());
      await sleep(20);
    }
  });
  await Promise.all([program.stop().finally(() => stopped.abort()), ...callers]);
  return [...responses];
}

it.each([
  ['Mvc', '3.5'],
  ['Gateway', '3.5'],
  ['Mvc', '4.0'],
  ['Gateway', '4.1'],
  ['Mvc', '4.2'],
  ['Gateway', '4.2'],
] as const)(
  '%s on Spring Boot %s registers, calls, follows a setting and stops, also without a member',
  async (main, boot) => {
    const service = main.toLowerCase();
    const names = upstreams[main];
    const backend = await startBackend();
    const [closedPort = 0] = await freePorts(1);
    for (const name of names) {
      // The weights send the first attempt to the closed port.
      await register(name, closedPort, 1_000_000);
      await register(name, backend.port, 1);
    }

    let app = await start(main, boot);
    for (const name of names) expect(await app.post(name, 'first')).toBe('first');
    await expect.poll(app.health, polling).toMatchObject({ status: 'UP', components: { rollcall: { status: 'UP' } } });
    await client.config.put(`config/${service}/greeting`, 'welcome');
    await expect.poll(() => app.program.get(), polling).toBe('welcome');
    if (main === 'Gateway') {
      await register('late', backend.port, 1);
      await expect.poll(() => app.post('late', 'found'), polling).toBe('found');
    }

    await register(service, backend.port, 1);
    expect(await stopUnderLoad(app.program, service, `/${names[1]}/`)).toEqual(['load']);
    expect((await client.discover({ service })).instances).toHaveLength(1);

    app = await start(main, boot);
    for (const name of names) expect(await app.post(name, 'again')).toBe('again');
    await cluster.kill('a', 'SIGKILL');
    const duringOutage = { status: 'UP', components: { rollcall: { status: 'UNKNOWN' } } };
    await expect.poll(app.health, polling).toMatchObject(duringOutage);
    expect(await app.program.get()).toBe('welcome');
    const inFlight = Promise.all(names.map((name) => app.post(name, 'hold')));
    await vi.waitUntil(() => backend.held.length === names.length, polling);
    const stopped = app.program.stop();
    await vi.waitUntil(() => app.program.output.includes('Commencing graceful shutdown'), polling);
    for (const respond of backend.held) respond();
    expect(await inFlight).toEqual(['hold', 'hold']);
    await stopped;
  },
  testTimeout,
);

it('Spring Boot Admin finds a later service at its management port', { timeout: testTimeout }, async () => {
  const { url } = await start('Admin', '4.1');
  await start('Mvc', '4.2');
  const applications = async () =>
    (await fetch(`${url}/applications`, { headers: { accept: 'application/json' } })).json();
  await expect.poll(applications, polling).toContainEqual(expect.objectContaining({ name: 'mvc', status: 'UP' }));
});
