import type { Clock, Timer } from '../../base/clock.ts';
import { type ClusterView, type ClusterQuery, unlessRejected } from '../../registry/routing/cluster-view.ts';
import { queryOf } from '../../registry/routing/service-names.ts';
import { keyOf, type ServiceSet } from '../../registry/routing/service-sets.ts';
import { hostLimits } from '../dns/hosts/host-cache.ts';
import { hostNamesOf, type HostResolver, type ResolvedHosts } from '../dns/hosts/host-resolver.ts';
import type { OnOmitted } from '../dns/hosts/omitted-instances.ts';
import { assignmentOf, usableInstances } from './endpoints.ts';
import type { UsableInstances } from './localities.ts';
import type { NamedCluster } from './names.ts';
import type { XdsNode } from './node.ts';
import { type Evaluation, SharedQueries } from '../../registry/api/follow/shared-queries.ts';

/** One stream's subscription to the endpoints of a cluster. */
export interface FollowedEndpoints {
  /** Reads from the applied state. The listener then fires once, on the next change. */
  read(node: XdsNode): Uint8Array | null;
  leave(): void;
}

export interface EndpointFeedOptions {
  readonly view: Pick<ClusterView, 'follow' | 'isPending' | 'read' | 'sources'>;
  readonly hosts: Pick<HostResolver, 'resolve'>;
  readonly clock: Clock;
  /** Called once for each instance that becomes omitted. */
  readonly onLeftOut: OnOmitted;
  /** Called every second for one omitted instance of each service. */
  readonly onStillOmitted: OnOmitted;
}

/** The state of a query that outlasts its evaluations. */
interface Shared {
  readonly query: ClusterQuery;
  readonly isPlaintext: boolean;
  /** Reasons by id from the last evaluation, so that each instance is logged once. */
  omitted: ReadonlyMap<string, string>;
  /** Since when updates have been waiting for lookups of host names. */
  waitingSinceMs?: number | undefined;
}

interface Endpoints extends Evaluation {
  readonly usable: UsableInstances;
  /** Undefined if unknown, in which case clients keep their current endpoints. */
  readonly set: ServiceSet | undefined;
  /** By kind of client and zone. */
  readonly encoded: Map<string, Uint8Array>;
}

/** How often host names are compared, which also keeps them fresh in the cache. */
const pollMs = 1_000;
const pendingPollMs = 50;
const noneOmitted: ReadonlyMap<string, string> = new Map();
const preferred = { grpc: ['grpc'], http: ['http', 'https'], '': [] } as const;

/** Encodes the endpoints of a cluster once for all streams, and only when one of them is about to send. */
export class EndpointFeed {
  readonly #options: EndpointFeedOptions;
  readonly #queries = new SharedQueries<Endpoints>();

  constructor(options: EndpointFeedOptions) {
    this.#options = options;
  }

  follow(cluster: NamedCluster, listener: () => void, quotaKey?: string): FollowedEndpoints {
    const query = { ...queryOf(cluster), prefer: preferred[cluster.calls], quotaKey };
    const { isPlaintext } = cluster;
    const key = `${cluster.cluster} ${isPlaintext} ${keyOf(query)}`;
    const shared: Shared = { query, isPlaintext, omitted: noneOmitted };
    const { leave, read } = this.#queries.subscribe(key, listener, (changed) => this.#evaluate(shared, changed));
    return { read: (node) => this.#encode(read(), node), leave };
  }

  #encode({ encoded, set, usable }: Endpoints, node: XdsNode): Uint8Array | null {
    if (set === undefined) return null;
    const key = `${node.isEnvoy} ${node.zone}`;
    const body = encoded.get(key) ?? assignmentOf(usable, set, node);
    encoded.set(key, body);
    return body;
  }

  #evaluate(shared: Shared, changed: () => void): Endpoints {
    const { clock, hosts, onStillOmitted, view } = this.#options;
    const { query } = shared;
    const known = this.#known(query);
    const names = known === undefined ? [] : hostNamesOf(known);
    const resolved = hosts.resolve(names);
    const isWaiting = this.#waits(shared, resolved);
    const set = isWaiting ? undefined : known;
    const usable = set === undefined ? new Map() : this.#usable(shared, set, resolved);
    let timer: Timer | undefined;
    const stop = (): void => {
      unfollow();
      timer?.cancel();
    };
    const unfollow = view.follow(query, changed);
    const poll = (): void => {
      const [omitted] = shared.omitted;
      if (omitted !== undefined) onStillOmitted(query, ...omitted);
      if (omitted === undefined && names.length === 0) return;
      const compare = (): void => (isWaiting || hosts.resolve(names).key !== resolved.key ? changed() : poll());
      timer = clock.setTimer(isWaiting ? pendingPollMs : pollMs, compare, { unref: true });
    };
    poll();
    return { usable, set, encoded: new Map(), stop };
  }

  /** A client that comes from another member must not lose the instances whose names this one is still looking up. */
  #waits(shared: Shared, { pending }: ResolvedHosts): boolean {
    const nowMs = this.#options.clock.monotonicMs();
    shared.waitingSinceMs = pending === undefined ? undefined : (shared.waitingSinceMs ?? nowMs);
    return shared.waitingSinceMs !== undefined && nowMs - shared.waitingSinceMs < hostLimits.waitMsMax;
  }

  #usable(shared: Shared, set: ServiceSet, resolved: ResolvedHosts): UsableInstances {
    const { omitted, usable } = usableInstances(set, resolved, shared.isPlaintext);
    for (const [id, reason] of omitted) if (!shared.omitted.has(id)) this.#options.onLeftOut(shared.query, id, reason);
    shared.omitted = omitted;
    return usable;
  }

  #known(query: ClusterQuery): ServiceSet | undefined {
    const { view } = this.#options;
    // A resource name with an unknown cluster must not end the whole stream.
    const [set] = unlessRejected(() => {
      const isUnheard = query.cluster !== undefined && view.sources(query).some(({ instances }) => !instances);
      return isUnheard || view.isPending(query) ? undefined : view.read(query);
    });
    return set;
  }
}
