import { dirname, resolve } from 'node:path';
import type { FileProblem } from '../../base/text/file-text.ts';
import { FileError } from '../../base/text/file-text.ts';
import { issuersOf } from './auth-config.ts';
import { readConfigText } from '../../daemon/config/config-document.ts';
import type { HostPort } from '../../daemon/config/config-fields.ts';
import { formatHostPort } from '../../daemon/config/config-fields.ts';
import { parseConfig } from './config-load.ts';
import type { CheckedConfig } from './config-schema.ts';
import type { Environment } from '../../daemon/config/data-directory.ts';
import { expandPath } from '../../daemon/config/data-directory.ts';
import { dataLocationOf, isOfFormerInit } from './data-location.ts';
import type { ConfiguredIssuer } from '../access/jwt-keys.ts';
import { type LoginConfig, loginConfigOf } from '../login/login-config.ts';
import type { TlsPaths } from '../tls/tls-files.ts';
import { outputPath } from './output-paths.ts';

/** One of the initial members of a cluster; addresses as `host:port`. */
interface ConfiguredMember {
  readonly id: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
}

/** The settings of one member, complete and checked; cluster-configs/ says what each means. */
export interface MemberConfig {
  readonly memberId: string;
  readonly clusterName: string;
  /** Absolute. */
  readonly remoteTokens: string;
  /** Absolute. */
  readonly dataDirectory: string;
  /** Where the configuration puts the data, if it was found somewhere else. */
  readonly expectedDataDirectory: string | undefined;
  /** A missing data directory does not prove that the member is new. */
  readonly mayHaveDataElsewhere: boolean;
  readonly initialMembers: readonly ConfiguredMember[];
  readonly listen: {
    readonly client: HostPort;
    readonly peer: HostPort;
    readonly http: HostPort;
    /** '': do not listen. */
    readonly web: HostPort | '';
    /** Additional host names that clients may use for the web port. */
    readonly webNames: readonly string[];
    readonly trustedProxies: CheckedConfig['listen']['trustedProxies'];
    /** '': do not listen. */
    readonly dns: HostPort | '';
    readonly wire: CheckedConfig['listen']['wire'];
  };
  /** This member's addresses, from `initialMembers`. */
  readonly peerAddress: string;
  readonly clientAddress: string;
  /** Client addresses of members of a running cluster to join; empty: the member forms a new cluster. */
  readonly join: readonly string[];
  /** Join as a learner and stay one. */
  readonly learner: boolean;
  /** Join again as a new member after the loss of the data directory. */
  readonly rejoin: boolean;
  readonly insecure: boolean;
  /** Identities that may do everything. */
  readonly administrators: readonly string[];
  /** Enforce permissions whatever the cluster has stored. */
  readonly alwaysEnforces: boolean;
  /** Trusted external JWT issuers. */
  readonly issuers: readonly ConfiguredIssuer[];
  /** Undefined: there is no company login. */
  readonly login: LoginConfig | undefined;
  readonly checks: CheckedConfig['checks'];
  readonly dns: CheckedConfig['dns'];
  /** An absolute path; '': no audit log. */
  readonly audit: CheckedConfig['audit'];
  /** An absolute path; '': no backups. */
  readonly backup: CheckedConfig['backup'];
  /** Absolute paths; undefined: no TLS. */
  readonly tls: TlsPaths | undefined;
  /** With TLS: clients need no certificate. */
  readonly anonymousClients: boolean;
  /** With TLS: local clients may still use plaintext. */
  readonly localPlaintext: boolean;
  readonly stopGraceMs: number;
  readonly consensusThread: boolean;
  readonly raft: CheckedConfig['raft'];
  readonly limits: CheckedConfig['limits'];
  readonly tracing: CheckedConfig['tracing'];
  readonly log: CheckedConfig['log'];
  readonly storage: CheckedConfig['storage'];
  /** For the log: allowed, but probably mistakes. */
  readonly warnings: readonly FileProblem[];
}

/**
 * Reads and checks a member's configuration. Besides the file, it only looks for an existing data directory.
 *
 * @param workingDirectory The base of `file`.
 * @param environment The variables that `dataDirectory` may use.
 * @throws FileError with every problem at once, also where the file cannot be read.
 */
export async function loadConfig(
  file: string,
  workingDirectory: string,
  environment: Environment = process.env,
): Promise<MemberConfig> {
  return memberConfigOf(
    await readConfigText(file, workingDirectory, 'cluster-configs/single.yaml'),
    file,
    workingDirectory,
    environment,
  );
}

/** Like `loadConfig`, but takes the file's contents. */
export function memberConfigOf(
  text: string,
  file: string,
  workingDirectory: string,
  environment: Environment = process.env,
): MemberConfig {
  const { config, warnings, document } = parseConfig(text, file, environment['HOSTNAME']);
  const initialMembers = config.initialMembers.map(({ id, peer, client }) => ({
    id,
    peerAddress: formatHostPort(peer),
    clientAddress: formatHostPort(client),
  }));
  const own = initialMembers.find(({ id }) => id === config.memberId);
  if (own === undefined) throw new FileError([document.problem(['memberId'], 'is not in initialMembers; add it')]);
  const problemAt = (what: string): FileProblem => document.problem(['dataDirectory'], what);
  // Relative to the configuration file, so that a folder with all of them can be moved.
  const folder = dirname(resolve(workingDirectory, file));
  const directory = dataLocationOf(config.dataDirectory, folder, workingDirectory, environment);
  const absolute = (path: string): string => resolve(folder, expandPath(path, environment));
  const written = (path: string): string => outputPath(expandPath(path, environment), folder, directory.path);
  if (directory.problem !== undefined) throw new FileError([problemAt(directory.problem)]);
  return {
    ...config,
    initialMembers,
    dataDirectory: directory.path,
    expectedDataDirectory: directory.expected,
    mayHaveDataElsewhere:
      config.tls.certificate !== '' && isOfFormerInit(config.dataDirectory, config.memberId, folder),
    remoteTokens: absolute(config.remoteTokens),
    tls: tlsPathsOf(config.tls, absolute),
    administrators: config.auth.administrators,
    alwaysEnforces: config.auth.enforce,
    issuers: issuersOf(config.auth, absolute),
    login: config.auth.oidc && loginConfigOf(config.auth.oidc, absolute),
    audit: { ...config.audit, file: written(config.audit.file) },
    backup: { ...config.backup, directory: written(config.backup.directory) },
    anonymousClients: config.tls.anonymousClients,
    localPlaintext: config.tls.localPlaintext,
    peerAddress: own.peerAddress,
    clientAddress: own.clientAddress,
    join: config.join.map(formatHostPort),
    warnings: directory.warning === undefined ? warnings : [...warnings, problemAt(directory.warning)],
  };
}

function tlsPathsOf(
  { certificate, key, memberCa, clientCa }: CheckedConfig['tls'],
  absolute: (path: string) => string,
): TlsPaths | undefined {
  if (certificate === '') return undefined;
  const paths = { certificate: absolute(certificate), key: absolute(key), memberCa: absolute(memberCa) };
  return clientCa === '' ? paths : { ...paths, clientCa: absolute(clientCa) };
}
