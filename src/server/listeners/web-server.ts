import type { IncomingMessage } from 'node:http';
import type { ClientTlsOptions } from '../../daemon/net/tls.ts';
import { encodeConfigBatch } from '../../registry/api/methods/config.ts';
import { ServiceCounts } from '../../registry/api/registry/service-counts.ts';
import { ViewCache } from '../../registry/api/views/view-cache.ts';
import { ClientIdentities } from '../../registry/auth/connections.ts';
import { type CompanyLogin, loginMethods } from '../../registry/auth/company-login.ts';
import { anonymous } from '../../registry/auth/identity.ts';
import { Credentials, type JwtVerifier } from '../../registry/auth/credentials.ts';
import type { Clock } from '../../base/clock.ts';
import { quotaKeyOf } from '../../domain/limits/shared-quota.ts';
import { TimeSlices } from '../../base/time-slices.ts';
import type { ConsulFrontEnd, ConsulOptions } from '../../frontends/consul/consul-front-end.ts';
import { consulToken } from '../../frontends/consul/consul-token.ts';
import { fileDescriptors } from '../../frontends/grpc/file-descriptors.ts';
import { callerOf } from '../../frontends/http/caller-of.ts';
import { eventPaths } from '../../frontends/http/event-paths.ts';
import { CrossSiteGuard, type CrossSiteGuardOptions } from '../../frontends/http/cross-site-guard.ts';
import { httpLimits, HttpServer } from '../../daemon/http/http-server.ts';
import type { JsonApiOptions } from '../../frontends/http/json-api.ts';
import type { JsonFrontEnd, JsonFrontEndOptions } from '../../frontends/http/json-front-end.ts';
import { pageRoutes } from '../../frontends/http/page-route.ts';
import { problemPage } from '../../frontends/http/problems.ts';
import { prometheusTargetsRoute } from '../../frontends/http/prometheus-targets.ts';
import { documentPath, type Route } from '../../daemon/http/routes.ts';
import { serviceMetricsRoutes } from '../../frontends/http/service-metrics.ts';
import type { AgentDrain } from './agent-drain.ts';
import type { Member } from '../member.ts';
import { forwardedAddress, plainAddress } from '../../daemon/net/forwarded-address.ts';
import type { Caller } from '../../registry/api/types.ts';

export interface WebServerOptions extends Required<Pick<ConsulOptions, 'resolveDns' | 'trustedProxies'>> {
  readonly member: Pick<
    Member,
    | 'access'
    | 'calls'
    | 'clusters'
    | 'config'
    | 'countRequest'
    | 'keys'
    | 'memory'
    | 'problems'
    | 'quotas'
    | 'registry'
    | 'replica'
    | 'shares'
    | 'traffic'
    | 'view'
    | 'writes'
  >;
  /** The Rollcall version. */
  readonly version: string;
  readonly agents: AgentDrain;
  readonly clusterName: string;
  readonly clock: Clock;
  /** Undefined: no TLS. */
  readonly tls: ClientTlsOptions | undefined;
  /** If undefined, external JWTs are not accepted. */
  readonly jwt: JwtVerifier | undefined;
  readonly login?: CompanyLogin | undefined;
  readonly isOwnName: CrossSiteGuardOptions['isOwnName'];
  /** Called when a request fails with an internal error. */
  readonly onError: (error: unknown) => void;
}

/** Each blocking query holds a connection. */
export const webConnectionsMax = 6_000;

/** The HTTP server for `listen.web`. Responses depend on the caller's permissions. */
export function webServer(options: WebServerOptions): HttpServer {
  const { member, clock, clusterName, tls, jwt, login, isOwnName, onError, version } = options;
  const { access, clusters, config, keys, problems, quotas, registry, replica, traffic, view, writes } = member;
  const connections = tls && new ClientIdentities(tls, clock);
  const credentials = new Credentials({ access, connections, jwt, login });
  if (connections !== undefined) replica.onApplied(() => credentials.closeRevoked());
  const counts = new ServiceCounts({ replica, access, clock });
  const views = new ViewCache({ replica, access, clock, bytesMax: member.shares.views, memory: member.memory });
  const countedCaller = callerCounter(options, credentials);
  const calls = localCalls(options, credentials);
  const streams = {
    access,
    clock,
    config,
    counts,
    registry,
    renderBatch: encodeConfigBatch,
    onError,
    quotas,
    replica,
    callerOf: (request: IncomingMessage) => countedCaller('http', request),
    assertServing: () => replica.assertServing(),
  };
  const pages = new CrossSiteGuard({ credentials, isOwnName });
  return new HttpServer({
    admit: (request, route) => pages.reject(request, route),
    routes: [
      ...pageRoutes(),
      ...serviceMetricsRoutes({ counts, problems, traffic, credentials, clock }),
      prometheusTargetsRoute({ ...calls, views, callerOf: (request) => callerOf(request, credentials) }),
      ...jsonRoutes({ ...calls, ...streams, files: fileDescriptors }),
      consulRoute(options.agents, {
        access,
        clock,
        clusters,
        counts,
        datacenter: clusterName,
        retainedBytesMax: member.shares.consulResponses,
        keys,
        quotas,
        replica,
        traffic,
        noteLookup: traffic.noteLookup,
        resolveDns: options.resolveDns,
        trustedProxies: options.trustedProxies,
        view,
        views,
        version,
        writes,
        callerOf: (request, token) => countedCaller('consul', request, token),
      }),
    ],
    clock,
    tls,
    quotas,
    limits: { ...httpLimits, connectionsMax: webConnectionsMax },
    onConnection: (socket) => connections?.add(socket),
    onError,
  });
}

