// TLS and the kinds of discovery, with the files of examples/mesh. test/scenarios covers routing and failures.
import { copyFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { get as getSecurely } from 'node:https';
import { ServerCredentials } from '@grpc/grpc-js';
import { beforeEach, expect, it } from 'vitest';
import { issue, createCa } from '../../../src/server/tls/certificate-authority.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { callerNames, missingTool } from './mesh/callers.ts';
import { Mesh } from './mesh/mesh.ts';

beforeEach((context) => {
  const missing = missingTool();
  if (missing !== undefined) context.skip(missing);
});

it('callers use the secrets that a service names, and check its name', async () => {
  const mesh = await Mesh.start({ tls: true });
  const { scratch, tls } = mesh.cluster;
  const at = (name: string): string => scratch.file(name);
  copyFileSync(tls.ca, at('registry-ca.crt'));
  copyFileSync(tls.certificate, at('registry-client.crt'));
  copyFileSync(tls.key, at('registry-client.key'));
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
  const demanding = ServerCredentials.createSsl(Buffer.from(authority.certificate), web ? [web] : [], true);
  await mesh.register('a', await mesh.backends.start('a', demanding));
  const secure = (name: string) =>
    mesh.client.setPolicy('web', { tls: { trust: 'services-ca', certificate: 'own', names: [name] } });
  await secure('spiffe://example.com/web');
  await mesh.callers.startWithTls();
  await mesh.calledOnly('a');
  expect(mesh.flaws()).toEqual([]);
  // Some callers keep their open connections, so only a new instance shows that all check the name.
  const [portOfB, portOfC] = [await mesh.backends.start('b', demanding), await mesh.backends.start('c', demanding)];
  await secure('spiffe://example.com/other');
  // Envoy follows the old policy until its new cluster has endpoints. Once it acknowledges c, it has switched.
  await mesh.known(await mesh.register('c', portOfC));
  await mesh.known(await mesh.register('b', portOfB));
  for (const id of ['a', 'c']) await mesh.known((await mesh.client.deregister({ service: 'web', id })).header.revision);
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
  const mesh = await Mesh.start();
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
  const port = await serveHttp((request, response) => response.end(`cart ${request.url}`));
  const admin = { ...httpAt(2), name: 'admin', protocol: 'tcp' };
  const endpoints = [admin, httpAt(port)];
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
