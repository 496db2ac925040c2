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

/** One version of Nacos' naming API, after the controllers of Nacos 3.1. Its pages have two services. */
export class MockNacos {
  hosts: MockHost[] = [];
  beats = 0;
  /** Undefined: no login. */
  token: string | undefined;
  /** Requests for this service get 403. */
  forbidden = '';
  readonly #version: string;

  constructor(version: string) {
    this.#version = version;
  }

  add(service: string, fields: Partial<MockHost> = {}): MockHost {
    const host = { service, healthy: true, enabled: true, ephemeral: true, ...defaults, ...fields };
    this.hosts.push(host);
    return host;
  }

  listen(): Promise<string> {
    return serve((request, response) => {
      const [status, body] = this.#respond(request);
      response.writeHead(status).end(typeof body === 'string' ? body : JSON.stringify(body));
    });
  }

  #respond({ body, method, url }: Heard): Reply {
    const given: Fields = Object.fromEntries([...url.searchParams, ...new URLSearchParams(body)]);
    if (!url.pathname.startsWith(`/${this.#version}/`)) return [404, ''];
    if (['/v1/auth/login', '/v3/auth/user/login'].includes(url.pathname)) {
      return body === 'username=me&password=pw' ? [200, { accessToken: this.token, tokenTtl: 18_000 }] : [403, ''];
    }
    if (given['accessToken'] !== this.token) return [403, 'token invalid!'];
    if (given['serviceName'] === this.forbidden) return [403, 'authorization failed!'];
    const all = given['namespaceId'] === undefined ? this.hosts : [];
    const inGroup = all.filter(({ group }) => group === given['groupName']);
    const hosts = inGroup.filter(({ service }) => service === given['serviceName']);
    const host = hosts.find(({ ip, port }) => ip === given['ip'] && port === Number(given['port']));
    const names = [...new Set(inGroup.map(({ service }) => service))];
    const routes: Readonly<Record<string, () => Reply>> = {
      'GET /v1/ns/service/list': () => [200, { count: names.length, doms: pageOf(names, given) }],
      'GET /v1/ns/instance/list': () => [200, { hosts: hosts.filter(({ enabled }) => enabled) }],
      'GET /v1/ns/instance': () => (host ? [200, { ...host, enabled: undefined, ephemeral: undefined }] : [404, '']),
      'POST /v1/ns/instance': () => this.#register(given, hosts, host),
      'PUT /v1/ns/instance/beat': () => this.#beat(host ? 10_200 : 20_404),
      'DELETE /v1/ns/instance': () => this.#deregister(given, host),
      'GET /v3/admin/ns/service/list': () => detailsOf(all, given),
      'POST /v3/client/ns/instance': () =>
        given['heartBeat'] === 'true' ? this.#beat(host ? 0 : 21_003) : this.#register(given, hosts, host),
      'DELETE /v3/client/ns/instance': () => this.#deregister(given, host),
    };
    return routes[`${method} ${url.pathname}`]?.() ?? [404, ''];
  }

  #beat(code: number): Reply {
    this.beats += 1;
    return [200, { code }];
  }

  #register(given: Fields, hosts: readonly MockHost[], former: MockHost | undefined): Reply {
    const { groupName: group = '', ip = '', port, serviceName = '', weight } = given;
    const ephemeral = given['ephemeral'] !== 'false';
    const metadata = JSON.parse(given['metadata'] ?? '{}') as Record<string, string>;
    if (Object.entries(metadata).flat().join('').length > 1_024) return [400, "Param 'Metadata' is illegal"];
    if (ephemeral && hosts.some((each) => !each.ephemeral)) return [400, `${serviceName} is persistent service`];
    this.add(serviceName, { group, ip, port: Number(port), weight: Number(weight), ephemeral, metadata });
    return this.#deregister(given, former);
  }

  #deregister(given: Fields, host: MockHost | undefined): Reply {
    this.hosts = this.hosts.filter((each) => each !== host || String(each.ephemeral) !== given['ephemeral']);
    return [200, this.#version === 'v1' ? 'ok' : { code: 0, message: 'success', data: 'ok' }];
  }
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
