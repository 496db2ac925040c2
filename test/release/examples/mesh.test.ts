// The examples of examples/mesh with real members: Envoy, and the gRPC libraries by xds:///.
import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { get as getSecurely } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { ServerCredentials } from '@grpc/grpc-js';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { issue, createCa } from '../../../src/cli/serve/certificate-authority.ts';
import { planMembers, sleep } from '../../kit/processes/process-cluster.ts';
import { makeTls } from '../../kit/processes/tls-cluster.ts';
import { stepMs } from './example-cluster.ts';
import { callerNames, isWhole, missingTool } from './mesh/callers.ts';
import { Mesh } from './mesh/mesh.ts';

beforeEach((context) => {
  const missing = missingTool();
  if (missing !== undefined) context.skip(missing);
});

it('callers follow drains and routes, and tolerate a killed member and a stale one', async () => {
  const mesh = new Mesh();
  await mesh.start({ members: await planMembers(3) });
  const { backends, callers, client, cluster } = mesh;
  for (const id of ['a', 'b']) await mesh.register(id, await backends.start(id));
  // A client would reject all endpoints because of this one.
  await mesh.register('named', 1, { address: 'web.example.com' });
  await callers.startAll('');
  await mesh.calledOnly('a', 'b');

  await mesh.known((await client.drain('web', { selector: { id: 'b' } })).header.revision);
  await mesh.calledOnly('a');
  await client.undrain('web', { selector: { id: 'b' } });
  await expectCanary(mesh);
  expect(mesh.flaws()).toEqual([]);

  await client.drain('web', { selector: { all: true } });
  await mesh.allFail();
  await client.undrain('web', { selector: { all: true } });
  await mesh.calledOnly('a', 'b', 'c');
  callers.failures.clear();

  await cluster.kill('a', 'SIGKILL');
  mesh.leadTo('b');
  for (const id of ['a', 'b']) await client.deregister({ service: 'web', id });
  await mesh.calledOnly('c');
  await expectOldStateKept(mesh);
  expect(mesh.flaws()).toEqual([]);
}, 600_000);

/** A tenth of the calls for a new version, then none, then all, and then no route. */
async function expectCanary(mesh: Mesh): Promise<void> {
  const { backends, client } = mesh;
  const route = (percent: number) => client.setPolicy('web', { route: { shares: [{ version: 'v2', percent }] } });
  await route(10);
  await mesh.known(await mesh.register('c', await backends.start('c'), { version: 'v2' }));
  await mesh.until('a call to c', () => callerNames.every((name) => backends.callsOf(name).includes('c')));
  backends.forget();
  await mesh.until('400 calls', () => callerNames.every((name) => backends.callsOf(name).length >= 400));
  for (const name of callerNames) {
    const canary = backends
      .callsOf(name)
      .slice(0, 400)
      .filter((backend) => backend === 'c');
    // Some libraries draw at random: 40 with a deviation of 6. Without the route, c would get 133.
    expect({ name, calls: canary.length }).toSatisfy(({ calls }: { calls: number }) => calls > 10 && calls < 75);
  }
  await route(0);
  await mesh.calledOnly('a', 'b');
  await route(100);
  await mesh.calledOnly('c');
  await client.setPolicy('web', { route: null });
}

/** Member a comes back while the others stand still. It still has the instances a and b. */
async function expectOldStateKept(mesh: Mesh): Promise<void> {
  const { backends, cluster, door } = mesh;
  for (const id of ['b', 'c']) cluster.signal(id, 'SIGSTOP');
  cluster.start('a');
  await mesh.until('member a to start', () => cluster.logTail('a', 5).includes('"serves"'));
  const before = door.accepted;
  mesh.leadTo('a');
  backends.forget();
  await mesh.until('the callers to connect', () => door.accepted >= before + callerNames.length);
  await sleep(isWhole ? 70_000 : 2_000);
  for (const name of callerNames) expect([name, ...new Set(backends.callsOf(name))]).toEqual([name, 'c']);
  for (const id of ['b', 'c']) cluster.signal(id, 'SIGCONT');
  await cluster.leader(stepMs);
  await mesh.register('d', await backends.start('d'));
  await mesh.calledOnly('c', 'd');
}

