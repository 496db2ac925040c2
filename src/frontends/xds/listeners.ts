import { any, configSource, joined, message, number, type Source, text, wrapped } from './fields.ts';
import { concurrencyMax } from './limits.ts';
import { clusterName, proxyName, serviceOfTarget } from './names.ts';
import type { XdsNode } from './node.ts';

// Listeners and routes. They follow from their names and the client's bootstrap, so they never change on a stream.

/** Failures after which no instance has seen the call. */
const notSent = 'connect-failure,refused-stream,reset-before-request';
const idempotentMethods = 'GET|HEAD|OPTIONS|TRACE|PUT|DELETE';

/** A Listener without its name field, or undefined for an unknown name. */
export function listenerOf(name: string, { listen }: XdsNode, source: Source): Uint8Array | undefined {
  // An ApiListener, for a gRPC library.
  if (name !== proxyName) return serviceOfTarget(name) && message(19, connectionManager(1, name, source));
  if (listen === undefined) return undefined;
  const address = message(2, message(1, text(2, listen.address), number(3, listen.port)));
  const filter = [text(1, 'envoy.filters.network.http_connection_manager'), connectionManager(4, name, source)];
  return joined(address, message(3, message(3, filter)));
}

/** A RouteConfiguration without its name field, or undefined for an unknown name. */
export function routesOf(name: string, { isEnvoy, services }: XdsNode): Uint8Array | undefined {
  if (name === proxyName) return joined(services.map((target) => proxyHost(target, [target, `${target}:*`])));
  if (serviceOfTarget(name) === undefined) return undefined;
  if (isEnvoy) return proxyHost(name, ['*']);
  const route = message(3, message(1, text(1, '')), message(2, text(1, clusterName(name, 'grpc'))));
  return message(2, text(1, name), text(2, '*'), route);
}

function connectionManager(field: number, routes: string, source: Source): Uint8Array {
  return any(
    field,
    'extensions.filters.network.http_connection_manager.v3.HttpConnectionManager',
    text(2, 'rollcall'),
    message(3, configSource(1, source), text(2, routes)),
    message(5, text(1, 'envoy.filters.http.router'), any(4, 'extensions.filters.http.router.v3.Router')),
    routes === proxyName && proxyProtocols(),
  );
}

/** Makes Envoy accept requests that would work without a proxy. */
function proxyProtocols(): Uint8Array {
  // Apache HttpClient offers an upgrade to TLS, which Envoy would reject with 403.
  const [acceptHttp10, ignoreTlsUpgrade] = [number(2, 1), message(11, text(2, 'TLS/'))];
  const [noStreamIdleTimeout, requestHeadersTimeout] = [wrapped(24, 0), wrapped(41, 60)];
  return joined(
    message(8, acceptHttp10, ignoreTlsUpgrade),
    message(9, wrapped(2, concurrencyMax)),
    message(23, text(1, 'websocket')),
    noStreamIdleTimeout,
    requestHeadersTimeout,
  );
}

/** A VirtualHost that routes gRPC, idempotent and other calls separately. */
function proxyHost(target: string, domains: readonly string[]): Uint8Array {
  const anyPath = text(1, '/');
  const isGrpc = message(8);
  const isIdempotent = message(6, text(1, ':method'), message(13, message(5, text(2, idempotentMethods))));
  const http = clusterName(target, 'http');
  return message(
    2,
    text(1, target),
    domains.map((domain) => text(2, domain)),
    message(3, message(1, anyPath, isGrpc), proxyAction(clusterName(target, 'grpc'))),
    message(3, message(1, anyPath, isIdempotent), proxyAction(http, retryPolicy(9, `${notSent},reset`))),
    message(3, message(1, anyPath), proxyAction(http)),
    retryPolicy(16, notSent),
  );
}

/** A RouteAction. @param retries Replaces the retry policy of the virtual host. */
function proxyAction(cluster: string, retries?: Uint8Array): Uint8Array {
  // Disable Envoy's default 15 s timeout, which would abort streams. The caller's deadline applies.
  return message(2, text(1, cluster), wrapped(8, 0), retries);
}

/** Two attempts in the caller's zone, then two in other zones, each on another instance if there is one. */
function retryPolicy(field: number, conditions: string): Uint8Array {
  const otherZone = message(
    4,
    text(1, 'envoy.retry_priorities.previous_priorities'),
    any(3, 'extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig', number(1, 2)),
  );
  const otherInstance = message(
    5,
    text(1, 'envoy.retry_host_predicates.previous_hosts'),
    any(3, 'extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate'),
  );
  const [retries, selectionAttempts] = [wrapped(2, 3), number(6, 10)];
  return message(field, text(1, conditions), retries, otherZone, otherInstance, selectionAttempts);
}
