import { isIPv4, isIPv6 } from 'node:net';
import type { ConfigProblem } from '../../daemon/config/config-document.ts';
import type { CheckedConfig } from './config-schema.ts';
import { loginProblems } from '../login/login-config.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import { formatHostPort } from '../../daemon/config/config-fields.ts';

/** The valid keys of a configuration: the others have been reported already. */
export interface PartialConfig {
  readonly memberId?: string;
  readonly insecure?: boolean;
  readonly auth: CheckedConfig['auth'] | undefined;
  readonly initialMembers: readonly Partial<CheckedConfig['initialMembers'][number]>[];
  readonly listen: Partial<CheckedConfig['listen']>;
  readonly raft: Partial<CheckedConfig['raft']>;
  readonly tls: Partial<CheckedConfig['tls']>;
}

/** Problems between keys. Each is reported once, at the later of two conflicting keys. */
export function checkCrossFields(config: PartialConfig): ConfigProblem[] {
  return [
    ...duplicateMembers(config),
    ...ownMember(config),
    ...listeners(config),
    ...openListeners(config),
    ...tlsFiles(config),
    ...enforcement(config),
    ...loginProblems(config.auth?.oidc),
    ...raftTimes(config),
  ];
}

/** Settings that are valid but probably mistakes. */
export function warningsOf(config: CheckedConfig): ConfigProblem[] {
  return [
    ...uselessPlaintextRule(config),
    ...memberWarnings(config),
    ...ipv4OnlyListeners(config),
    ...wildcardAdministrators(config),
  ];
}

function wildcardAdministrators({ auth }: CheckedConfig): ConfigProblem[] {
  const text = 'has a "*", but an identity has no wildcard; name each administrator in full';
  return auth.administrators.flatMap((name, i) =>
    name.includes('*') ? [{ path: ['auth', 'administrators', i], text }] : [],
  );
}

/** Tokens are lost with the data, and people depend on their provider, so somebody else must be able to create roles. */
function enforcement({ auth, tls }: PartialConfig): ConfigProblem[] {
  if (auth?.enforce !== true) return [];
  const path = ['auth', 'enforce'];
  if (auth.administrators.includes('anonymous')) {
    return [{ path, text: 'has no effect while anonymous is an administrator; remove that from auth.administrators' }];
  }
  const survives = (name: string): boolean =>
    name.startsWith('cert:') ? tls.clientCa !== '' : name.startsWith('jwt:') && !name.includes('*');
  if (auth.administrators.some(survives)) return [];
  const text =
    'needs an administrator who can call after a loss of all data; ' +
    'add cert:NAME (with tls.clientCa) or jwt:ISSUER:SUBJECT to auth.administrators';
  return [{ path, text }];
}

/** An IPv4 listener does not accept IPv6 connections, even on the wildcard address. */
function ipv4OnlyListeners({ initialMembers, listen, memberId }: CheckedConfig): ConfigProblem[] {
  const own = initialMembers.find(({ id }) => id === memberId);
  return (['client', 'peer'] as const).flatMap((name) => {
    const known = own?.[name];
    const { host, port } = listen[name];
    if (known === undefined || !isIPv6(known.host) || !isIPv4(host)) return [];
    const text =
      `is ${formatHostPort(listen[name])}, which is IPv4 only, but initialMembers gives ${formatHostPort(known)} ` +
      `for this member; write "[::]:${port}"`;
    return [{ path: ['listen', name], text }];
  });
}

function uselessPlaintextRule({ insecure, tls }: CheckedConfig): ConfigProblem[] {
  if (!insecure || tls.localPlaintext) return [];
  return [{ path: ['tls', 'localPlaintext'], text: 'has no effect as long as insecure is true; remove insecure' }];
}

function memberWarnings(config: CheckedConfig): ConfigProblem[] {
  const count = config.initialMembers.length;
  if (config.rejoin && count === 1 && config.join.length === 0) {
    const text = 'has no effect: this member knows no other member to rejoin through; list some members in join';
    return [{ path: ['rejoin'], text }];
  }
  // A joining member does not bootstrap a cluster from `initialMembers`.
  if (count % 2 === 1 || config.join.length > 0) return [];
  const survived = count / 2 - 1;
  const text =
    `has ${count} members, an even number: they survive the loss of ${survived}, as ${count - 1} would; ` +
    `write ${count - 1} or ${count + 1}`;
  return [{ path: ['initialMembers'], text }];
}

