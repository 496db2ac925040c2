import { createServer, request } from 'node:http';
import { expect, it } from 'vitest';
import { gatewayConfigOf } from '../../../src/gateway/config.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { certificateOf, IdentityDirectory, idOf, newRoot } from '../../kit/support/client/identities.ts';
import { RuleMember, TestRelay } from '../../kit/support/client/ruled-service.ts';
import { startGateway } from '../../kit/support/gateway/whole-gateway.ts';
import { Greeter, GreeterClient } from '../client/greeters.ts';

const root = await newRoot('root');
const [web, own] = [await certificateOf(root, 'web'), await certificateOf(root, 'gateway')];

async function scene(protocol: string, port: number, hasIdentity = true) {
  const relay = await TestRelay.start(port, web, root);
  const member = await RuleMember.start({ mode: 'enforce', ports: [relay.port], protocol });
  const store = new IdentityDirectory().write(own, root);
  const { url } = await startGateway(member.address, {
    anonymous: true,
    services: { web: {}, pay: {} },
    ...(hasIdentity && { identity: store.paths }),
  });
  return { member, relay, store, url };
}

function httpProgram(): Promise<number> {
  const server = createServer((_, response) => response.end('hello'));
  server.on('upgrade', (_, socket) => socket.end('HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n'));
  return listen(server);
}

function upgrade(url: string): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const call = request(url, { headers: { connection: 'upgrade', upgrade: 'echo' } }).on('error', reject);
    call.on('response', (response) => resolve(response.resume().statusCode));
    call.on('upgrade', (response, socket) => resolve(socket.destroy() && response.statusCode)).end();
  });
}

const text = async (url: string): Promise<string> => (await fetch(url)).text();

it('calls, upgrades and dispatches with its identity, and only to the right service', async () => {
  const { relay, url } = await scene('http', await httpProgram());
  expect([await text(`${url}/web/`), await upgrade(`${url}/web/`)]).toEqual(['hello', 101]);
  expect(await text(`${url}/dispatch?name=web&path=/`)).toContain('hello');
  expect([...relay.senders]).toEqual([idOf('gateway')]);
  relay.senders.clear();
  expect([(await fetch(`${url}/pay/`)).status, await upgrade(`${url}/pay/`)]).toEqual([502, 502]);
  expect(await text(`${url}/dispatch?name=pay&path=/`)).not.toContain('hello');
  expect(relay.senders.size).toBe(0);
});

it('sends nothing without an identity', async () => {
  const { relay, url } = await scene('http', await httpProgram(), false);
  for (const path of ['/web/', '/dispatch?name=web&path=/']) {
    expect(await text(url + path)).toContain('web accepts only callers with an identity');
  }
  expect([await upgrade(`${url}/web/`), relay.senders.size]).toEqual([503, 0]);
});

it('proxies gRPC through changes of rule and certificate, and closes the old connection', async () => {
  const greeter = await Greeter.start('hello');
  const { member, relay, store, url } = await scene('grpc', greeter.port);
  const open = (service: string): GreeterClient => {
    const client = new GreeterClient(new URL(url).host, { 'grpc.default_authority': service });
    return client;
  };
  const client = open('web');
  await client.hello();
  await expect(open('pay').hello()).rejects.toThrow('UNAVAILABLE');
  store.write(await certificateOf(root, 'renewed'), root);
  const callers = (): Promise<string[]> => client.hello().then(() => [...relay.open.values()]);
  await expect.poll(callers).toEqual([idOf('renewed')]);
  for (const mode of ['open', 'report'] as const) {
    await member.set({ mode });
    await client.hello();
    expect(relay.senders).toContain(mode === 'open' ? 'plaintext' : idOf('renewed'));
    relay.senders.clear();
  }
});

it('rejects an identity without roots', () => {
  const config = JSON.stringify({ anonymous: true, services: { web: {} }, identity: { certificate: 'a.pem' } });
  expect(() => gatewayConfigOf(config, 'gateway.yaml', '/', {})).toThrow('needs both certificate and roots');
});
