import * as z from 'zod';
import { SyncError, type Unusable } from '../../connector.ts';
import { mapConcurrently } from '../../map-concurrently.ts';
import { secretIn } from '../connection.ts';
import { maybeList, maybeText, pairs } from '../fields.ts';
import { type Call, jsonIn, type Remote, StatusError, unlessStatus } from '../remote-http.ts';

export const defaultCluster = 'DEFAULT';

const pageSize = 1_000;

const host = z.object({
  ip: z.string(),
  port: z.number(),
  weight: z.number(),
  healthy: z.boolean(),
  enabled: z.boolean(),
  ephemeral: z.boolean().default(true),
  clusterName: maybeText.transform((name) => name || defaultCluster),
  metadata: pairs,
});
const hosts = z.object({ hosts: z.array(host) });
const hiddenHost = host.extend({ enabled: z.boolean().default(false) });
const clusterHosts = z.object({ data: z.array(host) });
const namePage = z.object({ count: z.number(), doms: maybeList(z.string()) });
const detail = z.object({
  serviceName: z.string(),
  groupName: z.string(),
  clusterMap: z.record(z.string(), hosts).nullish(),
});
const detailPage = z.object({ data: z.object({ totalCount: z.number(), pageItems: maybeList(detail) }) });
const result = z.object({ code: z.number(), message: maybeText, data: maybeText.catch('') });

export type NacosHost = z.output<typeof host>;
export type NacosAddress = Pick<NacosHost, 'ip' | 'port' | 'clusterName'>;
/** The instances of each service, or the reason why they cannot be read. */
export type NacosServices = ReadonlyMap<string, readonly NacosHost[] | Unusable>;

type Query = NonNullable<Call['query']>;

const login = z.object({ accessToken: z.string(), tokenTtl: z.number() });

interface NacosSession {
  /** Nacos 2 has only v1, and 3.2 only v3. Where both exist, v1 needs fewer permissions. */
  readonly version: 'v1' | 'v3';
  readonly accessToken: string;
  /** By the monotonic clock. */
  readonly untilMs: number;
}

/** An error about one instance. */
export class NacosRejection extends SyncError {}

const instancePaths = { v1: '/v1/ns/instance', v3: '/v3/client/ns/instance' } as const;
/** The success codes of v3, and of v1 heartbeats. */
const successCodes = [0, 10_200];

/** Nacos' naming API, in version 1 or 3. The scope is `NAMESPACE/GROUP`; either may be empty. */
export class NacosApi {
  readonly scope: { readonly namespaceId: string; readonly groupName: string };
  readonly #remote: Remote;
  #session: NacosSession | undefined;

  constructor(remote: Remote) {
    const [namespaceId = '', group = ''] = remote.config.scope.split('/');
    this.scope = { namespaceId, groupName: group || 'DEFAULT_GROUP' };
    this.#remote = remote;
  }

  /** The version that the server had when it was last reached. */
  get version(): NacosSession['version'] {
    return this.#session?.version ?? 'v1';
  }

