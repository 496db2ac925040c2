import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

/** Below those that systems give to outgoing connections: one that is free now stays so while nobody listens there. */
const portLeast = 15_000;
const portBelow = 32_000;
/**
 * Each vitest worker has its own range of ports. Otherwise another worker could take a member's port before the member
 * starts, or while it restarts.
 */
const shares = 8;
const shareSize = Math.floor((portBelow - portLeast) / shares);
const ownLeast = portLeast + (Number(process.env['VITEST_POOL_ID'] ?? 0) % shares) * shareSize;

async function listenerAt(port: number): Promise<Server | undefined> {
  const server = createServer().listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
    return server;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error;
    return undefined;
  }
}

async function listener(): Promise<{ readonly port: number; readonly server: Server }> {
  for (;;) {
    const port = randomInt(ownLeast, ownLeast + shareSize);
    const server = await listenerAt(port);
    if (server !== undefined) return { port, server };
  }
}

/** The first of so many ports in a row, all of them free. */
export async function freeRow(count: number): Promise<number> {
  for (;;) {
    const { port, server } = await listener();
    const further = await Promise.all(Array.from({ length: count - 1 }, (_, i) => listenerAt(port + 1 + i)));
    for (const each of [server, ...further]) each?.close();
    if (!further.includes(undefined)) return port;
  }
}

/** Ports of 127.0.0.1 on which nobody listens, each another one. */
export async function freePorts(count: number): Promise<number[]> {
  const listeners = await Promise.all(Array.from({ length: count }, listener));
  await Promise.all(listeners.map(({ server }) => new Promise((resolve) => server.close(resolve))));
  return listeners.map(({ port }) => port);
}