it('callers use the secrets that a service names, and check its name', async () => {
  const mesh = new Mesh();
  const members = await planMembers(1);
  const { client: files, configurations } = await makeTls(join(mesh.directory, 'tls'), members);
  const at = (name: string): string => join(mesh.directory, name);
  copyFileSync(files.ROLLCALL_CA, at('registry-ca.crt'));
  copyFileSync(files.ROLLCALL_CERTIFICATE, at('registry-client.crt'));
  copyFileSync(files.ROLLCALL_KEY, at('registry-client.key'));
  const authority = await createCa('services', Date.now());
  writeFileSync(at('services-ca.crt'), authority.certificate);
  const certify = async (name: string) => {
    const made = await issue(authority, {
      name,
      uri: `spiffe://example.com/${name}`,
      hosts: ['localhost'],
      nowMs: Date.now(),
    });
    writeFileSync(at(`${name}.crt`), made.certificate);
    writeFileSync(at(`${name}.key`), made.key);
    return { cert_chain: Buffer.from(made.certificate), private_key: Buffer.from(made.key) };
  };
  const [web] = await Promise.all(['web', 'own', 'public'].map(certify));
  await mesh.start({ members, extraConfiguration: configurations });
  const demanding = ServerCredentials.createSsl(Buffer.from(authority.certificate), web ? [web] : [], true);
  await mesh.register('a', await mesh.backends.start('a', demanding));
  const secure = (name: string) =>
    mesh.client.setPolicy('web', { tls: { trust: 'services-ca', certificate: 'own', names: [name] } });
  await secure('spiffe://example.com/web');
  await mesh.callers.startAll('-tls');
  await mesh.calledOnly('a');
  expect(mesh.flaws()).toEqual([]);
  // A connection that is open stays so.
  await secure('spiffe://example.com/other');
  await mesh.known(await mesh.register('b', await mesh.backends.start('b', demanding)));
  await mesh.client.deregister({ service: 'web', id: 'a' });
  await mesh.allFail();
  for (const name of callerNames) expect([name, ...mesh.backends.callsOf(name)]).not.toContain('b');

  await registerCart(mesh);
  const port = await mesh.callers.startEnvoy('envoy-edge-tls.yaml');
  const request = { host: '127.0.0.1', servername: 'localhost', port, path: '/cart/7', ca: authority.certificate };
  await mesh.until('an answer of cart', async () => (await bodyOf(getSecurely(request))) === 'cart /cart/7');
}, 400_000);

/** The same file with a stream for each type in place of the aggregated one. */
function separately(text: string, apiType: string): string {
  const services = 'grpc_services: [{ envoy_grpc: { cluster_name: rollcall } }]';
  const source = `api_config_source: { api_type: ${apiType}, transport_api_version: V3, ${services} }`;
  return text.replace(/ {2}ads_config:\n(?: {4}.*\n)+/, '').replaceAll('ads: {}', source);
}

it('Envoy proxies HTTP with each kind of discovery, and avoids a dead instance', async () => {
  const mesh = new Mesh();
  await mesh.start({ members: await planMembers(1) });
  const { callers } = mesh;
  const sidecar = 'envoy-sidecar.yaml';
  const ports = [
    await callers.startEnvoy('envoy-edge.yaml'),
    await callers.startEnvoy(sidecar),
    await callers.startEnvoy(sidecar, (text) => text.replace('DELTA_GRPC', 'GRPC')),
    await callers.startEnvoy(sidecar, (text) => separately(text, 'GRPC')),
    await callers.startEnvoy(sidecar, (text) => separately(text, 'DELTA_GRPC')),
  ];
  const call = (port: number) =>
    bodyOf(get({ host: '127.0.0.1', port, path: '/cart/7', headers: { host: 'cart.shop.svc:80' } }));
  const allSay = async (text: string) => (await Promise.all(ports.map(call))).every((body) => body === text);
  await mesh.until('no instance', () => allSay('no healthy upstream'));
  await registerCart(mesh);
  await mesh.until('answers of cart', () => allSay('cart /cart/7'));
  const instance = { namespace: 'shop', service: 'cart', id: 'dead', endpoints: [httpAt(1)] };
  const { header } = await mesh.client.register({ instance, lifetime: { persistent: true } });
  await mesh.until('all to know', async () => {
    const { watchers } = await mesh.client.listWatchers('cart', { namespace: 'shop', behindRevision: header.revision });
    return watchers.length === 0;
  });
  for (let i = 0; i < 20; i++) expect(await Promise.all(ports.map(call))).toEqual(ports.map(() => 'cart /cart/7'));
  expect(mesh.flaws()).toEqual([]);
});

function httpAt(port: number) {
  return { name: 'main', protocol: 'http', address: '127.0.0.1', port };
}

async function registerCart({ client }: Mesh): Promise<void> {
  const server = createServer((request, response) => response.end(`cart ${request.url}`));
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const admin = { ...httpAt(2), name: 'admin', protocol: 'tcp' };
  const endpoints = [admin, httpAt((server.address() as AddressInfo).port)];
  await client.register({
    instance: { namespace: 'shop', service: 'cart', id: 'a', endpoints },
    lifetime: { persistent: true },
  });
}

/** Resolves with the response body or the connection error. */
function bodyOf(request: ReturnType<typeof get>): Promise<string> {
  return new Promise((resolve) => {
    request.on('error', (error) => resolve(error.message));
    request.on('response', (response) => void response.toArray().then((parts) => resolve(parts.join(''))));
  });
}
