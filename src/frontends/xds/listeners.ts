import { any, configSource, joined, message, number, type Source, text, wrapped } from './fields.ts';
import { clusterName, proxyName, serviceOfTarget } from './names.ts';
import type { XdsNode } from './node.ts';

// Listeners and routes. They follow from their names and the client's bootstrap, so they never change on a stream.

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
    routes === proxyName && message(23, text(1, 'websocket')),
  );
}

/** A VirtualHost that routes gRPC and other calls separately. */
function proxyHost(target: string, domains: readonly string[]): Uint8Array {
  const anyPath = text(1, '/');
  return message(
    2,
    text(1, target),
    domains.map((domain) => text(2, domain)),
    message(3, message(1, anyPath, message(8)), proxyAction(clusterName(target, 'grpc'))),
    message(3, message(1, anyPath), proxyAction(clusterName(target, 'http'))),
  );
}

/** A RouteAction. It retries, on another instance, only calls that no instance has seen. */
function proxyAction(cluster: string): Uint8Array {
  const elsewhere = message(
    5,
    text(1, 'envoy.retry_host_predicates.previous_hosts'),
    any(3, 'extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate'),
  );
  const retries = message(9, text(1, 'connect-failure,refused-stream'), wrapped(2, 2), elsewhere, number(6, 10));
  // Disable Envoy's default 15 s timeout, which would abort streams. The caller's deadline applies.
  return message(2, text(1, cluster), wrapped(8, 0), retries);
}
