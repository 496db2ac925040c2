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
import { evaluatedAddress } from './address-templates.ts';
import { fileError, readConfigFiles, readText } from './config-files.ts';
import { type ConsulConfig, consulConfigOf, type Listener, tokenNames, type Tokens } from './consul-config.ts';
import { readConsulTokens } from './consul-data.ts';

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
  /** The tokens from Consul's data directory that are in use. */
  readonly importedTokens: Tokens;
}

/**
 * @param imported The tokens that were imported before. Undefined at the first start, which imports them.
 * @throws FileError
 */
export async function readSettings(flags: AgentFlags, log: AgentLog, imported?: Tokens): Promise<Settings> {
  const files = await readConfigFiles(flags.configDir);
  const enablesScripts = flags.enableLocalScriptChecks === true;
  const fromFiles = consulConfigOf(files, enablesScripts, (message) => log.warn(message));
  const importedTokens = await tokensToImport(fromFiles, imported, log);
  const tokenFile = { file: 'acl-tokens.json', content: { acl: { tokens: importedTokens } } };
  const config =
    Object.keys(importedTokens).length === 0
      ? fromFiles
      : consulConfigOf([...files, tokenFile], enablesScripts, () => undefined);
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
  const credentials = { ca, cert, key, token: (token ?? flags.token ?? config.agentToken).trim() };
  return { credentials, importedTokens, ...config };
}

/**
 * Tokens in the files take precedence, so that they can be rotated. Importing after the first start could break a
 * working agent.
 */
async function tokensToImport(config: ConsulConfig, imported: Tokens | undefined, log: AgentLog): Promise<Tokens> {
  const { dataDirectory } = config.startup;
  const persisted = config.persistsTokens && dataDirectory !== '' ? await readConsulTokens(dataDirectory, log) : {};
  const source = `acl-tokens.json in Consul's data_dir`;
  const entries = tokenNames.flatMap((name): (readonly [string, string])[] => {
    const [given = '', token] = [config.tokens[name], (imported ?? persisted)[name]];
    if (given === '' && token !== undefined) {
      log.warn(`the ${name} token comes from ${source}; to replace it, set acl.tokens.${name}`);
      return [[name, token]];
    }
    if ((persisted[name] ?? given) !== given) {
      const nextStep = `copy it to acl.tokens.${name}, or turn acl.enable_token_persistence off`;
      log.warn(`the ${name} token of ${source} is not used; ${nextStep}`);
    }
    return [];
  });
  return Object.fromEntries(entries);
}

/**
 * Each request carries the secret of the lease, and often a token.
 *
 * @throws FileError if those would cross the network in plaintext.
 */
export function checkPlaintext({ members, preferredMembers = [] }: AgentFlags): void {
  const plain = [...members, ...preferredMembers].filter(
    (member) => member.protocol === 'http:' && !isLoopback(hostOf(member)),
  );
  if (plain.length === 0) return;
  const hosts = [...new Set(plain.map(({ host }) => host))].join(', ');
  const next = 'give the members TLS, and the agent --ca';
  throw fileError(
    '--members',
    `tokens and the key of the agent's lease would travel to ${hosts} in plaintext; ${next}`,
  );
}

function hostOf(member: URL): string {
  return member.hostname.replace(/^\[(.*)\]$/, '$1');
}

/**
 * Completes and validates the settings that cannot change while the agent runs.
 *
 * @throws FileError
 */
export async function startupOf(flags: AgentFlags, { startup }: ConsulConfig): Promise<ConsulConfig['startup']> {
  const evaluated = ({ hosts, port }: Listener, flag: string): Listener => ({
    hosts: port < 0 ? hosts : [...new Set(hosts.map((host) => evaluatedAddress(host, flag)))],
    port,
  });
  const { dns = evaluated(startup.dns, '--dns'), http = evaluated(startup.http, '--http') } = flags;
  const name = flags.node ?? (startup.name || hostname());
  if (!nodeNamePattern.test(name)) {
    throw fileError(
      'node name',
      `${JSON.stringify(name)} is invalid; give --node up to 128 letters, digits, "-", "." or "_"`,
    );
  }
  const address =
    flags.advertise ?? (evaluatedAddress(startup.address, '--advertise') || (await addressTowards(flags.members)));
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
      const { address, family } = await lookup(hostOf(member));
      const socket = createSocket(family === 6 ? 'udp6' : 'udp4');
      socket.connect(Number(member.port) || 443, address);
      return once(socket, 'connect')
        .then(() => socket.address().address)
        .finally(() => socket.close());
    }),
  );
  const addresses = found.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
  const address = addresses.find((each) => !isLoopback(each)) ?? addresses[0];
  if (address === undefined)
    throw fileError('--members', 'there is no route to any member; correct the addresses, or give --advertise');
  return address;
}
