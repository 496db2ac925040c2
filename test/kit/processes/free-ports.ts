import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

/** These ports and their claims lie below the range that systems give to outgoing connections. */
const portLeast = 15_000;
const portCount = 8_500;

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

/**
 * A port looks free before its member starts, and while the member restarts. So this process claims the port: it
 * listens `portCount` higher until it ends. Every other test sees that claim, in whatever process it runs.
 */
async function claim(port: number): Promise<boolean> {
  if ((await listenerAt(port + portCount))?.unref() === undefined) return false;
  const probe = await listenerAt(port);
  if (probe === undefined) return false;
  await once(probe.close(), 'close');
  return true;
}

/** Reserves `count` consecutive ports on 127.0.0.1 until this process exits, and returns the first. */
export async function freePortRange(count: number): Promise<number> {
  for (;;) {
    const first = randomInt(portLeast, portLeast + portCount - count + 1);
    const claimed = await Promise.all(Array.from({ length: count }, (_, i) => claim(first + i)));
    if (!claimed.includes(false)) return first;
  }
}

/** Free ports of 127.0.0.1. Nobody else gets them while this process lives. */
export function freePorts(count: number): Promise<number[]> {
  return Promise.all(Array.from({ length: count }, () => freePortRange(1)));
}

/** A port that refuses connections, and that no other test can get. */
export function closedPort(): Promise<number> {
  return freePortRange(1);
}
