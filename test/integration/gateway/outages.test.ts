import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { startRegistry, type TestRegistry } from '../../../src/testkit/index.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { startGateway } from './whole-gateway.ts';

let registry: TestRegistry;
let client: RollcallClient;

beforeEach(async () => {
  registry = await startRegistry();
  client = new RollcallClient({ servers: registry.address });
  await serve('good', (_, response) => response.end('ok'));
});

afterEach(() => {
  client.close();
  return registry.stop();
});

async function serve(id: string, listener: RequestListener): Promise<void> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const endpoints = [{ protocol: 'http', address: '127.0.0.1', port: (server.address() as AddressInfo).port }];
  await client.register({ instance: { service: 'web', id, version: id, endpoints }, lifetime: { persistent: true } });
}

async function gatewayUrl(cacheDirectory = ''): Promise<string> {
  const settings = { anonymous: true, services: { web: { policy: 'round-robin' } } };
  const { stop, url } = await startGateway({ registry: { servers: [registry.address], cacheDirectory }, ...settings });
  onTestFinished(stop);
  return url;
}

it('a gateway starts from its cache while no member responds', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-cache-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  await gatewayUrl(directory);
  await until(() => readdirSync(directory).filter((name) => name.endsWith('.json')).length === 2, 'the cache files');
  registry.disconnect();
  const url = await gatewayUrl(directory);
  expect(await (await fetch(`${url}/web/`)).text()).toBe('ok');
  expect(await (await fetch(`${url}/query?name=web`)).json()).toMatchObject([{ id: 'good' }]);
});

it('a gateway uses its preferred member', async () => {
  const empty = await startRegistry();
  onTestFinished(() => empty.stop());
  const members = { servers: [empty.address], preferredServers: [registry.address] };
  const { stop, url } = await startGateway({ registry: members, anonymous: true, services: { web: {} } });
  onTestFinished(stop);
  expect(await (await fetch(`${url}/web/`)).text()).toBe('ok');
});

describe.each(['gateway', 'library'])('the %s', (kind) => {
  it.each(['responds with 500', 'hangs'])('avoids and reports an instance that %s', async (fault) => {
    let caller = new AbortController();
    let bad = 0;
    await serve('bad', (_, response) => {
      bad += 1;
      if (fault === 'hangs') caller.abort();
      else response.writeHead(500).end();
    });
    const url = kind === 'gateway' ? await gatewayUrl() : undefined;
    for (let i = 0; i < 60; i++) {
      const { signal } = (caller = new AbortController());
      const call = url ? fetch(`${url}/web/`, { signal }) : client.fetch('web', '/', { signal });
      await call.then((response) => response.text(), String);
    }
    // It would get 30 calls. It gets 5, and a trial now and then.
    expect(bad).toBeLessThan(15);
    const errors = async () =>
      (await client.map()).arrows.flatMap(({ versions }) => versions).filter((each) => each.errorsPerMinute > 0);
    await vi.waitFor(async () => expect(await errors()).toMatchObject([{ version: 'bad' }]), 25_000);
  });
});
