import { open } from 'node:fs/promises';

export interface Listener {
  readonly port: number;
  readonly scope: 'all' | 'loopback' | 'other';
  readonly inode: string;
}

const listening = '0A';
/** In the byte order of /proc: 127.0.0.0/8, also mapped to IPv6, and ::1. */
const loopback = /^(?:(?:0{16}FFFF0000)?[0-9A-F]{6}7F|0{24}01000000)$/;

/** The listening TCP sockets of this network namespace. Empty where Linux does not tell. */
export async function listeners(): Promise<Listener[]> {
  const tables = await Promise.all(['tcp', 'tcp6'].map((name) => listenersIn(`/proc/net/${name}`).catch(() => [])));
  return tables.flat();
}

/** They come first, so the time does not grow with the connections. */
async function listenersIn(path: string): Promise<Listener[]> {
  const file = await open(path);
  const found: Listener[] = [];
  try {
    for await (const line of file.readLines({ highWaterMark: 4_096, autoClose: false })) {
      const { 0: row, 1: local = '', 3: state, 9: inode = '' } = line.trim().split(/ +/);
      if (row === 'sl') continue;
      if (state !== listening) break;
      const [address = '', port = ''] = local.split(':');
      const scope = /^0+$/.test(address) ? 'all' : loopback.test(address) ? 'loopback' : 'other';
      found.push({ port: Number.parseInt(port, 16), scope, inode });
    }
    return found;
  } finally {
    await file.close();
  }
}
