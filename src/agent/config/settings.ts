import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { createSecureContext } from 'node:tls';
import { isLoopback } from '../../base/net/loopback.ts';
import { nodeNamePattern } from '../../frontends/consul/agent-protocol.ts';
import { type AgentLog, messageOf } from '../log.ts';
import type { Credentials } from '../members/transport.ts';
import { fileError, readConfigFiles, readText } from './config-files.ts';
import { type ConsulConfig, consulConfigOf, type Listener } from './consul-config.ts';

/** The command line. It wins over the files. */
export interface AgentFlags {
  readonly members: readonly URL[];
  readonly preferredMembers?: readonly URL[];
  readonly dataDir: string;
  readonly configDir: readonly string[];
  readonly node?: string;
  readonly advertise?: string;
  readonly http?: Listener;
  readonly dns?: Listener;
  readonly enableLocalScriptChecks?: boolean;
  readonly ca?: string;
  readonly certificate?: string;
  readonly key?: string;
  readonly tokenFile?: string;
  readonly token?: string | undefined;
}

export interface Settings extends ConsulConfig {
  readonly credentials: Credentials;
}

/** @throws FileError */
export async function readSettings(flags: AgentFlags, log: AgentLog): Promise<Settings> {
  const files = await readConfigFiles(flags.configDir);
  const config = consulConfigOf(files, flags.enableLocalScriptChecks === true, (message) => log.warn(message));
  const read = async (file = ''): Promise<string | undefined> =>
    file === '' ? undefined : file.includes('-----BEGIN') ? file : readText(file);
  const [ca, cert, key, token] = await Promise.all([flags.ca, flags.certificate, flags.key, flags.tokenFile].map(read));
  if (ca?.includes('-----BEGIN') === false) throw fileError('--ca', 'holds no certificate; give ca.crt');
  if ((cert === undefined) !== (key === undefined)) throw fileError('--certificate, --key', 'give both or neither');
  try {
    if (cert !== undefined) createSecureContext({ ca, cert, key });
  } catch (error) {
    throw fileError('--certificate, --key', `are not a valid pair: ${messageOf(error)}`);
  }
  return { credentials: { ca, cert, key, token: (token ?? flags.token ?? config.agentToken).trim() }, ...config };
}

/**
 * Completes and validates the settings that cannot change while the agent runs.
 *
 * @throws FileError
 */
export async function startupOf(flags: AgentFlags, { startup }: ConsulConfig): Promise<ConsulConfig['startup']> {
  const { dns = startup.dns, http = startup.http, node: name = startup.name || hostname() } = flags;
  if (!nodeNamePattern.test(name)) {
    throw fileError(
      'node name',
      `${JSON.stringify(name)} is invalid; give --node up to 128 letters, digits, "-", "." or "_"`,
    );
  }
  const address = flags.advertise ?? (startup.address || (await addressTowards(flags.members)));
  if (isIP(address) === 0 || address === '0.0.0.0' || address === '::') {
    throw fileError(
      'node address',
      `${JSON.stringify(address)} is invalid; give --advertise an IP address of this machine`,
    );
  }
  for (const [flag, { hosts, port }] of Object.entries({ http, dns })) {
    const areValid = hosts.every((host) => host === 'localhost' || isIP(host) !== 0);
    if (port < 0 || (areValid && Number.isInteger(port) && port <= 65_535)) continue;
    throw fileError(
      `${flag} address`,
      `"${hosts.join(' ')}:${port}" is invalid; give --${flag} an IP address and a port`,
    );
  }
  return { ...startup, name, address, http, dns };
}

/** The source address of the route to a member. Connecting a UDP socket sends nothing. */
async function addressTowards(members: readonly URL[]): Promise<string> {
  const found = await Promise.allSettled(
    members.map(async (member) => {
      const { address, family } = await lookup(member.hostname.replace(/^\[(.*)\]$/, '$1'));
      const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
      socket.connect(Number(member.port) || 443, address);
      return once(socket, 'connect')
        .then(() => socket.address().address)
        .finally(() => socket.close());
    }),
  );
  const addresses = found.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
  const address = addresses.find((each) => !isLoopback(each)) ?? addresses[0];
  if (address === undefined) throw fileError('--members', 'no member has a route; correct them, or give --advertise');
  return address;
}
