import type { IncomingMessage } from 'node:http';
import { checkedNamespace } from '../api/field-checks.ts';
import type { Caller } from '../api/types.ts';
import { RollcallError } from '../base/errors.ts';
import { jsonType, type Page, textType } from '../http/routes.ts';
import { Agent } from './agent.ts';
import {
  type Answer,
  type Area,
  type Asked,
  checkDatacenter,
  Failed,
  MadeText,
  need,
  Unsupported,
  unsupported,
  WrongMethod,
} from './asked.ts';
import { TooLarge } from './body.ts';
import { CatalogPaths } from './catalog-paths.ts';
import { givenToken } from './given-token.ts';
import { wideJson } from './json-text.ts';
import { KeyPaths, type KeysOptions } from './key-paths.ts';
import { Members, type MembersOptions } from './members.ts';
import { BadRequest, Parameters } from './parameters.ts';
import { Registrations, type RegistrationsOptions, Unknown } from './registrations.ts';
import { untilStarted } from './repeated.ts';
import { remotePaths } from './remote-reads.ts';
import { ServiceReads, type ServiceReadsOptions } from './service-reads.ts';
import { SessionPaths } from './session-paths.ts';
import { Transactions } from './transactions.ts';
import { Waiting, type WaitingOptions } from './waiting.ts';

export interface ConsulOptions
  extends Omit<MembersOptions, 'registered'>,
    RegistrationsOptions,
    Omit<ServiceReadsOptions, 'members' | 'registered'>,
    WaitingOptions,
    Pick<KeysOptions, 'config' | 'keys'> {
  readonly replica: KeysOptions['replica'];
  /** @param token Undefined: that of the header `Authorization`. */
  readonly callerOf: (request: IncomingMessage, token: string | undefined) => Promise<Caller>;
}

/** Consul's HTTP interface: finds who answers a path, and makes a page of the answer. */
export class ConsulFront {
  readonly #options: ConsulOptions;
  /** By the first word of their paths. */
  readonly #areas: ReadonlyMap<string, Area>;
  #hasStarted = false;

  constructor(options: ConsulOptions) {
    this.#options = options;
    const waiting = new Waiting(options);
    const registrations = new Registrations(options);
    const { registered } = registrations;
    const members = new Members({ ...options, registered });
    const services = new ServiceReads({ ...options, members, registered }, waiting);
    const catalog = new CatalogPaths({ members, registrations, services, waiting });
    this.#areas = new Map<string, Area>([
      ['agent', new Agent({ members, registrations, services })],
      ['catalog', catalog],
      ['health', { answer: (asked, path) => healthAnswer(asked, path, services, catalog) }],
      ['kv', new KeyPaths(options, waiting)],
      ['session', new SessionPaths({ ...options, members, registered }, waiting)],
      ['status', members],
      ['txn', new Transactions(options, waiting)],
    ]);
  }

  async answer(request: IncomingMessage): Promise<Page> {
    const gone = new AbortController();
    const leave = (): void => gone.abort();
    request.socket.once('close', leave);
    try {
      const parameters = new Parameters(request);
      const [area = '', ...rest] = parameters.path.split('/');
      const { clock, clusters, replica } = this.#options;
      // Those who ask for the status, or for stale answers, want to know at once.
      if (!this.#hasStarted && area !== 'status' && !parameters.isStale) {
        this.#hasStarted = await untilStarted(replica, clock);
      }
      const caller = await this.#options.callerOf(request, givenToken(request));
      const datacenter = parameters.text('dc').toLowerCase() || this.#options.datacenter;
      if (!clusters.isRemote(datacenter)) checkDatacenter(datacenter, this.#options.datacenter);
      else if (!remotePaths.test(parameters.path)) throw unsupported(`/v1/${parameters.path} of another datacenter`);
      // Consul Enterprise has namespaces too.
      const namespace = checkedNamespace('ns', parameters.text('ns'));
      const asked = { parameters, caller, datacenter, namespace, request, signal: gone.signal };
      const answer = await this.#areas.get(area)?.answer(asked, decodeURIComponent(rest.join('/')));
      if (answer === undefined && !this.#areas.has(area) && !otherAreas.has(area)) {
        throw new Unknown(`Consul has no path /v1/${parameters.path}`);
      }
      if (answer === undefined) throw unsupported(`${request.method} /v1/${parameters.path}`);
      return this.#page(answer, parameters);
    } catch (error) {
      // Nobody reads the answer to a client that has left.
      const page = gone.signal.aborted ? { status: 500, contentType: textType, body: '' } : errorPage(error);
      if (page === undefined) throw error;
      return page;
    } finally {
      // The connection may have further requests.
      request.socket.off('close', leave);
    }
  }

  #page({ body, index, isWide = false, status = 200 }: Answer, parameters: Parameters): Page {
    const { replica } = this.#options;
    const { clusterId, leader } = replica.status();
    const headers = {
      // So that a sync notices if it is told to copy from its own cluster.
      'X-Rollcall-Cluster': clusterId,
      ...(index === undefined ? {} : { 'X-Consul-Index': String(index) }),
      'X-Consul-KnownLeader': String(leader !== ''),
      'X-Consul-LastContact': String(parameters.has('stale') ? Math.min(Math.round(replica.ageMs()), 2 ** 31) : 0),
      'X-Consul-Effective-Consistency': parameters.has('stale') ? 'stale' : 'leader',
      // What a member has applied is always at hand.
      ...(parameters.has('cached') ? { 'X-Cache': 'HIT', Age: String(Math.floor(replica.ageMs() / 1_000)) } : {}),
    };
    // Consul answers a missing key, and most changes, without a body.
    if (body === undefined || status === 404) return { status, contentType: textType, body: '', headers };
    if (body instanceof MadeText) {
      return { status, contentType: body.isJson ? jsonType : textType, body: body.text, headers };
    }
    if (body instanceof Uint8Array) return { status, contentType: 'application/octet-stream', body, headers };
    if (isPieces(body)) return { status, contentType: jsonType, body, headers };
    const indent = parameters.has('pretty') ? 4 : undefined;
    const text = isWide ? wideJson(body, indent) : JSON.stringify(body, undefined, indent);
    return { status, contentType: jsonType, body: indent === undefined ? text : `${text}\n`, headers };
  }
}

