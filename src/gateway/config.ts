import { hostname } from 'node:os';
import { dirname, resolve } from 'node:path';
import * as z from 'zod';
import { policies } from '../domain/balance/balancer.ts';
import { listOf } from '../base/checked-list.ts';
import { FileError } from '../base/text/file-text.ts';
import { isNamespace, isService } from '../client/input-checks.ts';
import { problemsOf, readConfigText, readGroup } from '../daemon/config/config-document.ts';
import {
  choice,
  file,
  flag,
  formatHostPort,
  listenAddress,
  network,
  optionalDirectory,
  optionalListenAddress,
  reachableAddress,
  wholeNumber,
} from '../daemon/config/config-fields.ts';
import { type Environment, expandPath } from '../daemon/config/data-directory.ts';
import { tracingSchema } from '../daemon/config/tracing-config.ts';

const example = 'cluster-configs/gateway.yaml';
const rateMax = 1_000_000;
/** Matches the client's limit. */
const serversMax = 64;

/** The key in `services` that stands for every service without a key of its own. */
export const anyService = '*';

/** 0: no limit. */
const rate = () => wholeNumber(0, rateMax, 'calls a second').default(0);

const origin = z
  .string()
  .regex(/^https?:\/\/[^/\s]+$/, 'write it as browsers do: scheme, host and port, such as "https://shop.example.com"');

/** The configuration file of a gateway. This is the only place for the defaults of optional keys. */
export const gatewaySchema = z.strictObject({
  listen: listenAddress().default({ host: '127.0.0.1', port: 7_404 }),
  metrics: optionalListenAddress().default(''),
  tls: z.strictObject({ certificate: file().default(''), key: file().default('') }).prefault({}),
  identity: z
    .strictObject({
      service: z
        .string()
        .regex(/^(?:(?:[a-z0-9.-]+\/)?[a-z0-9._-]+)?$/, 'write the name of a service, such as gateway or shop/gateway')
        .default(''),
      directory: optionalDirectory().default(''),
      certificate: file().default(''),
      key: file().default(''),
      roots: file().default(''),
    })
    .prefault({}),
  registry: z
    .strictObject({
      servers: listOf(reachableAddress(), {
        other: 'write a list of client addresses of members, such as ["127.0.0.1:7400"]',
        empty: 'is empty; write client addresses of members, such as ["127.0.0.1:7400"]',
        max: serversMax,
        tooMany: `has more than ${serversMax} addresses; a few members are enough`,
      }).default([{ host: '127.0.0.1', port: 7_400 }]),
      preferredServers: listOf(reachableAddress(), {
        other: 'write a list of client addresses of near members, such as ["127.0.0.1:7440"]',
        max: serversMax,
        tooMany: `has more than ${serversMax} addresses; a few members are enough`,
      }).default([]),
      ca: file().default(''),
      certificate: file().default(''),
      key: file().default(''),
      tokenFile: file().default(''),
      cacheDirectory: file().default(''),
    })
    .prefault({}),
  trustedProxies: z.array(network(), 'write a list of addresses or networks, such as ["10.0.0.0/8"]').default([]),
  allowedOrigins: z.array(origin, 'write a list of origins, such as ["https://shop.example.com"]').default([]),
  otherSites: choice(['reject', 'accept', 'auto'] as const).default('reject'),
  callers: z.record(z.string(), z.strictObject({ tokenFile: file(), callsPerSecond: rate() })).default({}),
  remotes: z.record(z.string(), z.strictObject({ tokenFile: file(), ca: file().default('') })).default({}),
  tracing: tracingSchema,
  anonymous: flag().default(false),
  services: z.record(
    z.string(),
    z.strictObject({
      namespace: z.string().refine(isNamespace, 'write at most 128 of a-z, 0-9, "-" and "."').default('default'),
      policy: choice(['auto', ...policies.filter((each) => each !== 'consistent-hash')] as const).default('auto'),
      zone: z.string().default(''),
      timeoutMs: wholeNumber(1, 3_600_000, 'ms').default(30_000),
      callsPerSecond: rate(),
      host: z.string().default(''),
      serverName: z
        .string()
        .regex(/^[\w.-]*$/, 'write a host name without a port, such as "pay.example.com"')
        .default(''),
      protoFiles: z.array(file(), 'write a list of files, such as ["shop.proto"]').default([]),
    }),
    'name each service with its settings, such as `web: {}`',
  ),
});

type CheckedConfig = z.output<typeof gatewaySchema>;
type AddressKey = 'preferredServers' | 'servers';

