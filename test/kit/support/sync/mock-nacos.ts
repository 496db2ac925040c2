import { STATUS_CODES } from 'node:http';
import { type Heard, serve } from './helpers.ts';

export interface MockHost {
  service: string;
  group: string;
  ip: string;
  port: number;
  weight: number;
  healthy: boolean;
  enabled: boolean;
  ephemeral: boolean;
  clusterName: string;
  metadata: Record<string, string>;
}

type Reply = readonly [status: number, body: unknown];
type Fields = Readonly<Record<string, string | undefined>>;

const defaults = { group: 'DEFAULT_GROUP', ip: '10.0.0.1', port: 80, weight: 1, clusterName: 'DEFAULT', metadata: {} };

export const nacosVersions = ['2.5', '3.1', '3.2'] as const;
export type NacosVersion = (typeof nacosVersions)[number];

const apis = { '2.5': /^\/v1\//, '3.1': /^\/v[13]\//, '3.2': /^\/v3\// };
/** The default of `nacos.naming.client.expired.time`. */
const clientExpiryMs = 180_000;

/**
 * Nacos' naming API with default settings, except that a page has two services. It follows the source of
 * 3.1.0-SNAPSHOT. 2.5 is its API version 1 without the compatibility filter, and 3.2 is its API version 3 with the
 * error bodies of the later authentication filter.
 */
export class MockNacos {
  hosts: MockHost[] = [];
  beats = 0;
  token = 'first';
  /** `nacos.core.auth.enabled`. The admin API of version 3 needs a login even without it. */
  hasClientAuth = false;
  failsServiceList = false;
  /** Requests for this service get 403. */
  forbidden = '';
  readonly #version: NacosVersion;
  /** The time since the last heartbeat of each ephemeral instance that has registered over HTTP. */
  readonly #silentMs = new Map<MockHost, number>();

  constructor(version: NacosVersion) {
    this.#version = version;
  }

  add(service: string, fields: Partial<MockHost> = {}): MockHost {
    const host = { service, healthy: true, enabled: true, ephemeral: true, ...defaults, ...fields };
    this.hosts.push(host);
    return host;
  }

  pass(ms: number): void {
    for (const [host, silentMs] of this.#silentMs) this.#silentMs.set(host, silentMs + ms);
    this.hosts = this.hosts.filter((host) => (this.#silentMs.get(host) ?? 0) <= clientExpiryMs);
  }

  listen(): Promise<string> {
    return serve((request, response) => {
      const [status, body] = this.#respond(request);
      response.writeHead(status).end(typeof body === 'string' ? body : JSON.stringify(body));
    });
  }

  #respond({ body, method, url }: Heard): Reply {
    const given: Fields = Object.fromEntries([...url.searchParams, ...new URLSearchParams(body)]);
    const { pathname: path } = url;
    if (!apis[this.#version].test(path)) return servletError(404, 'No message available');
    if (['/v1/auth/login', '/v3/auth/user/login'].includes(path)) {
      const isValid = body === 'username=me&password=pw';
      return isValid ? [200, { accessToken: this.token, tokenTtl: 18_000 }] : [403, 'user not found!'];
    }
    if (this.#version === '3.1' && `${method} ${path}` === 'GET /v1/ns/instance')
      return servletError(410, JSON.stringify({ code: 40_000, message: 'Current API will be deprecated', data: null }));
    if ((this.hasClientAuth || path.startsWith('/v3/admin/')) && given['accessToken'] !== this.token)
      return this.#denied(401, given['accessToken'] === undefined ? 'user not found!' : 'Invalid signature');
    if (given['serviceName'] === this.forbidden) return this.#denied(403, 'authorization failed!');
    if (this.failsServiceList && path.endsWith('/service/list')) return resultOf(path, [500, 'out of memory']);
    const all = given['namespaceId'] === undefined ? this.hosts : [];
    const inGroup = all.filter(({ group }) => group === given['groupName']);
    const hosts = inGroup.filter(({ service }) => service === given['serviceName']);
    const host = hosts.find(({ ip, port }) => ip === given['ip'] && port === Number(given['port']));
    const inCluster = hosts.filter(({ clusterName }) => clusterName === (given['clusterName'] ?? 'DEFAULT'));
    const names = [...new Set(inGroup.map(({ service }) => service))];
    const routes: Readonly<Record<string, () => Reply>> = {
      'GET /v1/ns/service/list': () => [200, { count: names.length, doms: pageOf(names, given) }],
      'GET /v1/ns/instance/list': () => [200, { hosts: hosts.filter(({ enabled }) => enabled) }],
      'GET /v1/ns/instance': () =>
        host && inCluster.includes(host)
          ? [200, { ...host, enabled: undefined, ephemeral: undefined }]
          : [404, 'no matched ip found!'],
      'POST /v1/ns/instance': () => this.#register(path, given, hosts, host),
      'PUT /v1/ns/instance/beat': () => this.#beat(host, host ? 10_200 : 20_404),
      'DELETE /v1/ns/instance': () => this.#deregister(path, given, host),
      'GET /v3/admin/ns/service/list': () => detailsOf(all, given),
      'GET /v3/admin/ns/instance/list': () =>
        resultOf(
          path,
          inCluster.length > 0 ? [200, inCluster] : [404, `cluster ${given['clusterName']} is not found!`],
        ),
      'POST /v3/client/ns/instance': () =>
        given['heartBeat'] === 'true' ? this.#beat(host, host ? 0 : 21_003) : this.#register(path, given, hosts, host),
      'DELETE /v3/client/ns/instance': () => this.#deregister(path, given, host),
    };
    return routes[`${method} ${path}`]?.() ?? servletError(404, 'No message available');
  }

  #denied(code: number, reason: string): Reply {
    const data = this.#version === '2.5' ? reason : `Code: ${code}, Message: ${reason}.`;
    return this.#version === '3.2' ? [403, { code: 10_001, message: 'access denied', data }] : servletError(403, data);
  }

  #beat(host: MockHost | undefined, code: number): Reply {
    if (host !== undefined) this.#silentMs.set(host, 0);
    this.beats += 1;
    return [200, { code }];
  }

  #register(path: string, given: Fields, hosts: readonly MockHost[], former: MockHost | undefined): Reply {
    const { clusterName = 'DEFAULT', groupName: group = '', ip = '', port, serviceName = '', weight } = given;
    const ephemeral = given['ephemeral'] !== 'false';
    const metadata = JSON.parse(given['metadata'] ?? '{}') as Record<string, string>;
    if (Object.entries(metadata).flat().join('').length > 1_024)
      return [400, "Param 'Metadata' is illegal, the param length should not exceed 1024."];
    if (ephemeral && hosts.some((each) => !each.ephemeral)) {
      const text = `Current service ${group}@@${serviceName} is persistent service, can't register ephemeral instance.`;
      return resultOf(path, [400, `errCode: 400, errMsg: ${text} `]);
    }
    const fields = { clusterName, group, ip, port: Number(port), weight: Number(weight), ephemeral, metadata };
    const host = this.add(serviceName, fields);
    if (ephemeral) this.#silentMs.set(host, 0);
    // An address has one instance of a service, whatever its cluster.
    return this.#deregister(path, given, former);
  }

  #deregister(path: string, given: Fields, host: MockHost | undefined): Reply {
    this.hosts = this.hosts.filter((each) => each !== host || String(each.ephemeral) !== given['ephemeral']);
    return resultOf(path, [200, 'ok']);
  }
}

/** Version 3 wraps what its controllers return or throw. */
function resultOf(path: string, [status, data]: Reply): Reply {
  if (path.startsWith('/v1/')) return [status, data];
  return [
    status,
    status === 200 ? { code: 0, message: 'success', data } : { code: 30_000, message: 'server error', data },
  ];
}

/** Spring Boot's error page. */
function servletError(status: number, message: string): Reply {
  return [status, { status, error: STATUS_CODES[status], message }];
}

function pageOf<Item>(items: readonly Item[], { pageNo }: Fields): readonly Item[] {
  return items.slice(2 * Number(pageNo) - 2, 2 * Number(pageNo));
}

function detailsOf(all: readonly MockHost[], given: Fields): Reply {
  const pattern = new RegExp(`${given['groupNameParam'] ?? ''}.*@@.*${given['serviceNameParam'] ?? ''}`);
  const nameOf = ({ group, service }: MockHost): string => `${group}@@${service}`;
  const names = [...new Set(all.map(nameOf))].filter((name) => pattern.test(name));
  const pageItems = pageOf(names, given).map((name) => {
    const [groupName, serviceName] = name.split('@@');
    const clusterMap: Record<string, { hosts: MockHost[] }> = {};
    for (const host of all)
      if (nameOf(host) === name) (clusterMap[host.clusterName] ??= { hosts: [] }).hosts.push(host);
    return given['withInstances'] === 'true'
      ? { groupName, serviceName, clusterMap }
      : { groupName, name: serviceName };
  });
  return [200, { code: 0, data: { totalCount: names.length, pageItems } }];
}