/** Of Consul, that Rollcall has nothing of. */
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

/** How services are: `health/`. */
async function healthAnswer(asked: Asked, path: string, services: ServiceReads, catalog: CatalogPaths) {
  const [kind, name] = partsOf(path);
  if (kind === undefined) throw new BadRequest('Missing name: it is the last part of the path');
  need('GET', asked);
  if (kind === 'service') return services.instances(asked, name, (entry) => entry);
  if (kind === 'state') return services.checks(asked, name);
  if (kind === 'checks')
    return services.instances(asked, name, ({ Checks: checks }) => checks.filter((check) => check.ServiceID !== ''));
  if (kind === 'node') return catalog.checksOnNode(asked, name);
  return kind === 'connect' || kind === 'ingress' ? catalog.none(asked) : undefined;
}

/** A kind and a name, which may have slashes. No kind: there is no name. */
function partsOf(path: string): readonly [kind: string | undefined, name: string] {
  const at = path.indexOf('/');
  return at < 0 || at === path.length - 1 ? [undefined, ''] : [path.slice(0, at), path.slice(at + 1)];
}

function isPieces(body: unknown): body is AsyncIterable<string> {
  return typeof body === 'object' && body !== null && Symbol.asyncIterator in body;
}

const statuses: Readonly<Partial<Record<RollcallError['code'], number>>> = {
  PERMISSION_DENIED: 403,
  UNAUTHENTICATED: 403,
  RESOURCE_EXHAUSTED: 429,
  INVALID_ARGUMENT: 400,
};

/** Clients of Consul read plain text, and try again after a 500. Undefined: it is an error of ours. */
function errorPage(error: unknown): Page | undefined {
  const page = (status: number, text: string): Page => ({ status, contentType: textType, body: text });
  if (error instanceof BadRequest || error instanceof URIError) return page(400, error.message);
  if (error instanceof Unknown) return page(404, error.message);
  if (error instanceof WrongMethod) return { ...page(405, error.message), headers: { Allow: error.allowed } };
  if (error instanceof Failed) return page(500, error.message);
  if (error instanceof TooLarge) return page(413, error.message);
  if (error instanceof Unsupported) return page(501, error.message);
  if (!(error instanceof RollcallError)) return undefined;
  return page(statuses[error.code] ?? 500, error.message);
}
