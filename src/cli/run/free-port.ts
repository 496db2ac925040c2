import type { AddressInfo } from 'node:net';
import { createServer } from 'node:net';

/**
 * A port that is free on every address of this host. Another process could take it before it is used, but the system
 * assigns other ports first.
 */
export function freePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', reject);
    server.listen(0, () => {
      const { port } = server.address() as AddressInfo;
      server.close(() => resolve(port));
    });
  });
}
