import { once } from 'node:events';
import { createServer, request as send, type IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { startGateway } from '../../kit/support/gateway/whole-gateway.ts';

it('a stopping gateway closes and reports open streams after the grace period', async () => {
  const instance = createServer((_, response) => response.write('first'));
  instance.on('upgrade', (_request, socket) => {
    socket.on('error', () => undefined).write('HTTP/1.1 101 Switching\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n');
  });
  const port = await listen(instance);
  const { servers } = await startCluster();
  const { gateway, reports, url } = await startGateway(servers, { anonymous: true, services: { web: {} } });
  await fetch(`${url}/register`, { method: 'POST', body: new URLSearchParams({ name: 'web', address: `${port}` }) });
  const [events] = (await once(send(`${url}/web/events`).end(), 'response')) as [IncomingMessage];
  events.on('error', () => undefined);
  const cut = new Promise((resolve) => events.resume().once('close', resolve));
  const webSocket = connect(Number(new URL(url).port), '127.0.0.1');
  webSocket.write('GET /web/ HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n');
  await once(webSocket, 'data');
  const closed = once(webSocket.on('error', () => undefined).resume(), 'close');
  await gateway.stop(100);
  expect(reports.map(({ path, status }) => `${path} ${status}`).toSorted()).toEqual([
    '/register 201',
    '/web/ 101',
    '/web/events 200',
  ]);
  await Promise.all([cut, closed]);
  expect(events.complete).toBe(false);
});
