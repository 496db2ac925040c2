import { once } from 'node:events';
import type { Server } from 'node:net';
import { isLinux } from '../../base/system-platform.ts';

/** A claim is an abstract socket. Like a port, it belongs to a network namespace, and ends with its process. */
export function claimPath(name: string): string {
  return `\0rollcall-${name}`;
}

/** False if the claim is taken. Only Linux has abstract sockets; elsewhere every claim succeeds. */
export function tryClaim(server: Server, path: string): Promise<boolean> {
  if (!isLinux()) return Promise.resolve(true);
  return once(server.listen(path), 'listening').then(
    () => true,
    ({ code }: NodeJS.ErrnoException) => code !== 'EADDRINUSE',
  );
}
