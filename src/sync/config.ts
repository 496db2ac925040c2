import { hostname } from 'node:os';
import { dirname, resolve } from 'node:path';
import * as z from 'zod';
import { listOf } from '../base/checked-list.ts';
import { FileError } from '../base/text/file-text.ts';
import { problemsOf, readConfigText, readGroup } from '../daemon/config/config-document.ts';
import {
  choice,
  duration,
  file,
  matching,
  optionalListenAddress,
  parseHostPort,
} from '../daemon/config/config-fields.ts';
import { type Environment, expandPath } from '../daemon/config/data-directory.ts';
import { type Kind, kinds, targetKinds } from './kinds.ts';

const example = 'cluster-configs/sync.yaml';
const namesMax = 10_000;
const registriesMax = 100;
/** Valid in instance ids, Consul node names and Kubernetes labels. */
const registryName = /^[a-z0-9](?:[a-z0-9-]{0,38}[a-z0-9])?$/;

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
  tokenFile: file().default(''),
  user: line('write the name of a user').default(''),
  passwordFile: file().default(''),
  ca: file().default(''),
  certificate: file().default(''),
  key: file().default(''),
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
        mistakesIn(name, each).map(([key, what]) => ({ path: ['registries', name, ...key], text: what })),
      )
    : problemsOf(parsed.error, document, syncSchema);
  if (parsed.success && (entries.length === 0 || entries.length > registriesMax)) {
    problems.push({ path: ['registries'], text: `has ${entries.length} entries; name 1 to ${registriesMax}` });
  }
  if (!parsed.success || problems.length > 0) {
    throw new FileError(problems.map((each) => document.problem(each.path, each.text)).sort((a, b) => a.line - b.line));
  }
  // Paths are relative to the configuration file, so that the whole folder can be moved.
  const folder = dirname(resolve(workingDirectory, path));
  const registries = entries.map(([name, each]) => {
    const files = (['tokenFile', 'passwordFile', 'ca', 'certificate', 'key'] as const)
      .filter((key) => each[key] !== '')
      .map((key) => [key, resolve(folder, expandPath(each[key], environment))] as const);
    return withDefaults({ ...each, ...Object.fromEntries(files), name });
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
): RegistryConfig | { readonly mistake: string; readonly key: string } {
  const parsed = registrySchema.safeParse(given);
  const [issue] = parsed.error?.issues ?? [];
  if (!parsed.success) return { key: String(issue?.path[0]), mistake: issue?.message ?? '' };
  const [[[key = ''], mistake] = [[], undefined]] = mistakesIn(name, parsed.data);
  return mistake === undefined ? withDefaults({ ...parsed.data, name }) : { key, mistake };
}

/** The keys that each kind does not support. */
const unusedKeys: Readonly<Record<Kind, readonly (keyof CheckedRegistry)[]>> = {
  consul: [],
  kubernetes: ['user'],
  eureka: ['scope'],
  nacos: ['tokenFile'],
  etcd: ['tokenFile'],
  zookeeper: ['tokenFile', 'ca', 'certificate'],
  dubbo: ['tokenFile', 'ca', 'certificate'],
};

function mistakesIn(name: string, registry: CheckedRegistry): (readonly [key: readonly string[], text: string])[] {
  const { certificate, key, kind, passwordFile, rename, scope, user } = registry;
  const isPath = kind === 'zookeeper' || kind === 'dubbo';
  const renamed = Object.values(rename);
  const wrongUrl = urlMistake(registry);
  const checks: readonly (readonly [isWrong: boolean, key: string, text: string])[] = [
    [!registryName.test(name), '', 'is not a registry name; write 1 to 40 of a-z, 0-9 and "-", such as "consul"'],
    [wrongUrl !== undefined, 'url', wrongUrl ?? ''],
    [
      registry.export.length > 0 && !targetKinds.includes(kind),
      'export',
      `is not possible for ${kind}; Rollcall writes to ${targetKinds.join(' and ')}`,
    ],
    [isPath && !/^(?:\/[^/]+)*$/.test(scope), 'scope', 'is not a path; write one such as "/services"'],
    [new Set(renamed).size < renamed.length, 'rename', 'gives two services the same name; give each its own'],
    [(certificate === '') !== (key === ''), 'certificate', 'and `key` belong together; write both'],
    [(user === '') !== (passwordFile === ''), 'user', 'and `passwordFile` belong together; write both'],
    ...unusedKeys[kind].map((each) => [registry[each] !== '', each, `has no effect for ${kind}; remove it`] as const),
  ];
  return checks.filter(([isWrong]) => isWrong).map(([, at, text]) => [at === '' ? [] : [at], text]);
}

function urlMistake({ kind, url }: CheckedRegistry): string | undefined {
  const servers = serversIn(url);
  if (kind === 'zookeeper' || kind === 'dubbo') {
    const isRight = servers.every((each) => parseHostPort(each) !== undefined && !each.startsWith('['));
    return isRight ? undefined : 'names no servers; write host:port of each, such as "10.0.0.1:2181,10.0.0.2:2181"';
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

export function serversIn(url: string): readonly string[] {
  return url.split(',').map((each) => each.trim());
}

/** Applies the in-cluster defaults for the Kubernetes API server and credentials. */
function withDefaults(config: RegistryConfig): RegistryConfig {
  if (config.kind !== 'kubernetes' || config.url !== '') return config;
  const account = '/var/run/secrets/kubernetes.io/serviceaccount';
  const files = { tokenFile: config.tokenFile || `${account}/token`, ca: config.ca || `${account}/ca.crt` };
  return { ...config, ...files, url: 'https://kubernetes.default.svc' };
}
