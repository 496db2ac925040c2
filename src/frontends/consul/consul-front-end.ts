import type { IncomingMessage } from 'node:http';
import { needFeature } from '../../registry/api/caught-up.ts';
import { checkedNamespace } from '../../domain/limits/field-checks.ts';
import { leaderLost, retried } from '../../registry/api/retried-writes.ts';
import type { Caller } from '../../registry/api/types.ts';
import { checkCredential } from '../../registry/auth/current-credential.ts';
import { RollcallError } from '../../domain/errors.ts';
import { quotaKeyOf } from '../../domain/limits/shared-quota.ts';
import { type Page, textType } from '../../daemon/http/routes.ts';
import type { Network } from '../../daemon/net/targets.ts';
import { Agent } from './agent.ts';
import { agentHeaders, leaseNotHeld } from './agent-protocol.ts';
import type { ResolveDns } from './nodes/agent-dns.ts';
import { AgentSync } from './nodes/agent-sync.ts';
import { CallerNodes, LeaseNotHeld } from './nodes/caller-nodes.ts';
import {
  type ConsulResponse,
  type PathHandler,
  type ConsulRequest,
  checkDatacenter,
  ServerError,
  isRead,
  missingName,
  requireMethod,
  NotFound,
  Unsupported,
  unsupported,
  WrongMethod,
} from './request.ts';
import { bodyOf, TooLarge } from './body.ts';
import { CatalogPaths } from './catalog-paths.ts';
import { CatalogWrites } from './registrations/catalog-writes.ts';
import { consulToken } from './consul-token.ts';
import { KeyChanges } from './kv/key-changes.ts';
import { KeyPaths, type KeysOptions } from './kv/key-paths.ts';
import { NamespaceLists, type NamespaceListsOptions } from './lists/namespace-lists.ts';
import { Members, type MembersOptions } from './members.ts';
import { BadRequest, Parameters } from './parameters.ts';
import { RegistrationWriter } from './registrations/registration-writer.ts';
import { Registrations, type RegistrationsOptions } from './registrations/registrations.ts';
import { remotePaths } from './remote-reads.ts';
import { encodedBody } from './responses/response-body.ts';
import { consulResponseLimits, type ResponseResources, ResponseWork } from './responses/response-work.ts';
import { ServiceReads, type ServiceReadsOptions } from './service-reads.ts';
import { SessionPaths } from './kv/session-paths.ts';
import { TimeSlices } from '../../base/time-slices.ts';
import { Transactions } from './kv/transactions.ts';
import { BlockingQueries, type BlockingQueriesOptions } from './blocking-queries.ts';

export interface ConsulOptions
  extends Omit<MembersOptions, 'registered'>,
    RegistrationsOptions,
    Omit<ServiceReadsOptions, 'members' | 'nodeOf' | 'registered'>,
    BlockingQueriesOptions,
    Pick<NamespaceListsOptions, 'views'>,
    Pick<KeysOptions, 'keys'> {
  /** Defaults to the value in `consulResponseLimits`. */
  readonly retainedBytesMax?: number;
  /** Callers whose `X-Forwarded-For` is used. */
  readonly trustedProxies?: readonly Network[];
  /** Serves the DNS queries of agents. */
  readonly resolveDns?: ResolveDns;
  readonly replica: KeysOptions['replica'];
  /** @param token If undefined, the `Authorization` header is used. */
  readonly callerOf: (request: IncomingMessage, token: string | undefined) => Promise<Caller>;
}

/** Consul's HTTP API: routes each request to its handler, and encodes the response. */
export class ConsulFrontEnd {
  readonly #options: ConsulOptions;
  /** By the first segment of the path. */
  readonly #areas: ReadonlyMap<string, PathHandler>;
  readonly #resources: ResponseResources;
  #hasStarted = false;

