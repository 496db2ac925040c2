import type { Clock } from '../../base/clock.ts';
import type { RollcallClient } from '../../client/client.ts';
import { failureText } from '../../client/traffic/failure-text.ts';
import type { ServiceResolver } from '../../client/resolve/service-resolver.ts';
import type { Instance, ResolvedEndpoint } from '../../client/types.ts';
import { aggregate } from './aggregate.ts';
import { embeddedBody } from '../http/response-body.ts';
import { anyService, type GatewayConfig, settingsOf } from '../config.ts';
import { Dispatcher, type DispatchResult } from '../dispatcher.ts';
import { FormFields } from './form-fields.ts';
import { type PlainResponse, type PlainCall, type PlainForward, isGrpcOnly } from '../listener/gateway-server.ts';
import type { GrpcJson } from '../grpc/grpc-json.ts';
import { overHttp } from '../http/instance-response.ts';
import { Problem } from '../problem.ts';
import { gatewayKey, Registration } from './registration-routes.ts';
import type { ServedServices } from '../served-services.ts';
import { conditionNames, Selection } from '../selection.ts';

export interface PlainRoutesOptions {
  readonly client: RollcallClient;
  readonly config: GatewayConfig;
  readonly services: ServedServices;
  readonly grpcJson: () => Promise<GrpcJson>;
  readonly clock: Clock;
}

/** The gateway's built-in routes. */
export class PlainRoutes {
  readonly #options: PlainRoutesOptions;
  readonly #registration: Registration;
  readonly #selection: Selection;
  readonly #dispatcher: Dispatcher;

  constructor(options: PlainRoutesOptions) {
    const { client, clock, config, services } = options;
    this.#options = options;
    this.#registration = new Registration(client, (name) => settingsOf(config, name)?.namespace ?? '', clock);
    this.#selection = new Selection(client, config, services.open, clock);
    this.#dispatcher = new Dispatcher(clock);
  }

  /** Rejects with Problem or ClientError. */
  async respond(call: PlainCall): Promise<PlainResponse | PlainForward> {
    switch (call.route) {
      case 'register':
        return this.#register(call);
      case 'query':
        return this.#query(call);
      case 'invoke':
        return this.#invoke(call);
      case 'dispatch':
        return {
          status: 200,
          json: (await this.#dispatch(call, new FormFields(call.query, callNames))).map(shownAnswer),
        };
      case 'aggregate': {
        const fields = new FormFields(call.query, [...callNames, 'key']);
        const key = fields.required('key', 'name the field by which objects are merged, such as id');
        return { status: 200, json: aggregate(await this.#dispatch(call, fields), key) };
      }
    }
  }

  #register(call: PlainCall): Promise<PlainResponse> {
    const { config, services } = this.#options;
    const servesAll = anyService in config.services;
    // Anybody could otherwise register any address, and call it through the gateway.
    if (servesAll && !call.caller.hasToken) {
      const next = 'register with `rollcall register`, or name a caller under `callers` in its configuration';
      throw new Problem(403, `a gateway for all services accepts /register only with a token; ${next}`);
    }
    return this.#registration.respond(call, async (name) => {
      // A service that has no instance yet cannot be looked up.
      if (servesAll && !services.open.has(name)) return undefined;
      await call.enter(name);
      return services.open.get(name)?.resolver;
    });
  }

