import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, it } from 'vitest';
import { HeldSockets, heldTarget } from '../../../src/client/connection/held-sockets.ts';
import { Client, credentials } from '@grpc/grpc-js';
import { listen } from '../../kit/fixtures/servers.ts';

it('gives each socket its own signal, aborted when the channel closes', () => {
  const sockets = new HeldSockets();
  const [one, other] = [sockets.next(), sockets.next()];
  expect(one).not.toBe(other);
  sockets.close();
  expect([one.aborted, other.aborted]).toEqual([true, true]);
  expect(() => sockets.next()).toThrow('closed');
});

it('closes the sockets that grpc-js opens', async () => {
  const server = createServer();
  const port = await listen(server);
  const sockets = new HeldSockets();
  const { target, options } = heldTarget(`127.0.0.1:${port}`, sockets);
  const client = new Client(target, credentials.createInsecure(), options);
  client.getChannel().getConnectivityState(true);
  const [socket] = (await once(server, 'connection')) as [NodeJS.EventEmitter];
  const ended = once(socket, 'close');
  sockets.close();
  await expect(ended).resolves.toBeDefined();
  client.close();
});