/** The client's address and port. A trusted proxy gives only the address. */
function clientOrigin({ headers, socket }: IncomingMessage, { trustedProxies }: WebServerOptions): string {
  const peer = plainAddress(socket.remoteAddress ?? '');
  const address = forwardedAddress(peer, String(headers['x-forwarded-for'] ?? ''), trustedProxies);
  return address === undefined ? `${peer}:${socket.remotePort ?? 0}` : `${address}:0`;
}

/** Returns a `callerOf` that also counts the request. */
function callerCounter(
  options: WebServerOptions,
  credentials: Credentials,
): (via: 'http' | 'consul', request: IncomingMessage, token?: string) => Promise<Caller> {
  return async (via, request, token) => {
    const origin = clientOrigin(request, options);
    const caller = await callerOf(request, credentials, token);
    options.member.countRequest(via, { actor: caller.actor, origin });
    return caller;
  };
}

function localCalls(options: WebServerOptions, credentials: Credentials): Omit<JsonApiOptions, 'files'> {
  const { clock, member } = options;
  const countedCaller = callerCounter(options, credentials);
  const unread = member.quotas.create('http_response_bytes', member.shares.unreadResponses);
  return {
    slices: new TimeSlices(clock),
    hold: async (request, bytes) =>
      unread.acquire(quotaKeyOf(await callerOf(request, credentials)), () => request.socket.destroy(), bytes),
    call: async (name: string, message: Uint8Array, request: IncomingMessage): Promise<Uint8Array> => {
      const { socket } = request;
      let left = (): void => undefined;
      const onClose = (): void => left();
      socket.once('close', onClose);
      try {
        const ending = { on: (_event: 'cancelled', listener: () => void) => (left = listener) };
        // Logins are limited by address, so the clients of a load balancer must not share one.
        const caller = loginMethods.has(name)
          ? { actor: anonymous, origin: clientOrigin(request, options) }
          : await countedCaller('http', request);
        return await member.calls.run(name, message, { ...caller, authority: () => request.headers.host }, ending);
      } finally {
        // The connection may have further calls.
        socket.off('close', onClose);
      }
    },
  };
}

/** The Consul API is loaded on its first request. */
function consulRoute(agents: AgentDrain, options: ConsulOptions): Route {
  let loaded: Promise<ConsulFrontEnd> | undefined;
  return {
    path: '/v1/',
    text: "Consul's HTTP API: docs/guides/consul.md says what works",
    isPrefix: true,
    methods: ['GET', 'HEAD', 'PUT', 'POST', 'DELETE'],
    tokenOf: consulToken,
    respond: async (request) => {
      loaded ??= import('../../frontends/consul/consul-front-end.ts').then(
        ({ ConsulFrontEnd }) => new ConsulFrontEnd(options),
      );
      const frontEnd = await loaded;
      return agents.serve(request, () => frontEnd.respond(request));
    },
  };
}

/** The JSON API is loaded on its first request, since its dependencies would slow down startup. */
function jsonRoutes(options: JsonFrontEndOptions): readonly Route[] {
  let loaded: Promise<JsonFrontEnd> | undefined;
  const frontEnd = (): Promise<JsonFrontEnd> => {
    loaded ??= import('../../frontends/http/json-front-end.ts').then(({ JsonFrontEnd }) => new JsonFrontEnd(options));
    return loaded;
  };
  const methods = ['GET', 'HEAD', 'POST'];
  return [
    ...eventPaths.map(
      ({ opens, path, text }): Route => ({
        path,
        text,
        methods: ['GET'],
        byAnyName: 'programs',
        rejection: problemPage,
        respond: async (request) => (await frontEnd())[opens](request),
      }),
    ),
    {
      path: documentPath,
      methods,
      text: 'the OpenAPI document for /api/v1/',
      byAnyName: 'anybody',
      respond: async (request) => (await frontEnd()).api.respond(request),
    },
    {
      path: '/api/v1/',
      text: 'the JSON API',
      byAnyName: 'programs',
      rejection: problemPage,
      isPrefix: true,
      methods,
      respond: async (request) => (await frontEnd()).api.respond(request),
    },
  ];
}
