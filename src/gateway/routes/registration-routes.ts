import type { IncomingMessage } from 'node:http';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { durationOf } from '../../base/text/duration.ts';
import { ClientError } from '../../client/client-error.ts';
import type { RollcallClient } from '../../client/client.ts';
import type { ServiceResolver } from '../../client/resolve/service-resolver.ts';
import type { Endpoint, Instance, InstanceInput } from '../../client/types.ts';
import { originOf } from '../../domain/instances/copy-marks.ts';
import { notAnAddress, targetProblem } from '../../daemon/net/targets.ts';
import { formatHostPort, parseHostPort } from '../../daemon/config/config-fields.ts';
import { FormFields, parametersOf, shown } from './form-fields.ts';
import type { PlainResponse, PlainCall } from '../listener/gateway-server.ts';
import { isFromPage } from '../listener/other-sites.ts';
import { isProxied } from '../listener/proxies.ts';
import { Problem } from '../problem.ts';
import { bodyText, readBody } from '../http/request-body.ts';

const keyNames = ['name', 'id', 'address'];
const names = [...keyNames, 'version', 'protocol', 'tag', 'meta.', 'weight', 'zone', 'ttl'];
/** How long an instance lives if nobody repeats its registration. */
const ttlDefault = '30s';
/** How long the gateway may take to notice its own change. */
const noticeMsMax = 1_000;
const noticeStepMs = 5;

/** The metadata key that marks an instance as registered through a gateway. */
export const gatewayKey = 'rollcall-gateway';
/** How often a registration is tried while other requests change the same instance. */
const attemptsMax = 3;
const raceReasons: ReadonlySet<string> = new Set(['ALREADY_REGISTERED', 'SUPERSEDED', 'UNKNOWN_INSTANCE']);

interface Change extends PlainResponse {
  /** Undefined: nothing has changed. */
  readonly revision: number | undefined;
}

/** Registers instances for programs without a client library. Stateless: each request carries all the data. */
export class Registration {
  readonly #client: RollcallClient;
  readonly #namespaceOf: (service: string) => string;
  readonly #clock: Clock;

  constructor(client: RollcallClient, namespaceOf: (service: string) => string, clock: Clock) {
    this.#client = client;
    this.#namespaceOf = namespaceOf;
    this.#clock = clock;
  }

