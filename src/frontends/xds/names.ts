import { type NamedService, serviceOfLabels, serviceOfPath } from '../../registry/routing/service-names.ts';

// Resource names are self-describing, so members need not store or delete them.

/** Which endpoint of each instance gets the calls: that of `rollcall:///`, that of `client.fetch`, or the first. */
export type CallKind = 'grpc' | 'http' | '';

export interface NamedCluster extends NamedService {
  readonly calls: CallKind;
  /** The client is known to connect without TLS. */
  readonly isPlaintext: boolean;
}

/** Starts the `#` suffix in the endpoints name of a cluster without TLS. */
export const plaintextSuffix = 'plain';

/** Name of the listener and the routes that Envoy gets for the services of its bootstrap. */
export const proxyName = 'rollcall@services';

/** Reads `web`, `shop/web`, `web.service.consul` or `web.shop.svc.cluster.local`, each perhaps with a port. */
export function serviceOfTarget(target: string): NamedService | undefined {
  const name = hostOf(target);
  if (name.includes('/')) return serviceOfPath(name);
  return serviceOfLabels(name.replace(/\.(?:consul|cluster\.local)$/, '').split('.')) ?? serviceOfPath(name);
}

export function hostOf(target: string): string {
  return target.toLowerCase().replace(/:\d+$/, '');
}

export function clusterName(target: string, calls: Exclude<CallKind, ''>): string {
  return `${hostOf(target)}@${calls}`;
}

/** Parses a cluster or endpoints name: `web@grpc`, `web@http` or `web`, with an optional `#` suffix. */
export function clusterOfName(name: string): NamedCluster | undefined {
  const [, target = '', calls = ''] = /^([^@#]+)(?:@(grpc|http))?(?:#\w+)?$/.exec(name) ?? [];
  const service = serviceOfTarget(target);
  return service && { ...service, calls: calls as CallKind, isPlaintext: name.includes(`#${plaintextSuffix}`) };
}
