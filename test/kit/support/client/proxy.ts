import { connect, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { listen } from '../../fixtures/servers.ts';

/** A TCP proxy to a local port, whose connections can be cut. */
export async function startProxy(port: number) {
  const sockets = new Set<Socket>();
  let isDisconnected = false;
  const server = createServer({ noDelay: true }, (near) => {
    if (isDisconnected) return void near.destroy();
    sockets.add(near.once('close', () => sockets.delete(near)));
    pipeline(near, connect({ host: '127.0.0.1', port, noDelay: true }), near, () => undefined);
  });
  const cut = (): void => sockets.forEach((socket) => socket.destroy());
  return {
    address: `127.0.0.1:${await listen(server)}`,
    connections: (): number => sockets.size,
    cut,
    /** Drops all connections until `reconnect`. */
    disconnect: (): void => {
      isDisconnected = true;
      cut();
    },
    reconnect: (): void => void (isDisconnected = false),
  };
}