  constructor(options: ConsulOptions) {
    this.#options = options;
    const waiting = new BlockingQueries(options);
    const { clock, quotas, replica, retainedBytesMax = consulResponseLimits.retainedBytesMax } = options;
    this.#resources = {
      memory: quotas.create('consul_response_bytes', retainedBytesMax),
      slices: new TimeSlices(clock),
    };
    const changes = new KeyChanges(replica);
    const writer = new RegistrationWriter(options);
    const registrations = new Registrations(options, writer);
    const { registered } = writer;
    const members = new Members({ ...options, registered });
    const { resolveDns, trustedProxies = [] } = options;
    const nodes = new CallerNodes(members, registered, trustedProxies);
    const nodeOf = (request: ConsulRequest): string => nodes.of(request).node.name;
    const services = new ServiceReads({ ...options, members, nodeOf, registered }, waiting);
    const lists = new NamespaceLists({ ...options, members, registered, services, waiting });
    const writes = new CatalogWrites(members, writer);
    const catalog = new CatalogPaths({ lists, members, registered, services, writes });
    const sync = new AgentSync(options, writer);
    this.#areas = new Map<string, PathHandler>([
      ['agent', new Agent({ members, nodes, registered, registrations, resolveDns, services, sync })],
      ['catalog', catalog],
      ['health', { respond: (request, path) => healthResponse(request, path, services, catalog, lists) }],
      ['kv', new KeyPaths(options, waiting, changes)],
      ['session', new SessionPaths({ ...options, changes, members, nodeOf, writer }, waiting)],
      ['status', members],
      ['txn', new Transactions(options, waiting)],
    ]);
  }

  async respond(request: IncomingMessage): Promise<Page> {
    let work: ResponseWork | undefined;
    let hasLeft = false;
    const leave = (): void => {
      hasLeft = true;
      work?.end();
    };
    // The connection may have further requests.
    const forget = (): unknown => request.socket.off('close', leave);
    request.socket.once('close', leave);
    try {
      const consulRequest = await this.#consulRequestOf(request);
      ({ work } = consulRequest);
      work.onEnd(forget);
      if (hasLeft) work.end();
      const page = await this.#page(consulRequest);
      if (typeof page.body === 'string' || page.body instanceof Uint8Array) work.end();
      return page;
    } catch (error) {
      forget();
      work?.end();
      // The client has disconnected, so the error does not matter.
      const page = hasLeft ? { status: 500, contentType: textType, body: '' } : errorPage(error);
      if (page === undefined) throw error;
      return page;
    }
  }

  async #consulRequestOf(request: IncomingMessage): Promise<ConsulRequest> {
    const parameters = new Parameters(request);
    // A blocking query may monitor a lock, so it must fail as early here as on a member that has started.
    const isBlocking = Number(parameters.text('index')) > 0;
    const mayWait = !isBlocking && !parameters.isStale && !parameters.path.startsWith('status/');
    if (!this.#hasStarted && mayWait) await this.#untilStarted();
    const known = await this.#options.callerOf(request, consulToken(request));
    // One rejected address would keep an agent from syncing its whole node.
    const caller =
      request.headers[agentHeaders.node] === undefined ? { ...known, authority: () => request.headers.host } : known;
    const datacenter = parameters.text('dc').toLowerCase() || this.#options.datacenter;
    if (!this.#options.clusters.isRemote(datacenter)) checkDatacenter(datacenter, this.#options.datacenter);
    else if (!remotePaths.test(parameters.path)) throw unsupported(`/v1/${parameters.path} of another datacenter`);
    // Consul Enterprise has namespaces too.
    const namespace = checkedNamespace('ns', parameters.text('ns'));
    const work = new ResponseWork(this.#resources, quotaKeyOf(caller));
    return { parameters, caller, datacenter, namespace, request, signal: work.signal, work };
  }

  /**
   * Waits for startup, since programs that start with the cluster may not retry. If startup fails, the request reports
   * why.
   */
  async #untilStarted(): Promise<void> {
    const { clock, replica } = this.#options;
    const check = async (): Promise<void> => {
      replica.assertServing();
      await needFeature(replica, '', 'key-sessions');
      this.#hasStarted = true;
    };
    await retried(check, clock, [...leaderLost, 'NOT_SERVING']).catch(() => undefined);
  }

  async #page(consulRequest: ConsulRequest): Promise<Page> {
    const { caller, parameters, request } = consulRequest;
    // An agent may repeat a write until it has sent the body, even an empty one.
    if (request.method === 'DELETE' && request.headers[agentHeaders.node] !== undefined) await bodyOf(request, 0);
    const [area = '', ...rest] = parameters.path.split('/');
    const response = await this.#areas.get(area)?.respond(consulRequest, decodeURIComponent(rest.join('/')));
    if (response === undefined && !otherAreas.has(area) && !otherPaths.test(parameters.path)) {
      throw new NotFound(`Invalid URL path: Consul has no /v1/${parameters.path}`);
    }
    if (response === undefined) throw unsupported(`${request.method} /v1/${parameters.path}`);
    const authorize = (): void => checkCredential(this.#options.access, caller);
    // A write that was applied must not be reported as forbidden.
    if (isRead(consulRequest)) authorize();
    const headers = this.#headers(response, parameters);
    return { status: response.status ?? 200, headers, ...(await encodedBody(response, consulRequest, authorize)) };
  }

  #headers({ index }: ConsulResponse, parameters: Parameters): Readonly<Record<string, string>> {
    const { replica } = this.#options;
    const { clusterId, leader } = replica.status();
    return {
      // Lets a sync detect that it would copy from its own cluster.
      'X-Rollcall-Cluster': clusterId,
      ...(index === undefined ? {} : { 'X-Consul-Index': String(index) }),
      'X-Consul-KnownLeader': String(leader !== ''),
      'X-Consul-LastContact': String(parameters.has('stale') ? Math.min(Math.round(replica.ageMs()), 2 ** 31) : 0),
      'X-Consul-Effective-Consistency': parameters.has('stale') ? 'stale' : 'leader',
      // The member's applied state serves as the cache.
      ...(parameters.has('cached') ? { 'X-Cache': 'HIT', Age: String(Math.floor(replica.ageMs() / 1_000)) } : {}),
    };
  }
}

