import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import type { Socket } from 'node:net';

/** Reading the kernel's table of connections is slow. */
const inodes = new WeakMap<Socket, string | undefined>();

function remoteInode(socket: Socket): string | undefined {
  const suffix = (port = 0): string => `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  return readFileSync('/proc/net/tcp', 'utf8')
    .split('\n')
    .map((line) => line.trim().split(/\s+/))
    .find(([, from, to]) => from?.endsWith(suffix(socket.remotePort)) && to?.endsWith(suffix(socket.localPort)))?.[9];
}

/** Whether the other end of a local connection belongs to this child process. Linux only. */
export function comesFrom(socket: Socket, pid: number | undefined): boolean {
  if (pid === undefined) return false;
  if (!inodes.has(socket)) inodes.set(socket, remoteInode(socket));
  return readdirSync(`/proc/${pid}/fd`).some((descriptor) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${descriptor}`) === `socket:[${inodes.get(socket)}]`;
    } catch {
      // Closed since the listing.
      return false;
    }
  });
}
