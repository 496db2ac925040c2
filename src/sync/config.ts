import { isIPv4 } from 'node:net';
import { hostname } from 'node:os';
import { dirname, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { listOf } from '../base/checked-list.ts';
import { isLoopback } from '../base/net/loopback.ts';
import { FileError } from '../base/text/file-text.ts';
import { problemsOf, readConfigText, readGroup } from '../daemon/config/config-document.ts';
import {
  choice,
  duration,
  file,
  type HostPort,
  matching,
  optionalListenAddress,
  parseHostPort,
} from '../daemon/config/config-fields.ts';
import { type Environment, expandPath } from '../daemon/config/data-directory.ts';
import { type Kind, formats, kinds, writableKinds } from './kinds.ts';
import { engineKeys, socketPathIn } from './registries/docker/docker-host.ts';

const example = 'cluster-configs/sync.yaml';
const namesMax = 10_000;
const registriesMax = 100;
/** Valid in instance ids, Consul node names and Kubernetes labels. */
const registryName = /^[a-z0-9](?:[a-z0-9-]{0,38}[a-z0-9])?$/;
const nodePath = /^(?:\/(?!\.\.?(?:\/|$))[^/]+)*$/;

const portAdvice = 'write the name of a Service and a port from 1 to 65535, such as `web: 80`';
const clusterAdvice = 'write a cluster of Nacos and its zone in Rollcall, such as `HZ: zone-a`';

const line = (instead: string) => matching(/^\P{Cc}{0,1024}$/u, instead);

const services = () =>
  listOf(matching(/^(?:[^*\p{Cc}]{1,512}\*?|\*)$/u, 'write the name of a service, or a prefix followed by "*"'), {
    other: 'write a list of services, such as [web, "billing-*"], or ["*"] for all',
    max: namesMax,
    tooMany: `has more than ${namesMax} names; use prefixes, such as "billing-*"`,
  }).default([]);

const registrySchema = z.strictObject({
  kind: choice(kinds),
  url: line('write where the registry is, such as "http://127.0.0.1:8500"').default(''),
  scope: line('write a string, such as "shop"').default(''),
  namespace: matching(/^[a-z0-9.-]{1,128}$/, 'write 1 to 128 of a-z, 0-9, "-" and "."').default('default'),
  import: services(),
  export: services(),
  except: services(),
  rename: z
    .record(
      z.string(),
      matching(/^[a-z0-9._-]{1,128}$/, 'write the name in Rollcall: 1 to 128 of a-z, 0-9, "-", "." and "_"'),
      'write the name there and the name in Rollcall, such as `Billing_API: billing`',
    )
    .default({}),
  removalWait: duration('1s', '24h').default(85_000),
  pollEvery: duration('1s', '10m').default(2_000),
  drainDelay: duration('0s', '10m').optional(),
  tokenFile: file().default(''),
  user: line('write the name of a user').default(''),
  passwordFile: file().default(''),
  ca: file().default(''),
  certificate: file().default(''),
  key: file().default(''),
  serverName: matching(/^[\w.-]{0,253}$/, 'write a host name, such as "server.dc1.consul"').default(''),
  proxy: line('write a URL or "none"').default(''),
  consulNamespace: line('write the name of a namespace').default(''),
  partition: line('write the name of an admin partition').default(''),
  kubeconfig: file().default(''),
  context: line('write the name of a context').default(''),
  ipFamily: choice(['both', 'IPv4', 'IPv6']).default('both'),
  ports: z.record(z.string(), z.int(portAdvice).min(1, portAdvice).max(65_535, portAdvice), portAdvice).default({}),
  format: line('write the name of a format, such as "grpc"').default(''),
  address: choice(['auto', 'hostname', 'ip']).default('auto'),
  clusters: z.record(z.string(), matching(/^\P{Cc}{1,64}$/u, clusterAdvice), clusterAdvice).default({}),
  dubboTags: listOf(matching(/^(?:[^*\p{Cc}]{1,512}|\*)$/u, 'write a whole tag, or "*" for all'), {
    other: 'write a list of tags, such as [gray], or ["*"] for all',
    max: namesMax,
    tooMany: `has more than ${namesMax} tags; write ["*"] for all`,
  }).default([]),
  hostAddress: line('write the address of this host, such as "10.0.0.7"').default(''),
  network: matching(/^[\w.-]{0,255}$/, 'write the name of a Docker network').default(''),
});

/** The configuration file of a sync. This is the only place for the defaults of optional keys. */
export const syncSchema = z.strictObject({
  metrics: optionalListenAddress().default(''),
  registries: z.record(z.string(), registrySchema, 'name each registry with its settings, such as `consul: {...}`'),
});

type CheckedRegistry = z.output<typeof registrySchema>;

/** Another registry, and what is copied from and to it. Paths are absolute, '': none. Times are in ms. */
export interface RegistryConfig extends CheckedRegistry {
  readonly name: string;
  /** For proxies, and for the connection to Kubernetes. */
  readonly environment: Environment;
}

export interface SyncConfig {
  readonly metrics: z.output<typeof syncSchema>['metrics'];
  readonly registries: readonly RegistryConfig[];
}

/** @throws FileError with every problem at once. */
export async function loadSyncConfig(
  path: string,
  workingDirectory: string,
  environment: Environment,
): Promise<SyncConfig> {
  return syncConfigOf(await readConfigText(path, workingDirectory, example), path, workingDirectory, environment);
}

/** Parses and validates the text of a configuration file. */
export function syncConfigOf(
  text: string,
  path: string,
  workingDirectory: string,
  environment: Environment,
): SyncConfig {
  const { document, raw } = readGroup(text, path, hostname(), example);
  const parsed = syncSchema.safeParse(raw);
  const entries = Object.entries(parsed.data?.registries ?? {});
  const problems = parsed.success
    ? entries.flatMap(([name, each]) =>
        mistakesIn(name, each, environment).map(([key, what]) => ({ path: ['registries', name, ...key], text: what })),
      )
    : problemsOf(parsed.error, document, syncSchema);
  for (const [name, each] of entries) {
    const isNamed = (raw as z.input<typeof syncSchema>).registries[name]?.namespace !== undefined;
    const mistake = isNamed ? undefined : mergedScopes(each, entries);
    if (mistake !== undefined) problems.push({ path: ['registries', name, 'namespace'], text: mistake });
  }
  if (parsed.success && (entries.length === 0 || entries.length > registriesMax)) {
    problems.push({ path: ['registries'], text: `has ${entries.length} entries; name 1 to ${registriesMax}` });
  }
  if (!parsed.success || problems.length > 0) {
    throw new FileError(problems.map((each) => document.problem(each.path, each.text)).sort((a, b) => a.line - b.line));
  }
  // Paths are relative to the configuration file, so that the whole folder can be moved.
  const folder = dirname(resolve(workingDirectory, path));
  const registries = entries.map(([name, each]) => {
    const files = (['tokenFile', 'passwordFile', 'ca', 'certificate', 'key', 'kubeconfig'] as const)
      .filter((key) => each[key] !== '')
      .map((key) => [key, resolve(folder, expandPath(each[key], environment))] as const);
    return { ...completed({ ...each, ...Object.fromEntries(files) }, environment), name, environment };
  });
  return { metrics: parsed.data.metrics, registries };
}

/**
 * Builds a registry configuration from command-line options.
 *
 * @returns The configuration, or the first error. An empty `key` means that the name is invalid.
 */
export function givenRegistry(
  name: string,
  given: Readonly<Record<string, unknown>>,
  environment: Environment = {},
): RegistryConfig | { readonly mistake: string; readonly key: string } {
  const parsed = registrySchema.safeParse(given);
  const [issue] = parsed.error?.issues ?? [];
  if (!parsed.success) return { key: String(issue?.path[0]), mistake: issue?.message ?? '' };
  const [[[key = ''], mistake] = [[], undefined]] = mistakesIn(name, parsed.data, environment);
  return mistake === undefined ? { ...completed(parsed.data, environment), name, environment } : { key, mistake };
}

/** Docker gives the address of a removed container to the next one, so its removals never wait. */
function completed(registry: CheckedRegistry, environment: Environment): CheckedRegistry {
  return registry.kind === 'docker' ? { ...registry, ...engineKeys(registry, environment), removalWait: 0 } : registry;
}

const httpKinds: readonly Kind[] = ['consul', 'kubernetes', 'eureka', 'nacos', 'etcd', 'docker'];

/** The kinds that support a key. All kinds support the other keys. */
const keyKinds: Readonly<Partial<Record<keyof CheckedRegistry, readonly Kind[]>>> = {
  scope: writableKinds.filter((kind) => kind !== 'eureka'),
  export: writableKinds,
  removalWait: writableKinds,
  pollEvery: writableKinds,
  drainDelay: writableKinds,
  user: writableKinds.filter((kind) => kind !== 'kubernetes'),
  tokenFile: ['consul', 'kubernetes', 'eureka'],
  ca: httpKinds,
  certificate: httpKinds,
  serverName: httpKinds,
  proxy: httpKinds,
  consulNamespace: ['consul'],
  partition: ['consul'],
  kubeconfig: ['kubernetes'],
  context: ['kubernetes'],
  ipFamily: ['kubernetes'],
  ports: ['kubernetes'],
  format: ['etcd', 'zookeeper'],
  address: ['eureka'],
  clusters: ['nacos'],
  dubboTags: ['dubbo', 'nacos', 'zookeeper'],
  hostAddress: ['docker'],
  network: ['docker'],
};

function unsupportedKeys(registry: CheckedRegistry): readonly string[] {
  const defaults = registrySchema.parse({ kind: registry.kind });
  return (Object.keys(keyKinds) as (keyof CheckedRegistry)[]).filter(
    (key) => keyKinds[key]?.includes(registry.kind) === false && !isDeepStrictEqual(registry[key], defaults[key]),
  );
}

function mistakesIn(
  name: string,
  registry: CheckedRegistry,
  environment: Environment,
): (readonly [key: readonly string[], text: string])[] {
  const { certificate, clusters, hostAddress, key, kind, network, passwordFile, proxy, rename, scope, user } = registry;
  const isPath = kind === 'zookeeper' || kind === 'dubbo';
  const renamed = Object.values(rename);
  const zones = Object.values(clusters);
  const wrongUrl = kind === 'docker' ? engineMistake(completed(registry, environment)) : urlMistake(registry);
  const wrongFormat = formatMistake(registry);
  const checks: readonly (readonly [isWrong: boolean, key: string, text: string])[] = [
    [!registryName.test(name), '', 'is not a registry name; write 1 to 40 of a-z, 0-9 and "-", such as "consul"'],
    [wrongUrl !== undefined, 'url', wrongUrl ?? ''],
    [wrongFormat !== undefined, 'format', wrongFormat ?? ''],
    [isPath && !nodePath.test(scope), 'scope', 'is not a path; write one such as "/services"'],
    [new Set(renamed).size < renamed.length, 'rename', 'gives two services the same name; give each its own'],
    [new Set(zones).size < zones.length, 'clusters', 'gives two clusters the same zone; give each its own'],
    [
      Object.keys(clusters).some((each) => !/^[a-z\d-]{1,64}$/i.test(each)),
      'clusters',
      'has a name that Nacos rejects; write 1 to 64 letters, digits and "-"',
    ],
    [(certificate === '') !== (key === ''), 'certificate', 'and `key` belong together; write both'],
    [(user === '') !== (passwordFile === ''), 'user', 'and `passwordFile` belong together; write both'],
    [
      !['', 'none'].includes(proxy) && !(/^https?:\/\//.test(proxy) && URL.canParse(proxy)),
      'proxy',
      'is not an http or https URL; write one such as "http://proxy:3128", or "none"',
    ],
    [
      hostAddress !== '' && !isReachableHost(hostAddress),
      'hostAddress',
      'is no address for other hosts; write an IPv4 address or a name, without a port, such as "10.0.0.7"',
    ],
    [hostAddress !== '' && network !== '', 'network', 'has no effect with a host address; remove one of the two'],
    ...unsupportedKeys(registry).map((each) => [true, each, `has no effect for ${kind}; remove it`] as const),
  ];
  return checks.filter(([isWrong]) => isWrong).map(([, at, text]) => [at === '' ? [] : [at], text]);
}

/** There is no default format: one record that a client cannot parse can fail its lookup of the whole service. */
export function formatMistake({ export: exported, format, kind }: CheckedRegistry): string | undefined {
  const known = formats[kind];
  if (known === undefined || known.includes(format) || (format === '' && exported.length === 0)) return undefined;
  return `${format === '' ? 'is required for an export' : 'is unknown'}; write what the callers in ${kind} read, one of ${known.join(', ')}`;
}

function urlMistake({ kind, url }: CheckedRegistry): string | undefined {
  const servers = serversIn(url);
  if (kind === 'zookeeper' || kind === 'dubbo') {
    const ensemble = ensembleIn(url);
    const isValid = !ensemble.servers.includes(undefined) && nodePath.test(ensemble.chroot);
    return isValid ? undefined : 'names no servers; write host:port of each, such as "10.0.0.1:2181,10.0.0.2:2181"';
  }
  if (kind === 'kubernetes' && url === '') return undefined;
  const urls = servers.map((each) => (URL.canParse(each) ? new URL(each) : undefined));
  if (urls.some((each) => each === undefined || !/^https?:$/.test(each.protocol) || each.search !== '')) {
    return 'is not an http or https URL; write one such as "http://127.0.0.1:8500", or several with commas';
  }
  const hasSecret = urls.some((each) => each?.username !== '' || each.password !== '');
  return hasSecret
    ? 'has a user, which everybody could read in the status; write `user` and `passwordFile`'
    : undefined;
}

function engineMistake(registry: CheckedRegistry): string | undefined {
  const { ca, certificate, proxy, serverName, url } = registry;
  if (socketPathIn(url) !== undefined) {
    const isPlain = [ca, certificate, serverName].every((each) => each === '') && ['', 'none'].includes(proxy);
    return isPlain ? undefined : 'is a socket, which has no TLS and no proxy; remove those keys';
  }
  if (serversIn(url).length === 1 && urlMistake(registry) === undefined) return undefined;
  return 'names no engine that the sync can reach; write one such as "unix:///var/run/docker.sock" or "tcp://10.0.0.7:2376"';
}

function isReachableHost(host: string): boolean {
  const isName = /^[a-z\d][a-z\d.-]{0,252}$/i.test(host) && /[a-z]/i.test(host);
  return (isName || isIPv4(host)) && host !== '0.0.0.0' && !isLoopback(host.toLowerCase());
}

export function serversIn(url: string): readonly string[] {
  return url.split(',').map((each) => each.trim());
}

/** Parses ZooKeeper's connection string, such as `a:2181,[::1]:2181/prod`. An invalid server is undefined. */
export function ensembleIn(url: string): {
  readonly servers: readonly (HostPort | undefined)[];
  readonly chroot: string;
} {
  const [hosts = ''] = url.split('/');
  return {
    servers: serversIn(hosts).map((each) => parseHostPort(each)),
    chroot: url.slice(hosts.length).replace(/\/$/, ''),
  };
}

/** Two scopes are often two environments, whose services of one name must not share their calls. */
function mergedScopes(own: CheckedRegistry, all: readonly (readonly [string, CheckedRegistry])[]): string | undefined {
  const scopeOf = (each: CheckedRegistry): string =>
    JSON.stringify([each.scope, each.context, each.consulNamespace, each.partition]);
  const others = all
    .filter(([, each]) => each.kind === own.kind && each.namespace === own.namespace && each.import.length > 0)
    .flatMap(([name, each]) => (scopeOf(each) === scopeOf(own) ? [] : name));
  if (own.import.length === 0 || others.length === 0) return undefined;
  return (
    `is missing, and ${others.join(', ')} imports another scope into ${own.namespace}, so services of one name ` +
    'would share their calls; give each registry a `namespace`, the same one if this is intended'
  );
}
