import type { Access } from '../../auth/access.ts';
import type { Identity } from '../../auth/identity.ts';
import { callableSet } from '../../../base/instances/choose-instances.ts';
import type { Clock, Timer } from '../../../base/clock.ts';
import { invalidField, RollcallError } from '../../../base/errors.ts';
import { countCallable, type RemoteSet, Recovery, withFallback } from '../../../base/instances/fallback.ts';
import { quotaKeyOf } from '../../../base/limits/shared-quota.ts';
import { unknownAgeMs } from '../../../core/replica/serving/freshness.ts';
import type { Replica } from '../../../core/replica/types.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import {
  type FallbackPolicy,
  fallbackOf,
  policyOf,
  policyTableName,
} from '../../../core/state-machine/tables/policy-table.ts';
import { serviceTarget } from '../allowed-commands.ts';
import { apiLimits } from '../../../base/limits/api-limits.ts';
import { type Candidate, candidateOf } from './candidate.ts';
import type { RemoteInstances, RemoteReport, RemoteRequest, RemoteService, RemoteSource } from './remote-types.ts';
import { keyOf, type ServiceSet } from './service-sets.ts';
import type { ServiceViewQuery, ServiceView } from './service-view.ts';

export interface ClusterQuery extends ServiceViewQuery, RemoteRequest {
  /** Another cluster, or this one by its name and without a fallback. Default: this one, with its fallback. */
  readonly cluster?: string;
}

type PlacedService = Pick<ClusterQuery, 'cluster' | keyof RemoteRequest>;

export interface ClusterViewOptions {
  readonly view: Pick<ServiceView, 'follow' | 'read'>;
  readonly remotes: RemoteSource;
  readonly replica: Pick<Replica, 'ageMs' | 'assertServing' | 'onApplied' | 'onReplaced' | 'state'>;
  readonly clock: Clock;
  readonly clusterName: string;
  /** Default: everybody may read everything. */
  readonly access?: Access | undefined;
}

/** A remote cluster that contributes to a result. */
export type RemoteClusterService = RemoteService & { readonly cluster: string };

/** The cached result of a query with a fallback, and its inputs. */
interface Mixed {
  readonly recovery: Recovery;
  inputs: readonly unknown[];
  set: ServiceSet;
}

const none: ServiceSet = { set: callableSet([]), all: [], registered: 0, callable: 0, revision: 0 };
/** How often shares are updated while traffic returns from a fallback. */
const stepMs = 1_000;
const retryMs = 5_000;

/** Extends `ServiceView` with queries of remote clusters and with fallbacks. */
export class ClusterView {
  readonly #options: ClusterViewOptions;
  readonly #remoteSets = new WeakMap<RemoteInstances, Map<string, ServiceSet>>();
  /** Least recently used first. */
  readonly #mixed = new Map<string, Mixed>();
  /** Called when fallbacks or the other clusters have changed. */
  readonly #onPolicyChange = new Set<() => void>();

