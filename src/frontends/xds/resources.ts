import type { Access } from '../../registry/auth/access.ts';
import type { Identity } from '../../registry/auth/identity.ts';
import { type MethodName, serviceTarget } from '../../registry/auth/permissions.ts';
import { RollcallError } from '../../domain/errors.ts';
import { quotaKeyOf } from '../../domain/limits/shared-quota.ts';
import type { Registry, ServiceName } from '../../core/state-machine/interfaces.ts';
import { callerRuleOf, policyOf, policyTableName, trustName } from '../../core/state-machine/tables/policy-table.ts';
import { clusterOf, type ClusterSpec } from './clusters.ts';
import type { EndpointFeed } from './endpoint-feed.ts';
import type { Source } from './fields.ts';
import { listenerOf, routesOf } from './listeners.ts';
import type { ResourceType } from './messages.ts';
import { clusterName, clusterOfName, type NamedCluster, proxyName } from './names.ts';
import type { XdsNode } from './node.ts';
import type { ResourceReader } from './subscription.ts';

/** Dependencies for building resources, shared by all streams. */
export interface ResourceParts {
  readonly access: Access;
  readonly feed: EndpointFeed;
  readonly state: () => Registry;
}

export interface XdsClient {
  readonly caller: Identity;
  readonly method: MethodName;
  readonly node: XdsNode;
  readonly source: Source;
}

/** The resources of one client. Only endpoints reveal registrations, so only they require a permission. */
export class ClientResources {
  readonly #parts: ResourceParts;
  readonly #client: XdsClient;
  /** Subscribed endpoint resource names, keyed by `namespace/service`. */
  readonly #followed = new Map<string, Set<string>>();

  constructor(parts: ResourceParts, client: XdsClient) {
    this.#parts = parts;
    this.#client = client;
  }

  /** The resource names that a wildcard subscription covers. */
  wildcard(type: ResourceType): string[] {
    const { listen, services } = this.#client.node;
    if (type === 'listener') return listen === undefined ? [] : [proxyName];
    return services.flatMap((target) => [clusterName(target, 'grpc'), clusterName(target, 'http')]);
  }

  /** The services that the client follows, as `namespace/service`. */
  get targets(): Iterable<string> {
    return this.#followed.keys();
  }

  /** @param target `namespace/service`. */
  endpointNames(target: string): Iterable<string> {
    return this.#followed.get(target) ?? [];
  }

  open(type: ResourceType, name: string, onChange: () => void): ResourceReader {
    const { node, source } = this.#client;
    if (type === 'listener') return { read: () => listenerOf(name, node, source) };
    if (type === 'route') return { read: () => routesOf(name, node) };
    const cluster = clusterOfName(name);
    if (cluster === undefined) return { read: () => undefined };
    if (type === 'endpoint') return this.#endpoints(name, cluster, onChange);
    return {
      read: () => {
        // Sent even without read permission: otherwise a proxy would call its last endpoints without TLS.
        return clusterOf({ name, calls: cluster.calls, node, source, ...tlsOf(this.#parts.state(), cluster) });
      },
    };
  }

  #endpoints(name: string, cluster: NamedCluster, onChange: () => void): ResourceReader {
    const { access, feed } = this.#parts;
    const target = serviceTarget(cluster);
    const followed = feed.follow(cluster, onChange, quotaKeyOf(this.#client.caller));
    const names = this.#followed.get(target) ?? new Set();
    this.#followed.set(target, names.add(name));
    let checked = { revision: -1, isAllowed: false };
    return {
      read: () => {
        // Cache the result, since each rejection adds a line to the audit log.
        if (checked.revision !== access.revision) checked = { revision: access.revision, isAllowed: this.#may(target) };
        return checked.isAllowed ? followed.read(this.#client.node) : null;
      },
      leave: () => {
        followed.leave();
        names.delete(name);
        if (names.size === 0) this.#followed.delete(target);
      },
    };
  }

  /** Throws RollcallError if this member does not know the permissions yet. */
  #may(target: string): boolean {
    const { caller, method } = this.#client;
    try {
      this.#parts.access.check(method, caller, () => [target]);
      return true;
    } catch (error) {
      if (error instanceof RollcallError && error.reason !== 'NOT_SERVING') return false;
      throw error;
    }
  }
}

const connectionMsMax = 3_600_000;

/** A service with a rule has its own identity as the default name. */
function tlsOf(state: Registry, name: ServiceName): Pick<ClusterSpec, 'connectionMsMax' | 'tls'> {
  const table = state.table(policyTableName);
  const tls = policyOf(table, 'tls', name)?.policy;
  const rule = tls && callerRuleOf(table, name);
  if (tls === undefined || rule === undefined) return { tls };
  const lifetimeMs = policyOf(table, 'trust', trustName)?.policy.lifetimeMs ?? Infinity;
  const names = tls.names.length > 0 ? tls.names : [rule.identity];
  return { tls: { ...tls, names }, connectionMsMax: Math.min(connectionMsMax, lifetimeMs / 2) };
}