/** The settings of a gateway, complete and checked. Paths are absolute, '': none. */
export interface GatewayConfig extends Omit<CheckedConfig, 'registry'> {
  readonly registry: Omit<CheckedConfig['registry'], AddressKey> & Readonly<Record<AddressKey, readonly string[]>>;
}

export type ServiceSettings = GatewayConfig['services'][string];

/** Undefined: the gateway does not serve it. */
export function settingsOf({ services }: GatewayConfig, name: string): ServiceSettings | undefined {
  return services[Object.hasOwn(services, name) ? name : anyService];
}

/**
 * Reads and checks the configuration of a gateway.
 *
 * @throws FileError with every problem at once.
 */
export async function loadGatewayConfig(
  path: string,
  workingDirectory: string,
  environment: Environment,
): Promise<GatewayConfig> {
  return gatewayConfigOf(await readConfigText(path, workingDirectory, example), path, workingDirectory, environment);
}

/** Parses and validates the text of a configuration file. */
export function gatewayConfigOf(
  text: string,
  path: string,
  workingDirectory: string,
  environment: Environment,
): GatewayConfig {
  const { document, raw } = readGroup(text, path, hostname(), example);
  const parsed = gatewaySchema.safeParse(raw);
  if (!parsed.success) {
    const problems = problemsOf(parsed.error, document, gatewaySchema);
    throw new FileError(problems.map((each) => document.problem(each.path, each.text)).sort((a, b) => a.line - b.line));
  }
  const config = parsed.data;
  const reject = (at: readonly string[], problem: string): never => {
    throw new FileError([document.problem(at, problem)]);
  };
  if (Object.keys(config.services).length === 0) reject(['services'], 'is empty; name the services that callers need');
  if (Object.keys(config.callers).length === 0 && !config.anonymous) {
    reject(['callers'], 'is missing; name callers with their token files, or write `anonymous: true`');
  }
  if ((config.tls.certificate === '') !== (config.tls.key === '')) reject(['tls'], 'needs both certificate and key');
  const { identity } = config;
  const problem = identityProblem(identity);
  if (problem !== undefined) reject(['identity'], problem);
  // Paths are relative to the configuration file, so that the whole folder can be moved.
  const folder = dirname(resolve(workingDirectory, path));
  const absolute = (each: string): string => (each === '' ? '' : resolve(folder, expandPath(each, environment)));
  const { ca, certificate, key, preferredServers, servers, tokenFile } = config.registry;
  const callers = Object.entries(config.callers).map(([name, caller]) => {
    if (caller.tokenFile === '') reject(['callers', name, 'tokenFile'], 'is empty; name the file with the token');
    return [name, { ...caller, tokenFile: absolute(caller.tokenFile) }] as const;
  });
  const remotes = Object.entries(config.remotes).map(([name, remote]) => {
    if (remote.tokenFile === '') reject(['remotes', name, 'tokenFile'], 'is empty; name the file with the token');
    return [name, { tokenFile: absolute(remote.tokenFile), ca: absolute(remote.ca) }] as const;
  });
  const services = Object.entries(config.services).map(([name, service]) => {
    if (name !== anyService && !isService(name))
      reject(
        ['services', name],
        'is not a service name; name each service, with at most 128 of a-z, 0-9, "-", "." and "_"',
      );
    return [name, { ...service, protoFiles: service.protoFiles.map(absolute) }] as const;
  });
  return {
    ...config,
    tls: { certificate: absolute(config.tls.certificate), key: absolute(config.tls.key) },
    identity: {
      service: identity.service,
      directory: absolute(identity.directory),
      certificate: absolute(identity.certificate),
      key: absolute(identity.key),
      roots: absolute(identity.roots),
    },
    callers: Object.fromEntries(callers),
    remotes: Object.fromEntries(remotes),
    services: Object.fromEntries(services),
    registry: {
      servers: servers.map(formatHostPort),
      preferredServers: preferredServers.map(formatHostPort),
      ca: absolute(ca),
      certificate: absolute(certificate),
      key: absolute(key),
      tokenFile: absolute(tokenFile),
      cacheDirectory: absolute(config.registry.cacheDirectory),
    },
  };
}

function identityProblem({
  certificate,
  directory,
  key,
  roots,
  service,
}: GatewayConfig['identity']): string | undefined {
  const hasFiles = certificate + key + roots !== '';
  if (service + directory === '')
    return hasFiles && !(certificate && roots) ? 'needs both certificate and roots' : undefined;
  if (hasFiles) return 'takes either service and directory, or the files of another issuer; remove one of them';
  return service && directory ? undefined : 'needs both service and directory';
}