  constructor(options: ClusterViewOptions) {
    this.#options = options;
    const { replica } = options;
    let known = 0;
    const changed = (): void => {
      for (const listener of Array.from(this.#onPolicyChange)) listener();
    };
    replica.onReplaced(changed);
    replica.onApplied(() => {
      const { lastChangedAt } = replica.state.table(policyTableName);
      if (lastChangedAt !== known) changed();
      known = lastChangedAt;
    });
  }

  get name(): string {
    return this.#options.clusterName;
  }

  reports(): readonly RemoteReport[] {
    return this.#options.remotes.reports();
  }

  isOwn(cluster: string): boolean {
    return cluster === '' || cluster === this.#options.clusterName;
  }

  isRemote(cluster: string): boolean {
    const table = this.#options.replica.state.table(policyTableName);
    return policyOf(table, 'remote', { namespace: '', service: cluster }) !== undefined;
  }

  /** Like `read`, but checks the caller's permission locally, since remote clusters see only this member. */
  of(question: ClusterQuery, caller: Identity): ServiceSet {
    const { access, replica } = this.#options;
    replica.assertServing();
    access?.check('Resolve', caller, () => [serviceTarget(question)]);
    // All DNS callers have one identity.
    return this.read({ ...question, quotaKey: caller.actor === 'dns' ? caller.origin : quotaKeyOf(caller) });
  }

  /** Ids and zones of remote instances are prefixed with their cluster. Instances behind a gateway are omitted. */
  read(question: ClusterQuery): ServiceSet {
    const { cluster = '' } = question;
    if (!this.isOwn(cluster)) return this.#setOf(this.elsewhere(cluster, question), question);
    const own = this.#options.view.read(question);
    const fallback = cluster === '' ? this.fallbackOf(question) : undefined;
    return fallback === undefined ? own : this.#mix(own, fallback, question);
  }

  /** Throws INVALID_FIELD if no cluster has this name. */
  elsewhere(cluster: string, name: RemoteRequest): RemoteClusterService {
    const remote = this.#options.remotes.read(cluster, name);
    if (remote !== undefined) return { ...remote, cluster };
    throw invalidField('cluster', `is ${cluster}, which this cluster does not know; see \`rollcall remote list\``);
  }

  /** The remote clusters of a query, in order. A fallback skips those that it cannot watch. */
  sources(question: PlacedService): RemoteClusterService[] {
    const { cluster = '' } = question;
    if (cluster !== '') return this.isOwn(cluster) ? [] : [this.elsewhere(cluster, question)];
    return this.#namedFor(question).flatMap((each) => unlessRejected(() => this.elsewhere(each, question)));
  }

  #namedFor(question: PlacedService): readonly string[] {
    const { cluster = '' } = question;
    return cluster === '' ? (this.fallbackOf(question)?.clusters ?? []) : [cluster];
  }

  /** A member that has just started may lack instances, and would send all traffic to remote clusters. */
  fallbackOf(name: ServiceName): FallbackPolicy | undefined {
    const { replica } = this.#options;
    const fallback = fallbackOf(replica.state.table(policyTableName), name);
    return fallback !== undefined && replica.ageMs() !== unknownAgeMs ? fallback : undefined;
  }

  /** Whether there is nothing to call only because another cluster has not responded yet. */
  isPending(question: ClusterQuery): boolean {
    return this.sources(question).some(({ isPending }) => isPending) && this.read(question).set.instances.length === 0;
  }

  /** Resolves when `isPending` is over, which takes a few seconds at most. */
  async known(question: ClusterQuery): Promise<void> {
    while (this.isPending(question)) {
      await new Promise<void>((resolve) => {
        const stop = this.follow(question, () => {
          stop();
          resolve();
        });
      });
    }
  }

  /**
   * Calls the reader at least once if the result may have changed; then unsubscribe and follow again. Returns the
   * function that unsubscribes.
   */
  follow(question: ClusterQuery, reader: () => void): () => void {
    const { clock, view } = this.#options;
    const stopOthers = this.followElsewhere(question, reader);
    if (!this.isOwn(question.cluster ?? '')) return stopOthers;
    const stopOwn = view.follow(question, reader);
    const isRising = this.#mixed.get(keyOf(question))?.recovery.isRising === true;
    const timer: Timer | undefined = isRising ? clock.setTimer(stepMs, reader, { unref: true }) : undefined;
    return () => {
      stopOthers();
      stopOwn();
      timer?.cancel();
    };
  }

  /** Like `follow`, but only for changes of `sources`. */
  followElsewhere(question: PlacedService, reader: () => void): () => void {
    const { clock, remotes, replica } = this.#options;
    const listener = (): void => reader();
    const named = this.#namedFor(question);
    const stops = named.flatMap((cluster) => unlessRejected(() => remotes.listen(cluster, question, listener)));
    // No event signals the first leader contact, or new capacity for a rejected service.
    const isStarting = replica.ageMs() === unknownAgeMs;
    const mustPoll = isStarting || stops.length < named.length;
    const timer = mustPoll ? clock.setTimer(isStarting ? stepMs : retryMs, listener, { unref: true }) : undefined;
    this.#onPolicyChange.add(listener);
    return () => {
      this.#onPolicyChange.delete(listener);
      timer?.cancel();
      for (const stop of stops) stop();
    };
  }

  #setOf({ cluster, gateway, instances }: RemoteClusterService, question: ClusterQuery): ServiceSet {
    if (instances === undefined) return none;
    const sets = this.#remoteSets.get(instances) ?? new Map<string, ServiceSet>();
    const key = `${gateway} ${keyOf(question)}`;
    const known = sets.get(key);
    if (known !== undefined) return known;
    const all = instances.views.flatMap((view): Candidate[] => {
      const found = question.matcher.matches(view) ? candidateOf(view, question) : undefined;
      return found === undefined
        ? []
        : [{ ...found, cluster, id: `${cluster}/${found.id}`, zone: `${cluster}/${found.zone}` }];
    });
    const set = callableSet(all);
    const counts = { registered: all.length, callable: countCallable(set), revision: instances.revision };
    const made = { ...(gateway === '' ? { set, all } : none), ...counts };
    // Callers control the queries, so the cache must be limited.
    if (sets.size >= apiLimits.remoteSetsMax) sets.clear();
    this.#remoteSets.set(instances, sets.set(key, made));
    return made;
  }

  #mix(own: ServiceSet, { atLeast }: FallbackPolicy, question: ClusterQuery): ServiceSet {
    const key = keyOf(question);
    const mixed = this.#mixed.get(key) ?? { recovery: new Recovery(), inputs: [], set: own };
    this.#mixed.delete(key);
    this.#mixed.set(key, mixed);
    const [oldest = key] = this.#mixed.keys();
    if (this.#mixed.size > apiLimits.decodedSetsMax) this.#mixed.delete(oldest);
    const nowMs = stepMs * Math.floor(this.#options.clock.monotonicMs() / stepMs);
    const counted = mixed.recovery.count(own.callable, atLeast, nowMs);
    const direct = this.sources(question).filter(({ gateway }) => gateway === '');
    const sets = direct.map((source) => ({ ...source, ...this.#setOf(source, question) }));
    const inputs = [own, atLeast, counted, ...sets.flatMap(({ isStale, set }) => [set, isStale])];
    if (inputs.length === mixed.inputs.length && inputs.every((each, i) => each === mixed.inputs[i])) return mixed.set;
    const set = withFallback(own.set, sets satisfies RemoteSet<Candidate>[], { atLeast, counted });
    mixed.inputs = inputs;
    mixed.set = { ...own, set, all: [...own.all, ...set.instances.filter(({ cluster }) => cluster !== undefined)] };
    return mixed.set;
  }
}

/** The result as a list, which is empty after a RollcallError. */
export function unlessRejected<T>(make: () => T): T[] {
  try {
    return [make()];
  } catch (error) {
    if (error instanceof RollcallError) return [];
    throw error;
  }
}