function duplicateMembers({ initialMembers }: PartialConfig): ConfigProblem[] {
  const problems: ConfigProblem[] = [];
  const idAt = new Map<string, number>();
  const addressAt = new Map<string, string>();
  for (const [index, member] of initialMembers.entries()) {
    if (member.id !== undefined) {
      const first = idAt.get(member.id);
      idAt.set(member.id, first ?? index);
      if (first !== undefined) {
        const text = `is "${member.id}", like initialMembers[${first}].id; write another id, each member needs its own`;
        problems.push({ path: ['initialMembers', index, 'id'], text });
      }
    }
    for (const name of ['peer', 'client'] as const) {
      const address = member[name];
      if (address === undefined) continue;
      const shown = formatHostPort(address);
      const here = `initialMembers[${index}].${name}`;
      const first = addressAt.get(shown.toLowerCase());
      addressAt.set(shown.toLowerCase(), first ?? here);
      if (first === undefined) continue;
      const text = `is ${shown}, like ${first}; write another address, each can only be used once`;
      problems.push({ path: ['initialMembers', index, name], text });
    }
  }
  return problems;
}

function ownMember({ memberId, initialMembers }: PartialConfig): ConfigProblem[] {
  const ids = initialMembers.map((member) => member.id);
  // If an id is missing in the list, it may be that of this member.
  if (memberId === undefined || ids.length === 0 || ids.includes(undefined) || ids.includes(memberId)) return [];
  const known = ids.join(', ');
  return [{ path: ['memberId'], text: `is "${memberId}", which is not in initialMembers; write one of ${known}` }];
}

const listenNames = ['client', 'peer', 'http', 'web'] as const;

function listeners({ listen }: PartialConfig): ConfigProblem[] {
  const problems: ConfigProblem[] = [];
  for (const [index, name] of listenNames.entries()) {
    const own = listen[name];
    if (own === undefined || own === '' || own.port === 0) continue;
    const other = listenNames.slice(0, index).find((earlier) => {
      const address = listen[earlier];
      if (address === undefined || address === '' || address.port !== own.port) return false;
      return address.host === own.host || isWildcard(address.host, own.host);
    });
    if (other === undefined) continue;
    const text = `is ${formatHostPort(own)}, which listen.${other} already uses; write another port`;
    problems.push({ path: ['listen', name], text });
  }
  return problems;
}

function isWildcard(...hosts: readonly string[]): boolean {
  return hosts.some((host) => host === '0.0.0.0' || host === '::');
}

/** If one TLS file is set, the others are required. A member that rejects plaintext needs them too. */
function tlsFiles({ tls }: PartialConfig): ConfigProblem[] {
  const needed = ['certificate', 'key', 'memberCa'] as const;
  const isWanted = [...needed, 'clientCa' as const].some((name) => (tls[name] ?? '') !== '');
  if (!isWanted && tls.localPlaintext !== false) return [];
  const missing = needed.filter((name) => tls[name] === '');
  return missing.map((name) => ({ path: ['tls', name], text: 'is missing; `rollcall init` creates all TLS files' }));
}

/** Without TLS, everybody who reaches a port may do everything. */
function openListeners({ listen, insecure, tls }: PartialConfig): ConfigProblem[] {
  if (insecure !== false || tls.certificate !== '') return [];
  const problems: ConfigProblem[] = [];
  for (const name of listenNames) {
    const address = listen[name];
    if (address === undefined || address === '' || isLoopback(address.host)) continue;
    const text =
      `is ${formatHostPort(address)}, which other machines can reach without encryption or authentication; ` +
      'write 127.0.0.1, set up TLS with `rollcall init`, or write "insecure: true" if you trust the network';
    problems.push({ path: ['listen', name], text });
  }
  return problems;
}

function raftTimes({ raft }: PartialConfig): ConfigProblem[] {
  const { heartbeatTicks, electionTicksMin, electionTicksMax } = raft;
  const problems: ConfigProblem[] = [];
  if (heartbeatTicks !== undefined && electionTicksMin !== undefined && electionTicksMin < 2 * heartbeatTicks) {
    const text =
      `is ${electionTicksMin}, less than two heartbeats (raft.heartbeatTicks is ${heartbeatTicks}): one late message ` +
      `would depose the leader; write at least ${2 * heartbeatTicks}, better ${5 * heartbeatTicks}`;
    problems.push({ path: ['raft', 'electionTicksMin'], text });
  }
  if (electionTicksMin !== undefined && electionTicksMax !== undefined && electionTicksMax <= electionTicksMin) {
    const text =
      `is ${electionTicksMax}, not above raft.electionTicksMin (${electionTicksMin}): all members would start ` +
      `elections at once; write ${2 * electionTicksMin}`;
    problems.push({ path: ['raft', 'electionTicksMax'], text });
  }
  return problems;
}
