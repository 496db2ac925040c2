// Docker's DNS is faked here. test/release/deployment/docker-page.test.ts has a real one.
import dns from 'node:dns';
import { createServer, get } from 'node:http';
import { promisify } from 'node:util';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { confirmHost } from '../../../src/gateway/container-addresses.ts';
import { unconfirmedHost } from '../../../src/domain/instances/container-endpoint.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { ChattyClient, ChattyService } from '../../kit/support/gateway/chatty-service.ts';
import { startGateway } from '../../kit/support/gateway/whole-gateway.ts';

const cluster = await startCluster();
const container = '123456789012';
const failing = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }));

afterEach(() => void vi.restoreAllMocks());

/** Whether a plain call, an upgrade, a call to all instances and a gRPC call reach the address of the container. */
async function reached(host = '127.0.0.1'): Promise<readonly boolean[]> {
  const hosts = new Set<string | undefined>();
  const instance = createServer(({ headers }, response) => (hosts.add(headers.host), response.end()));
  instance.on('upgrade', ({ headers }, socket) => (hosts.add(headers.host), socket.end('HTTP/1.1 200 OK\r\n\r\n')));
  const port = await listen(instance);
  cleanUp(() => instance.close().closeAllConnections());
  const endpoint = `--id a --persistent --endpoint docker-${container}=`;
  await cluster.must(`register web ${endpoint}http://${host}:${port}`);
  await cluster.must(`register greeter ${endpoint}grpc://${host}:${(await ChattyService.start()).port}`);
  const gateway = await startGateway(cluster.servers, { anonymous: true, services: { '*': {} } });
  const isOk = (headers: Record<string, string>): Promise<boolean> =>
    new Promise((resolve) =>
      get(`${gateway.url}/web/`, { headers }, (each) => resolve(each.resume().statusCode === 200)),
    );
  const results = await Promise.all([
    isOk({}),
    isOk({ connection: 'upgrade', upgrade: 'echo' }),
    fetch(`${gateway.url}/dispatch?name=web&path=/`).then(async (each) => !(await each.text()).includes('"error"')),
    new ChattyClient(gateway.port).call('echo', Buffer.from('hi')).then(
      () => true,
      () => false,
    ),
  ]);
  // Development servers reject unknown host names.
  expect([...hosts]).toEqual(results[0] ? [`127.0.0.1:${port}`] : []);
  return results;
}

describe("a gateway that calls a container's address", () => {
  const { prototype } = dns.promises.Resolver;
  const at = (address: string) => () => Promise.resolve([address]);
  const running = at('127.0.0.9');

  it.each([
    ['the container has it', true, running, at('127.0.0.1')],
    ['Docker names its address in another network', true, running, at('240.0.0.1')],
    ['the engine is down', true, failing(dns.CONNREFUSED), failing(dns.CONNREFUSED)],
    ['the engine hangs', true, failing(dns.TIMEOUT), failing(dns.TIMEOUT)],
    ['the container has another', false, running, at('127.0.0.2')],
    ['the container has ended', false, running, failing(dns.NOTFOUND)],
    ['the outer name servers are silent about an ended container', false, running, failing(dns.TIMEOUT)],
  ])('in a Docker network, if %s: %s', async (_, isCalled, ofGateway, ofContainer) => {
    vi.spyOn(dns, 'getServers').mockReturnValue(['127.0.0.11']);
    const asked = vi.spyOn(prototype, 'resolve4');
    asked.mockImplementation((name) => (name === container ? ofContainer() : ofGateway()));
    expect(await reached()).toEqual([isCalled, isCalled, isCalled, isCalled]);
    expect(asked).toHaveBeenCalledWith(container);
  });

  it.each([
    ['Docker confirms it', true, '127.0.0.11', at('127.0.0.1')],
    ['the container has another', false, '127.0.0.11', at('127.0.0.2')],
    ['the engine is down', false, '127.0.0.11', failing(dns.CONNREFUSED)],
    ['the gateway is outside of Docker', false, '127.0.0.1', at('127.0.0.1')],
  ])('that the sync has withdrawn, if %s: %s', async (_, isCalled, server, response) => {
    vi.spyOn(dns, 'getServers').mockReturnValue([server]);
    vi.spyOn(prototype, 'resolve4').mockImplementation(response);
    expect(await reached(unconfirmedHost(container, '127.0.0.1'))).toEqual([isCalled, isCalled, isCalled, isCalled]);
  });

  it('asks only once it is connected, since the address can pass on until then', async () => {
    vi.spyOn(dns, 'getServers').mockReturnValue(['127.0.0.11']);
    const asked = vi.spyOn(prototype, 'resolve4').mockImplementation(at('127.0.0.1'));
    await cluster.must(`register closed --id a --persistent --endpoint docker-${container}=http://127.0.0.1:1`);
    const gateway = await startGateway(cluster.servers, { anonymous: true, services: { '*': {} } });
    expect((await fetch(`${gateway.url}/closed/`)).status).toBe(502);
    expect(asked).not.toHaveBeenCalled();
  });

  it.each([
    ['outside of Docker', '127.0.0.1', '127.0.0.1'],
    ['about another network', '127.0.0.11', '240.0.0.1'],
  ])('asks nobody %s', async (_, server, address) => {
    vi.spyOn(dns, 'getServers').mockReturnValue([server]);
    const asked = vi.spyOn(prototype, 'resolve4').mockImplementation(running);
    await promisify(confirmHost)(`${container}.${address}.container.invalid`);
    expect(asked).not.toHaveBeenCalled();
  });
});