  /**
   * Rejects with Problem or ClientError.
   *
   * @param enter Admits the request, and returns the service's resolver if the gateway follows it.
   */
  async respond(
    call: PlainCall,
    enter: (service: string) => Promise<ServiceResolver | undefined>,
  ): Promise<PlainResponse> {
    const { method } = call.request;
    if (method !== 'POST' && method !== 'DELETE') {
      const next = 'POST to /register to register an instance, DELETE to remove it';
      throw new Problem(405, next, { allow: 'POST, DELETE' });
    }
    if (isFromPage(call.request.headers))
      throw new Problem(403, 'a web page may not use /register; send the request from a program, such as curl');
    const given = [...call.query, ...entriesOf(await readBody(call.request, this.#clock))];
    const fields = new FormFields(given, method === 'POST' ? names : keyNames);
    const service = fields.required('name', 'name the service');
    const resolver = await enter(service);
    const act =
      method === 'DELETE' ? this.#remove(service, fields, call.request) : this.#register(service, fields, call.request);
    const { revision, ...response } = await act;
    if (revision !== undefined && resolver !== undefined) await this.#noticed(resolver, revision);
    return response;
  }

  async #register(service: string, fields: FormFields, request: IncomingMessage): Promise<Change> {
    const instance = instanceOf(service, this.#namespaceOf(service), fields, request);
    const ttlMs = ttlOf(fields.one('ttl') ?? ttlDefault);
    const { id, namespace } = instance;
    const json = { name: service, id, ttlSeconds: ttlMs / 1_000 };
    for (let attempt = 1; ; attempt++) {
      const { header, instances } = await this.#client.discover({ namespace, service, filter: { ids: [id] } });
      const [known] = instances;
      // A renewal changes nothing, so it needs no mark: gateways of 0.3.0 set none.
      const isKept =
        known !== undefined && isSame(known, instance) && (await this.#renew(known.leaseId, header.clusterId, ttlMs));
      if (isKept) return { status: 200, json, revision: undefined };
      if (known !== undefined) checkOwn(known);
      const condition = known === undefined ? { ifAbsent: true } : { ifIncarnation: known.incarnation };
      try {
        const registered = await this.#client.register({ instance, lifetime: { ttlMs }, ...condition });
        return { status: 201, json, revision: registered.header.revision };
      } catch (error) {
        if (attempt === attemptsMax || !(error instanceof ClientError && raceReasons.has(error.reason))) throw error;
      }
    }
  }

  /** False if the instance has no such lease any more, and needs a new one. */
  async #renew(leaseId: number, clusterId: string, ttlMs: number): Promise<boolean> {
    if (leaseId === 0) return false;
    try {
      return (await this.#client.renewLease({ leaseId, clusterId })).ttlMs === ttlMs;
    } catch (error) {
      if (error instanceof ClientError && error.reason === 'UNKNOWN_LEASE') return false;
      throw error;
    }
  }

  /** Waits until the resolver has seen the write, so that the next request through this gateway sees it too. */
  async #noticed(resolver: ServiceResolver, revision: number): Promise<void> {
    const untilMs = this.#clock.monotonicMs() + noticeMsMax;
    while (resolver.revision < revision && this.#clock.monotonicMs() < untilMs) {
      await new Promise<void>((resolve) => this.#clock.setTimer(noticeStepMs, resolve));
    }
  }

  async #remove(service: string, fields: FormFields, request: IncomingMessage): Promise<Change> {
    const id = fields.one('id') ?? formatHostPort(hostPortOf(fields, request));
    const namespace = this.#namespaceOf(service);
    const reason = 'removed through a gateway';
    const [known] = (await this.#client.discover({ namespace, service, filter: { ids: [id] } })).instances;
    if (known === undefined) return { status: 200, json: { name: service, id, existed: false }, revision: undefined };
    checkOwn(known);
    const { incarnation } = known;
    const { existed, header } = await this.#client.deregister({ namespace, service, id, incarnation, reason });
    return { status: 200, json: { name: service, id, existed }, revision: existed ? header.revision : undefined };
  }
}

/** @throws Problem 409 unless a gateway has registered the instance. A copy has the metadata of its original. */
function checkOwn({ id, leaseId, metadata, service }: Instance): void {
  if (leaseId !== 0 && Object.hasOwn(metadata, gatewayKey) && originOf(metadata) === undefined) return;
  const next = `choose another id, or remove it with \`rollcall deregister ${service} --id ${id}\``;
  throw new Problem(409, `instance ${id} of ${service} was not registered through a gateway; ${next}`);
}

/** Parses a form or JSON object. Ignores the content type, because curl labels JSON as a form too. */
function entriesOf(body: Buffer): Iterable<readonly [string, string]> {
  const text = bodyText(body).trim();
  if (!text.startsWith('{')) return parametersOf(text);
  let object: Record<string, unknown>;
  try {
    object = JSON.parse(text) as Record<string, unknown>;
  } catch (error) {
    throw new Problem(400, `the body is not valid JSON: ${error instanceof Error ? error.message : ''}`);
  }
  return Object.entries(object).flatMap(([name, value]): (readonly [string, string])[] => {
    if (name === 'tags' && Array.isArray(value)) return value.map((each) => ['tag', textOf('tags', each)]);
    if (name === 'metadata' && typeof value === 'object' && value !== null) {
      return Object.entries(value).map(([key, each]) => [`meta.${key}`, textOf(`metadata.${key}`, each)]);
    }
    if (name === 'tags') throw new Problem(400, 'tags: is not a list; write one, such as ["blue"]');
    return [[name, name === 'weight' && typeof value === 'number' ? `${value}` : textOf(name, value)]];
  });
}

/** Rejects numbers, which cannot distinguish version 1.1 from 1.10. */
function textOf(name: string, value: unknown): string {
  if (typeof value === 'string') return value;
  throw new Problem(400, `${name}: is ${JSON.stringify(value)}; write a quoted string`);
}

function instanceOf(service: string, namespace: string, fields: FormFields, request: IncomingMessage) {
  const { host: address, port } = hostPortOf(fields, request);
  const weight = fields.one('weight') ?? '100';
  if (!/^\d{1,7}$/.test(weight))
    throw new Problem(400, `weight: is ${shown(weight)}; write a number from 0 to 1000000`);
  const endpoint: Endpoint = { name: 'main', protocol: fields.one('protocol') ?? 'http', address, port };
  return {
    namespace,
    service,
    id: fields.one('id') ?? formatHostPort({ host: address, port }),
    endpoints: [endpoint],
    version: fields.one('version') ?? '',
    weight: Number(weight),
    tags: fields.all('tag'),
    metadata: { ...Object.fromEntries(fields.metadata()), [gatewayKey]: 'true' },
    zone: fields.one('zone') ?? '',
  } satisfies InstanceInput;
}

/** Compares the registered fields only, ignoring drains and check results. */
function isSame(known: Instance, wanted: ReturnType<typeof instanceOf>): boolean {
  const marked = { ...known, metadata: { ...known.metadata, [gatewayKey]: 'true' } };
  return Object.entries(wanted).every(([name, value]) => isDeepStrictEqual(marked[name as keyof Instance], value));
}

function ttlOf(text: string): number {
  const ttlMs = Math.round(durationOf(text) ?? 0);
  if (ttlMs >= 1_000 && ttlMs <= 86_400_000) return ttlMs;
  throw new Problem(400, `ttl: is ${shown(text)}; write a time from 1s to 24h, such as 30s`);
}

/** Where callers reach the instance. A port alone means the address that the call comes from. */
function hostPortOf(fields: FormFields, request: IncomingMessage): { readonly host: string; readonly port: number } {
  const text = fields.required('address', 'write host:port, or the port alone for your own address');
  const caller = isProxied(request.headers) ? undefined : callerAddress(request);
  const [, portAlone] = /^:?(\d{1,5})$/.exec(text) ?? [];
  if (portAlone !== undefined && caller === undefined) {
    throw new Problem(400, 'address: your call comes through a proxy; write your own address before the port');
  }
  const found = parseHostPort(
    portAlone === undefined ? text : formatHostPort({ host: caller ?? '', port: +portAlone }),
  );
  const reject = (problem: string): never => {
    throw new Problem(400, `address: is ${shown(text)}; ${problem}`);
  };
  if (found === undefined || found.port === 0)
    return reject('write host:port, such as 10.0.0.7:8080, or the port alone');
  // Only callers on the gateway's own machine may register loopback addresses.
  const allowsLoopback = caller !== undefined && isLoopback(caller);
  const problem = targetProblem(found.host, found.port, { listening: [], allowsLoopback, networks: [] });
  if (problem === notAnAddress) return reject('write the IP address: a name could lead anywhere later');
  if (problem !== undefined) return reject(`the gateway does not call it: ${problem}`);
  return found;
}

/** Returns the caller's address, without the prefix of IPv4-mapped IPv6 addresses. */
function callerAddress({ socket }: IncomingMessage): string | undefined {
  return socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/i, '');
}

function isLoopback(address: string): boolean {
  return address === '::1' || address.startsWith('127.');
}
