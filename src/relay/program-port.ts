import { connect } from 'node:net';
import { networkInterfaces } from 'node:os';
import { isLoopback } from '../base/net/loopback.ts';
import { listeners } from './listeners.ts';

const timeoutMs = 2_000;

/** Whether the system lists a listener for loopback. Unlike a connection, that neither fills a log nor a queue. */
export async function isListed(port: number): Promise<boolean> {
  return (await listeners()).some((each) => each.port === port && each.scope !== 'other');
}

export async function isAccepting(host: string, port: number): Promise<boolean> {
  return (await attempt(host, port)) === 'accepted';
}

/** The first of these addresses at which the program accepts connections; undefined: at none. */
export async function loopbackHostOf(port: number, hosts: readonly string[]): Promise<string | undefined> {
  for (const host of new Set(hosts)) if ((await attempt(host, port)) !== 'refused') return host;
  return undefined;
}

/**
 * Another address of this machine at which the port accepts connections, so that callers could pass the relay.
 *
 * @param own Where the relay listens on that port.
 */
export async function exposedHostOf(port: number, own?: string): Promise<string | undefined> {
  const hosts = Object.entries(networkInterfaces()).flatMap(([name, addresses = []]) =>
    addresses
      .filter(({ address }) => !isLoopback(address) && address !== own)
      .map(({ address, scopeid }) => (scopeid ? `${address}%${name}` : address)),
  );
  const results = await Promise.all(hosts.map((host) => attempt(host, port)));
  return hosts[results.indexOf('accepted')];
}

/** A program whose queue of connections is full is silent, and still listens. */
function attempt(host: string, port: number): Promise<'accepted' | 'refused' | 'silent'> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: timeoutMs });
    const end = (result: 'accepted' | 'refused' | 'silent'): void => {
      socket.destroy();
      resolve(result);
    };
    // On Linux, a connection to a closed local port may get that port as its own, and reach itself.
    socket.once('connect', () => end(socket.localPort === port ? 'refused' : 'accepted'));
    socket.once('timeout', () => end('silent'));
    socket.once('error', ({ code }: NodeJS.ErrnoException) => end(code === 'EMFILE' ? 'silent' : 'refused'));
  });
}