/** Parts of Consul's API that Rollcall does not implement. */
const otherAreas: ReadonlySet<string> = new Set([
  'acl',
  'config',
  'connect',
  'coordinate',
  'discovery-chain',
  'event',
  'exported-services',
  'internal',
  'operator',
  'peering',
  'peerings',
  'query',
  'snapshot',
]);
const otherPaths =
  /^(?:agent\/(?:connect|force-leave|host|join|leave|metrics|monitor|reload|token|version)|catalog\/gateway-services)\b/;

/** Serves `health/`. */
async function healthResponse(
  request: ConsulRequest,
  path: string,
  services: ServiceReads,
  catalog: CatalogPaths,
  lists: NamespaceLists,
) {
  const [, kind, name = ''] = /^(service|state|checks|node|connect|ingress)(?:\/(.*))?$/s.exec(path) ?? [];
  if (kind === undefined) return undefined;
  if (name === '') throw missingName(kind);
  requireMethod('GET', request);
  if (kind === 'service') return services.instances(request, name, (entry) => entry);
  if (kind === 'state') return lists.checks(request, name);
  if (kind === 'checks')
    return services.instances(request, name, ({ Checks: checks }) => checks.filter((check) => check.ServiceID !== ''));
  if (kind === 'node') return catalog.checksOnNode(request, name);
  return catalog.none(request);
}

const statuses: Readonly<Partial<Record<RollcallError['code'], number>>> = {
  PERMISSION_DENIED: 403,
  UNAUTHENTICATED: 403,
  RESOURCE_EXHAUSTED: 429,
  INVALID_ARGUMENT: 400,
};

/** Consul's clients recognize these errors by their first words. */
const keywords: Readonly<Partial<Record<RollcallError['reason'], string>>> = {
  NO_LEADER: 'No cluster leader',
  UNAUTHENTICATED: 'ACL not found',
  PERMISSION_DENIED: 'Permission denied',
};

/** Consul's clients expect plain text, and retry after a 500. Returns undefined for an internal error. */
function errorPage(error: unknown): Page | undefined {
  const page = (status: number, text: string): Page => ({ status, contentType: textType, body: text });
  if (error instanceof BadRequest || error instanceof URIError) return page(400, error.message);
  if (error instanceof NotFound) return page(404, error.message);
  if (error instanceof WrongMethod) return { ...page(405, error.message), headers: { Allow: error.allowed } };
  if (error instanceof LeaseNotHeld) return page(leaseNotHeld, error.message);
  if (error instanceof ServerError) return page(500, error.message);
  if (error instanceof TooLarge) return page(413, error.message);
  if (error instanceof Unsupported) return page(501, error.message);
  if (!(error instanceof RollcallError)) return undefined;
  const { code, message, reason } = error;
  const words = keywords[reason] ?? '';
  const text = message.startsWith(words) ? message : `${words}: ${message}`;
  return { headers: { [agentHeaders.reason]: reason }, ...page(statuses[code] ?? 500, text) };
}