  /** Version 1 omits disabled instances. @param selection Names, or a filter for all services. */
  async list(
    selection: ReadonlySet<string> | ((name: string) => boolean),
    signal: AbortSignal,
  ): Promise<NacosServices> {
    const isFilter = typeof selection === 'function';
    try {
      if (this.#session === undefined || this.#remote.clock.monotonicMs() >= this.#session.untilMs) {
        this.#session = await openNacosSession(this.#remote, this.scope, this.#session, signal);
      }
      if (this.#session.version === 'v3') {
        const [only = ''] = !isFilter && selection.size === 1 ? selection : [];
        const all = await this.#details(only, signal);
        return new Map(all.filter(([name]) => (isFilter ? selection(name) : selection.has(name))));
      }
      const names = isFilter ? (await this.#names(signal)).filter(selection) : [...selection];
      return new Map(await mapConcurrently(names, async (name) => [name, await this.#hosts(name, signal)] as const));
    } catch (error) {
      // A server that has restarted may not know the token, or may have been upgraded.
      this.#session &&= { ...this.#session, untilMs: -Infinity };
      throw error;
    }
  }

  /** Looks for an instance that `list` has omitted because it is disabled. Call this and the changes after `list`. */
  async hidden(
    serviceName: string,
    { clusterName, ip, port }: NacosAddress,
    signal: AbortSignal,
  ): Promise<NacosHost | undefined> {
    if (this.version !== 'v1') return undefined;
    // r-nacos reports a missing instance with 500.
    const get = async (path: string, query: Query): Promise<unknown> => {
      const call = this.#call(path, { serviceName, clusterName, ...query }, signal);
      return jsonIn((await this.#remote.http.text(call).catch(unlessStatus(400, 403, 404, 500))) ?? '');
    };
    try {
      return hiddenHost.safeParse(await get(instancePaths.v1, { ip, port })).data;
    } catch (error) {
      unlessRemoved(error);
      // Nacos 3.0 and 3.1 disable that request by default. Its direct successor needs the permission to write.
      const listed = clusterHosts.safeParse(await get('/v3/admin/ns/instance/list', {})).data;
      return listed?.data.find((each) => each.ip === ip && each.port === port);
    }
  }

  /** @throws NacosRejection */
  async change(
    verb: 'register' | 'deregister' | 'beat',
    serviceName: string,
    fields: Query,
    signal: AbortSignal,
  ): Promise<void> {
    const { version } = this;
    const call = this.#call(instancePaths[version], { serviceName, ...fields }, signal);
    // Metadata can be too long for a URL.
    const { metadata = '', ...query } = call.query ?? {};
    const requests: Readonly<Record<typeof verb, Partial<Call>>> = {
      register: { method: 'POST', query, body: new URLSearchParams({ metadata: String(metadata) }) },
      deregister: { method: 'DELETE' },
      beat:
        version === 'v1'
          ? { method: 'PUT', path: `${call.path}/beat` }
          : { method: 'POST', query: { ...query, heartBeat: 'true' } },
    };
    const text = await this.#remote.http.text({ ...call, ...requests[verb] }).catch((error: unknown) => {
      throw new NacosRejection(`Nacos rejects it: ${objectProblemOf(error)}`);
    });
    if (text.trim() === 'ok') return;
    const { data } = result.safeParse(jsonIn(text));
    if (data === undefined) throw new SyncError(`the response of ${call.path} is not from Nacos; check \`url\``);
    if (!successCodes.includes(data.code))
      throw new NacosRejection(`Nacos rejects it with code ${data.code}: ${data.data || data.message}`);
  }

  #names(signal: AbortSignal): Promise<readonly string[]> {
    return allPages(async (pageNo) => {
      const { value } = await this.#remote.http.json(
        this.#call('/v1/ns/service/list', { pageNo, pageSize }, signal),
        namePage,
      );
      return [value.count, value.doms.map((name) => [name, name])];
    });
  }

  async #hosts(serviceName: string, signal: AbortSignal): Promise<readonly NacosHost[] | Unusable> {
    try {
      return (await this.#remote.http.json(this.#call('/v1/ns/instance/list', { serviceName }, signal), hosts)).value
        .hosts;
    } catch (error) {
      return { id: '*', reason: `Nacos does not list the service: ${objectProblemOf(error)}`, isUnreadable: true };
    }
  }

  /** The client API of version 3 lists no services, and only the instances of one cluster. */
  async #details(service: string, signal: AbortSignal): Promise<(readonly [string, readonly NacosHost[]])[]> {
    const { groupName } = this.scope;
    // Nacos treats these as regular expressions that match substrings.
    const patternOf = (name: string): string => name.replace(/[^\w-]/gu, '.');
    const query = { groupNameParam: patternOf(groupName), serviceNameParam: patternOf(service), withInstances: 'true' };
    const all = await allPages(async (pageNo) => {
      const call = this.#call('/v3/admin/ns/service/list', { ...query, pageNo, pageSize }, signal);
      const { pageItems, totalCount } = (await this.#remote.http.json(call, detailPage)).value.data;
      return [totalCount, pageItems.map((each) => [`${each.groupName}@@${each.serviceName}`, each] as const)];
    });
    return all
      .filter((each) => each.groupName === groupName)
      .map(({ clusterMap, serviceName }) => [
        serviceName,
        Object.values(clusterMap ?? {}).flatMap((each) => each.hosts),
      ]);
  }

  #call(path: string, query: Query, signal: AbortSignal): Call {
    return { path, query: { ...this.scope, accessToken: this.#session?.accessToken ?? '', ...query }, signal };
  }
}

/** Describes an error about one service or instance, and rethrows any other. */
function objectProblemOf(error: unknown): string {
  if (!(error instanceof StatusError)) throw error;
  // A failed login has the same status as a missing permission.
  if (error.status === 403 && /Code: 401|token|signature|user not found|unknown user/i.test(error.detail)) throw error;
  if ([400, 403].includes(error.status) || /(?:persistent|ephemeral) service/.test(error.detail)) return error.detail;
  throw error;
}

async function allPages<Item>(
  read: (pageNo: number) => Promise<readonly [total: number, items: readonly (readonly [key: string, item: Item])[]]>,
): Promise<readonly Item[]> {
  const all = new Map<string, Item>();
  for (let pageNo = 1; ; pageNo++) {
    const known = all.size;
    const [total, items] = await read(pageNo);
    for (const [key, item] of items) all.set(key, item);
    if (all.size >= total) return [...all.values()];
    if (all.size === known) throw new SyncError(`Nacos has listed ${known} of its ${total} services`);
  }
}

/** Parses Dubbo's name for a service in Nacos, `providers:INTERFACE:VERSION:GROUP`. */
export function dubboServiceIn(service: string): Readonly<Record<'path' | 'version' | 'group', string>> | undefined {
  const [category, path, version = '', group = ''] = service.split(':');
  return category === 'providers' && path ? { path, version, group } : undefined;
}

/** Logs in, and detects the version of the API. */
async function openNacosSession(
  remote: Remote,
  scope: Call['query'],
  former: NacosSession | undefined,
  signal: AbortSignal,
): Promise<NacosSession> {
  const { accessToken, tokenTtl } = await logIn(remote, signal).catch((error: unknown) => {
    // The former token may still be valid, and heartbeats must go on. The next list logs in again.
    if (former === undefined || !(error instanceof StatusError) || error.status < 500) throw error;
    return { accessToken: former.accessToken, tokenTtl: 0 };
  });
  const query = { ...scope, accessToken, pageNo: 1, pageSize: 1 };
  const version = await remote.http
    .text({ path: '/v1/ns/service/list', query, signal })
    .catch(unlessRemoved)
    .then(
      (response) => (response === undefined ? 'v3' : 'v1'),
      (error: unknown) => {
        // Heartbeats must go on while only this list fails.
        if (former === undefined) throw error;
        return former.version;
      },
    );
  const untilMs = remote.clock.monotonicMs() + tokenTtl * 500;
  return { version, accessToken, untilMs };
}

async function logIn({ config, http }: Remote, signal: AbortSignal): Promise<z.output<typeof login>> {
  if (config.user === '') return { accessToken: '', tokenTtl: Infinity };
  const body = new URLSearchParams({ username: config.user, password: await secretIn(config.passwordFile) });
  const at = async (path: string): Promise<z.output<typeof login>> =>
    (await http.json({ method: 'POST', path, body, signal }, login)).value;
  return (await at('/v1/auth/login').catch(unlessRemoved)) ?? at('/v3/auth/user/login');
}

/** For `catch`: undefined if the server lacks the API, or has it switched off. */
function unlessRemoved(error: unknown): undefined {
  if (!(error instanceof StatusError)) throw error;
  if ([404, 410, 501].includes(error.status) || /no (?:static resource|endpoint)/i.test(error.detail)) return undefined;
  throw error;
}
