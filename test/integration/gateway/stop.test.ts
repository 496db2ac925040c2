import { once } from 'node:events';
import { createServer, request as send, type IncomingMessage } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { startGateway } from './whole-gateway.ts';

const closing: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

it('a stopping gateway closes and reports open streams after the grace period', async () => {
  const instance = createServer((_, response) => response.write('first')).listen(0, '127.0.0.1');
  instance.on('upgrade', (_request, socket) => {
    socket.on('error', () => undefined).write('HTTP/1.1 101 Switching\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n');
  });
  await once(instance, 'listening');
  const { port } = instance.address() as AddressInfo;
  const { gateway, reports, stop, url } = await startGateway({ anonymous: true, services: { web: {} } });
  closing.push(() => instance.close().closeAllConnections(), stop);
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