  async #query(call: PlainCall): Promise<PlainResponse> {
    const { method } = call.request;
    if (method !== 'GET' && method !== 'HEAD') throw new Problem(405, 'use GET for /query', { allow: 'GET, HEAD' });
    const fields = new FormFields(call.query, ['name', ...conditionNames, 'all']);
    const withAll = fields.flag('all');
    const resolver = await this.#select(call, fields);
    const registered = new Map<string, ResolvedEndpoint & { readonly instance?: Instance }>(
      (await resolver.registered()).map((each) => [each.id, each]),
    );
    const { endpoints } = resolver;
    // Cached, missing and remote instances are called without being registered.
    for (const endpoint of endpoints) if (!registered.has(endpoint.id)) registered.set(endpoint.id, endpoint);
    const callable = new Set(endpoints.map(({ id }) => id));
    const listed = [...registered.values()].filter(({ id }) => withAll || callable.has(id));
    if (listed.length > listedMax) {
      throw new Problem(400, `${listed.length} instances match, at most ${listedMax} are listed; add conditions`);
    }
    const json = listed.toSorted(byId).map((endpoint) => {
      const { address, cluster, id, instance, port, protocol, version, zone } = endpoint;
      const { metadata: { [gatewayKey]: _mark, ...metadata } = {}, tags = [] } = instance ?? {};
      const unregistered = cluster === undefined ? 'its registration is unknown' : '';
      const reason = instance ? whyNotCallable(instance) : unregistered;
      return {
        id,
        address,
        port,
        protocol,
        version,
        zone,
        tags,
        metadata,
        ...(cluster === undefined ? {} : { cluster }),
        ...(withAll ? { callable: callable.has(id) } : {}),
        ...(reason === '' ? {} : { reason }),
      };
    });
    return { status: 200, json };
  }

  async #invoke(call: PlainCall): Promise<PlainForward> {
    const fields = new FormFields(call.query, callNames);
    const resolver = await this.#select(call, fields);
    // The call fails before the pick that would count it.
    if (resolver.endpoints.length === 0) resolver.counted(0, 'noInstance');
    withCallable(resolver, fields);
    return { service: resolver.service, resolver, path: pathOf(fields) };
  }

  async #dispatch(call: PlainCall, fields: FormFields): Promise<readonly DispatchResult[]> {
    const path = pathOf(fields);
    const resolver = withCallable(await this.#select(call, fields), fields);
    const { clock, config, grpcJson } = this.#options;
    const { service: name } = resolver;
    const { timeoutMs = 0 } = settingsOf(config, name) ?? {};
    const { describeFailure, request, response } = call;
    const shared = { ...call.forwarded(name), request, path };
    const prepare = isGrpcOnly(resolver)
      ? (await grpcJson()).toEach({ ...shared, service: { name, resolver } })
      : overHttp(name, shared, clock);
    const endpoints = resolver.security.secured(resolver.endpoints.toSorted(byId));
    return this.#dispatcher.call({ request, response, endpoints, prepare, timeoutMs, describeFailure });
  }

  /** The instances of the service that meet the conditions of the caller. */
  async #select(call: PlainCall, fields: FormFields): Promise<ServiceResolver> {
    const name = fields.required('name', 'name the service');
    await call.enter(name);
    return this.#selection.of(name, fields);
  }
}

/** The maximum number of instances in a /query response. */
const listedMax = 10_000;
const callNames = ['name', 'path', ...conditionNames];

function byId({ id: a }: { readonly id: string }, { id: b }: { readonly id: string }): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** @throws Problem 503 if there is nothing to call */
function withCallable(resolver: ServiceResolver, fields: FormFields): ServiceResolver {
  if (resolver.endpoints.length > 0) return resolver;
  const left = (fields.one('version') ?? '') === '' ? '' : '; `version` leaves out versions that are not like 1.4.0';
  const hint = `/query?name=${resolver.service}&all=true lists its instances, with the reasons`;
  throw new Problem(503, `no instance of ${resolver.service} can be called in this way${left}; ${hint}`);
}

/** Returns the upstream path, escaped because a request line allows neither spaces nor non-ASCII characters. */
function pathOf(fields: FormFields): string {
  const path = fields.one('path') ?? '/';
  if (!path.startsWith('/')) throw new Problem(400, 'path: must begin with /');
  return path.replace(/[^!"$-~]+/g, encodeURIComponent);
}

/** Returns why an instance is not callable; '' if it is. */
function whyNotCallable({ condition, status }: Instance): string {
  const { drain, failure } = condition ?? {};
  return [
    ...(status === 'up' ? [] : [`it reports the status ${status}`]),
    ...(drain === undefined ? [] : [`drained by ${drain.identity}${drain.reason === '' ? '' : `: ${drain.reason}`}`]),
    ...(failure === undefined ? [] : [`its check fails: ${failureText(failure)}`]),
  ].join('; ');
}

function shownAnswer(response: DispatchResult): unknown {
  if ('error' in response) return response;
  const { body, id, status, type } = response;
  return { id, status, ...embeddedBody(body, type) };
}
