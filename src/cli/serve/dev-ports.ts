// Chooses the ports of `rollcall dev`.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer, isIPv6 } from 'node:net';
import { CliError, exitCodes } from '../exit-codes.ts';
import type { Output } from '../output/output.ts';
import { type DevNetwork, loopback } from './dev-network.ts';

/** Clients, peers, HTTP and `listen.web` use this port and the next three. */
export const devPort = 7400;
export const devPortMax = 65_533;
/** The default port of Consul clients. */
export const consulPort = 8500;
export const dnsPort = 7453;
/** Docker's `dns:` and resolv.conf take no port. */
const standardDnsPort = 53;

export interface Ports {
  /** For clients, peers, HTTP and `listen.web`; undefined: that port is in use; 0: any free port. */
  readonly row: readonly [number, number, number, number | undefined];
  /** Undefined if the port is in use, or another member may need it. */
  readonly consul: number | undefined;
  /** Undefined if the port is in use. 0: any free port. */
  readonly dns: number | undefined;
  /** Frees the ports that this process holds for the member. */
  readonly release: () => Promise<void>;
}

/**
 * The member must know its client and peer ports before it listens. They stay bound until then, so that the OS cannot
 * give them to another process.
 */
export async function anyPorts({ host }: DevNetwork): Promise<Ports> {
  const [client, peer] = await Promise.all([probe(0, host), probe(0, loopback)]);
  const release = async (): Promise<void> => {
    await Promise.all([client?.release(), peer?.release()]);
  };
  if (client !== undefined && peer !== undefined) {
    return { row: [client.port, peer.port, 0, 0], consul: undefined, dns: 0, release };
  }
  await release();
  throw new CliError(exitCodes.other, `${host}: no port is free`, 'name one with --port', {
    reason: 'PORT_IN_USE',
  });
}

/** Checks the ports first: a member that cannot listen reports it late and less clearly. */
export async function portsFrom(first: number, network: DevNetwork, output: Output): Promise<Ports> {
  const { host } = network;
  const wanted = [first, first + 1, first + 2];
  const wantedWeb = first === devPortMax ? 0 : first + 3;
  // A user who picks custom ports may be running several members, or Consul itself.
  const wantedConsul = first === devPort ? [consulPort] : [];
  const probes = await Promise.all(
    [...wanted, wantedWeb, ...wantedConsul].map((port, i) => probe(port, i === 1 ? loopback : host)),
  );
  for (const each of probes) await each?.release();
  const [client, peer, http, web, consul] = probes;
  if (client !== undefined && peer !== undefined && http !== undefined) {
    // A busy web port is not fatal, because earlier versions did not need it.
    if (web === undefined) output.message(`port ${wantedWeb} is in use: there is no web UI`);
    if (wantedConsul.length > 0 && consul === undefined) {
      output.message(`port ${consulPort} is in use: Consul's clients need the address of this member`);
    }
    return {
      row: [client.port, peer.port, http.port, web?.port],
      consul: consul?.port,
      dns: first === devPort ? await freeDnsPort(network, output) : 0,
      release: () => Promise.resolve(),
    };
  }
  const busy = wanted.filter((_, i) => probes[i] === undefined);
  const what = busy.length === 1 ? `port ${busy[0]} is` : `ports ${busy.join(', ')} are`;
  const hint = 'stop the program that listens there (another `rollcall dev`?), or use free ports: --port 0';
  throw new CliError(exitCodes.other, `${host}: ${what} in use`, hint, { reason: 'PORT_IN_USE' });
}

async function freeDnsPort({ host, isOpen }: DevNetwork, output: Output): Promise<number | undefined> {
  if (isOpen && (await isFreeForDns(standardDnsPort, host))) return standardDnsPort;
  if (isOpen) output.message(`port ${standardDnsPort} is in use or needs privileges: containers cannot use this DNS`);
  if (await isFreeForDns(dnsPort, host)) return dnsPort;
  output.message(`port ${dnsPort} is in use: there is no DNS`);
  return undefined;
}

async function isFreeForDns(port: number, host: string): Promise<boolean> {
  const udp = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  const isBound = await once(udp.bind(port, host), 'listening').then(
    () => true,
    () => false,
  );
  await once(udp.close(), 'close');
  const tcp = await probe(port, host);
  await tcp?.release();
  return isBound && tcp !== undefined;
}

interface Probe {
  readonly port: number;
  readonly release: () => Promise<void>;
}

function probe(port: number, host: string): Promise<Probe | undefined> {
  return new Promise((resolveProbe) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', () => resolveProbe(undefined));
    server.listen({ host, port }, () => {
      const release = (): Promise<void> => new Promise((released) => server.close(() => released()));
      resolveProbe({ port: (server.address() as AddressInfo).port, release });
    });
  });
}
