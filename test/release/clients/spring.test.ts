// Runs the applications of clients/java/matrix. Needs `make -C clients/java matrix` first.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer, type ServerOptions } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeEach, expect, it, vi } from 'vitest';
import type { RollcallClient } from '../../../src/client/client.ts';
import { productDefaults, startCluster, type TestCluster } from '../../kit/cluster/test-cluster.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { runCommand } from '../../kit/processes/command.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { sleep } from '../../kit/fixtures/waiting.ts';
import { readText, root } from '../../kit/project/project.ts';
import { ExampleService, timeout } from './example-service.ts';

const built = join(root, 'clients/java/matrix/target');
const testTimeout = 600_000;
const polling = { timeout, interval: 500 };
const commonProperties = [
  'server.address=127.0.0.1',
  'spring.config.import=rollcall:',
  'spring.profiles.active=dev',
  'spring.cloud.gateway.server.webflux.discovery.locator.enabled=true',
  'management.server.address=127.0.0.1',
  'management.server.port=0',
  'management.endpoint.health.show-components=always',
  'rollcall.instance.health-path=/actuator/health',
  'rollcall.timeout=1m',
];
/** A POST to /NAME/ calls the service NAME, each through another client. */
const upstreams = { Mvc: ['rest-client', 'feign'], Gateway: ['web-client', 'routed'], Proxy: ['filtered', 'routed'] };
const settings = `
greeting: base
spring.cloud.gateway.server.webmvc.routes:
  - { id: routed, uri: 'lb://routed', predicates: [Path=/routed/**] }
  - { id: filtered, uri: 'lb://filtered', predicates: [Path=/filtered/**], filters: [StripPrefix=1] }
  - { id: buffered, uri: 'lb://buffered', predicates: [Path=/buffered/**] }
  - { id: pay, uri: 'https://pay', predicates: [Path=/pay/**] }
  - { id: billing, uri: 'https://billing', predicates: [Path=/billing/**] }
---
spring.config.activate.on-profile: dev
greeting: imported
---
spring.config.activate.on-profile: prod
greeting: inactive
`;
const passphrase = 'password';

let cluster: TestCluster;
let client: RollcallClient;
/** Has a certificate for the name pay, which the applications trust. */
let keyStore: string;

beforeEach(async (context) => {
  context.skip(!existsSync(built), 'needs `.ci/install clients`');
  cluster = await startCluster({ processes: true, configuration: productDefaults });
  client = cluster.client();
  keyStore = new Scratch().file('pay.p12');
  const certificate = ['-genkeypair', '-keyalg', 'EC', '-dname', 'CN=pay', '-ext', 'san=dns:pay'];
  execFileSync('keytool', [...certificate, '-keystore', keyStore, '-storepass', passphrase], { stdio: 'pipe' });
});

async function importSettings(): Promise<void> {
  const file = new Scratch().write('application.yml', settings);
  const options = ['--format', 'spring', '--prefix', 'config/application/', '--server', cluster.servers];
  await runCommand(['config', 'import', file, ...options], timeout);
}

async function start(main: string, boot: string) {
  const service = main.toLowerCase();
  const folder = join(built, `${service}-${boot}`);
  const classpath = `${folder}/classes:${readFileSync(join(folder, 'classpath'), 'utf8')}`;
  const trust = [`-Djavax.net.ssl.trustStore=${keyStore}`, `-Djavax.net.ssl.trustStorePassword=${passphrase}`];
  const jvm = ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', ...trust, '-cp', classpath];
  const command = [...jvm, `matrix.${main}`, `--server.port=\${PORT}`, ...commonProperties.map((each) => `--${each}`)];
  const variables = { ROLLCALL_SERVER: cluster.servers, ROLLCALL_SERVICE: service };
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

async function register(service: string, port: number, weight: number, protocol = 'http'): Promise<void> {
  const endpoints = [{ name: 'main', protocol, address: '127.0.0.1', port }];
  await client.register({ instance: { service, id: `${port}`, endpoints, weight }, lifetime: { persistent: true } });
}

/** Echoes each body, but holds back the response to "hold", and truncates that to "break". */
async function startBackend(tls?: ServerOptions) {
  const held: (() => void)[] = [];
  const echo: RequestListener = (request, response) => {
    void text(request).then((body) => {
      if (body === 'hold') held.push(() => response.end(body));
      else if (body === 'break') response.write(body, () => request.socket.end());
      else response.end(body);
    });
  };
  const server = tls ? createTlsServer(tls, echo) : createServer(echo);
  server.keepAliveTimeout = 0;
  return { held, port: await listen(server) };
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
  ['Proxy', '3.5'],
  ['Mvc', '4.0'],
  ['Gateway', '4.1'],
  ['Mvc', '4.2'],
  ['Gateway', '4.2'],
  ['Proxy', '4.2'],
] as const)(
  '%s on Spring Boot %s registers, calls, follows a setting and stops, also without a member',
  async (main, boot) => {
    const service = main.toLowerCase();
    const names = upstreams[main];
    const backend = await startBackend();
    const [closedPort = 0] = await freePorts(1);
    for (const name of [...names, 'buffered']) {
      // The weights send the first attempt to the closed port.
      await register(name, closedPort, 1_000_000);
      await register(name, backend.port, 1);
    }
    const secure = await startBackend({ pfx: readFileSync(keyStore), passphrase });
    for (const name of ['pay', 'billing']) await register(name, secure.port, 1, 'https');
    await importSettings();

    let app = await start(main, boot);
    expect(await app.program.get()).toBe('imported');
    for (const name of names) expect(await app.post(name, 'first')).toBe('first');
    // A retry would send this request without its body.
    if (main === 'Proxy') expect(await app.post('buffered', 'whole')).toMatch(/^whole$|"status":5/);
    for (const name of names) {
      // On a busy machine, a JVM's first handshakes can outlast the connect timeout.
      await expect.poll(() => app.post(`pay/${name}`, 'secret'), polling).toBe('secret');
      expect(await app.post(`billing/${name}`, 'secret')).toContain('"status":5');
    }
    await expect.poll(() => app.program.output, polling).toContain('No subject alternative');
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

it.each((['Mvc', 'Gateway', 'Proxy'] as const).flatMap((main) => ['3.5', '4.2'].map((boot) => [main, boot] as const)))(
  '%s on Spring Boot %s reports a broken body as an error of its instance',
  async (main, boot) => {
    const { port } = await startBackend();
    for (const name of upstreams[main]) await register(name, port, 1);
    await importSettings();
    const app = await start(main, boot);
    for (const name of upstreams[main]) {
      expect(await app.post(name, 'whole')).toBe('whole');
      await app.post(name, 'break').catch(() => undefined);
      const instances = async () => (await client.callStats({ service: name })).recent?.instances;
      await expect.poll(instances, polling).toMatchObject([{ id: `${port}`, errors: 1 }]);
    }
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

it('the guide shows the recipes for HTTPS that the applications use', () => {
  const compact = (code: string) => code.replaceAll(/\s/g, '');
  const sources = ['mvc/ByName', 'gateway/ByName', 'proxy/Proxy'].map((name) =>
    readText(`clients/java/matrix/${name.replace('/', '/src/main/java/matrix/')}.java`),
  );
  const section = readText('docs/guides/spring-boot.md')
    .split('\n## ')
    .find((each) => each.startsWith('HTTPS'));
  const recipes = section?.match(/(?<=```java)[^`]+/g) ?? [];
  expect(recipes).toHaveLength(sources.length);
  for (const recipe of recipes) expect(compact(sources.join())).toContain(compact(recipe));
});
