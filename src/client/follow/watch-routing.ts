import { callableSet, isDrained } from '../../domain/routing/callable-set.ts';
import { millionths, routingAnswer } from '../../domain/routing/routing.ts';
import { type Candidate, candidateOf, endpointOf, leftOutOf } from '../resolve/choosable.ts';
import { placesOf } from '../resolve/fallback-places.ts';
import { type FallbackParts, FallbackWatch } from '../resolve/fallback-watch.ts';
import type { SetChange, WatchedSetOptions } from '../types.ts';
import type { WatchedSet } from '../watch/watched-set.ts';
import type { RoutingAnswer } from './routing-answer.ts';

const excludedMax = 10;

interface WatchRoutingOptions
  extends FallbackParts,
    Pick<WatchedSetOptions, 'consistency' | 'onFailed' | 'onInterrupted'> {
  /** Whether to watch the service's fallback too. */
  readonly withFallback: boolean;
}

/**
 * Computes routing answers from a plain watch, for members that lack `Follow`.
 * @internal
 */
export class WatchRouting {
  readonly set: WatchedSet;
  /** Instances with a suitable endpoint, callable or not, by id. */
  readonly candidates: Map<string, Candidate> = new Map();
  readonly #options: WatchRoutingOptions;
  readonly #fallback: FallbackWatch;

  /** @throws ClientError if the client cannot open a watch. */
  constructor(options: WatchRoutingOptions) {
    this.#options = options;
    const { consistency, onChange, onFailed, onInterrupted, service, withFallback } = options;
    const { cluster, filter, namespace } = options.options;
    const watchSet = (watch: WatchedSetOptions): WatchedSet => options.watchSet({ consistency, ...watch });
    this.#fallback = new FallbackWatch({ ...options, watchSet });
    this.set = watchSet({
      service,
      namespace,
      filter,
      obeysRoutes: true,
      ...(cluster ? { cluster } : withFallback && { onFallbacks: () => this.#fallback.begin() }),
      onChange: (changes) => this.#apply(changes),
      onFailed,
      onInterrupted,
    });
    this.set.onClusterChange = onChange;
  }

  /** No answer is complete until the first instances of the fallback have arrived. */
  get isPending(): boolean {
    return this.#fallback.isPending;
  }

  answer(seed: string): RoutingAnswer {
    const { options } = this.#options;
    const { cluster, limit, zone = '' } = options;
    const all = [...this.candidates.values()];
    const set = cluster
      ? (placesOf(this.set.instances.values(), options)[0]?.set ?? callableSet<Candidate>([]))
      : this.#fallback.mix(callableSet(all));
    const targets = routingAnswer(set, { zone, seed, limit }).map(({ group, instance, priority, share }) => {
      return { priority, share: millionths(share), group, incarnation: instance.incarnation, ...endpointOf(instance) };
    });
    return {
      clusterId: this.set.clusterId,
      revision: this.set.revision,
      targets,
      degraded: set.degraded,
      whyEmpty: '',
      failsOpen: true,
      staleClusters: this.#fallback.staleClusters,
      excluded: leftOutOf(all, targets, excludedMax),
      drained: { ids: all.filter(isDrained).map(({ id }) => id), tooMany: false },
    };
  }

  close(): void {
    this.#fallback.close();
    this.set.close();
  }

  #apply(changes: readonly SetChange[]): void {
    for (const change of changes) {
      const { id } = change.kind === 'put' ? change.instance : change.before;
      const candidate = change.kind === 'put' ? candidateOf(change.instance, this.#options.options) : undefined;
      if (candidate === undefined) this.candidates.delete(id);
      else this.candidates.set(id, candidate);
    }
    this.#options.onChange();
  }
}
