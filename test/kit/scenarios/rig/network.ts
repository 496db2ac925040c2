// The suite runs in its own network namespace where it can. There, each backend has its own address and host name.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { join } from 'node:path';
import { AUTHORITATIVE_ANSWER, decode, encode, RECURSION_AVAILABLE } from 'dns-packet';

export const isIsolated = process.env['SCENARIOS_ISOLATED'] === '1';
export const isolationHint = 'a network namespace (Linux, `unshare` and `ip`)';
const nxdomain = 3;
let canDropPackets = false;

/** Runs this program again in a new namespace. Returns its exit code, or undefined if the system allows none. */
export async function rerunIsolated(): Promise<number | undefined> {
  const script = 'ip link set lo up && mount --bind "$0" /etc/resolv.conf && exec "$@"';
  const user = process.getuid?.() === 0 ? [] : ['--map-root-user'];
  const prefix = [...user, '--net', '--mount', 'sh', '-c', script, join(import.meta.dirname, 'resolv.conf')];
  if (spawnSync('unshare', [...prefix, 'true']).status !== 0) return undefined;
  const child = spawn('unshare', [...prefix, process.execPath, ...process.execArgv, ...process.argv.slice(1)], {
    stdio: 'inherit',
    env: { ...process.env, SCENARIOS_ISOLATED: '1' },
  });
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.kill(signal));
  const [code] = (await once(child, 'exit')) as [number | null];
  return code ?? 1;
}

export function backendAddress(index: number): string {
  return isIsolated ? `127.1.${Math.floor(index / 250)}.${(index % 250) + 1}` : '127.0.0.1';
}

/** Drops all packets from a TCP port, as if its machine were off. Returns a function that ends this. */
export function silence(address: string, port: number): () => void {
  if (!isIsolated) throw new Error('dropping packets needs `isolated: true`');
  const rule = (text: string): void => void execFileSync('ip', ['rule', ...text.split(' ')]);
  if (!canDropPackets) {
    // By default, local delivery precedes all other rules.
    rule('add pref 2 lookup local');
    rule('del pref 0');
    canDropPackets = true;
  }
  const drop = `pref 1 from ${address} ipproto tcp sport ${port} blackhole`;
  rule(`add ${drop}`);
  return () => rule(`del ${drop}`);
}

export function hostNameOf(address: string): string {
  return isIsolated ? `ip-${address.replaceAll('.', '-')}.corp.example` : 'localhost';
}

/** Serves the names of `hostNameOf` inside the namespace, until this process exits. */
export async function serveHostNames(): Promise<void> {
  const socket = createSocket('udp4', (bytes, sender) => {
    const { id, questions = [] } = decode(bytes);
    const { name = '', type } = questions[0] ?? {};
    const data = /^ip-(127[\d-]+)\.corp\.example$/i.exec(name)?.[1]?.replaceAll('-', '.');
    const responses = data !== undefined && type === 'A' ? [{ name, type, ttl: 60, data }] : [];
    const flags = AUTHORITATIVE_ANSWER | RECURSION_AVAILABLE | (data === undefined ? nxdomain : 0);
    socket.send(encode({ type: 'response', id, flags, questions, answers: responses }), sender.port, sender.address);
  });
  await once(socket.bind(53, '127.0.0.1').unref(), 'listening');
}
