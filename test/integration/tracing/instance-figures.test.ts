import * as grpc from '@grpc/grpc-js';
import { expect, it, vi } from 'vitest';
import { register } from '../../../src/client/grpc.ts';
import { CallMeter } from '../../../src/client/tracing/call-meter.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { serveHttp } from '../../kit/fixtures/servers.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';
import { startGateway } from '../../kit/support/gateway/whole-gateway.ts';
import { Greeter, GreeterClient } from '../client/greeters.ts';

it('fetch, gRPC channels and the gateway report their instances with latency and client errors', async () => {
  const rejected = vi.spyOn(CallMeter.prototype, 'rejected');
  const cluster = await startCluster();
  const client = cluster.client();
  const { url } = await startGateway(cluster.servers, { anonymous: true, services: { proxied: {} } });
  const port = await serveHttp(({ url: path }, response) => response.writeHead(Number(path?.slice(1)) || 200).end());
  const greeter = await Greeter.start('greeter', {});
  register(grpc, client);
  const channel = new GreeterClient('rollcall:///greeter', {});
  const http = { protocol: 'http', port };
  const services = { fetched: http, proxied: http, greeter: { protocol: 'grpc', port: greeter.port } };
  for (const [service, endpoint] of Object.entries(services)) {
    const endpoints = [{ name: 'main', address: '127.0.0.1', ...endpoint }];
    await client.register({
      instance: { service, id: `${service}-1`, version: 'v1', endpoints },
      lifetime: { persistent: true },
    });
  }
  await eventually(async () => {
    await (await client.fetch('fetched', '/')).text();
    await (await fetch(`${url}/proxied/`)).text();
    await channel.hello();
    for (const service of Object.keys(services)) {
      const { recent } = await client.callStats({ service });
      expect(recent?.instances).toMatchObject([{ id: `${service}-1`, version: 'v1' }]);
      expect(recent?.instances[0]?.medianUs).toBeGreaterThan(0);
    }
  });
  for (const status of [404, 500]) {
    await (await client.fetch('fetched', `/${status}`)).text();
    await (await fetch(`${url}/proxied/${status}`)).text();
  }
  for (const fail of [grpc.status.NOT_FOUND, grpc.status.CANCELLED, grpc.status.INTERNAL]) {
    greeter.manners = { fail };
    await expect(channel.hello()).rejects.toMatchObject({ code: fail });
  }
  await expect
    .poll(() => rejected.mock.calls.map(([, id]) => String(id)).sort())
    .toEqual(['fetched-1', 'greeter-1', 'proxied-1']);
});

it('the gateway counts a call whose conditions match no instance as an error', async () => {
  const cluster = await startCluster();
  const client = cluster.client();
  const { url } = await startGateway(cluster.servers, { anonymous: true, services: { db: {} } });
  const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port: 1 }];
  await client.register({ instance: { service: 'db', id: 'replica', endpoints }, lifetime: { persistent: true } });
  const response = await fetch(`${url}/invoke?name=db&tag=primary`);
  expect([response.status, await response.text()]).toEqual([503, expect.stringContaining('in this way')]);
  await eventually(async () =>
    expect((await client.callStats({ service: 'db' })).recent?.total).toMatchObject({ calls: 1, errors: 1 }),
  );
});
