import type { CallableSet } from '../../domain/routing/callable-set.ts';
import type { Clock, Timer } from '../../base/clock.ts';
import { countCallable, type RemoteSet, Recovery, withFallback } from '../../domain/routing/fallback.ts';
import { ClientError } from '../client-error.ts';
import { clientLimits } from '../limits.ts';
import type { WatchedSetOptions } from '../types.ts';
import type { WatchedSet } from '../watch/watched-set.ts';
import type { Candidate } from './choosable.ts';
import { ClusterSignals } from './cluster-signals.ts';
import { placesOf } from './fallback-places.ts';
import type { ResolverOptions } from './resolver-types.ts';

export interface FallbackParts {
  readonly service: string;
  readonly options: ResolverOptions;
  readonly watchSet: (options: WatchedSetOptions) => WatchedSet;
  readonly clock: Clock;
  /** Called when the result of `mix` changes. */
  readonly onChange: () => void;
}

/** The interval between traffic shifts during failback. */
const stepMs = 1_000;

/** Watches a service's instances in its fallback clusters. Starts only once a member reports a fallback. */
export class FallbackWatch {
  readonly #parts: FallbackParts;
  readonly #recovery = new Recovery();
  readonly #signals = new ClusterSignals();
  #set: WatchedSet | undefined;
  #places: readonly RemoteSet<Candidate>[] = [];
  #atLeast = 0;
  #isPending = false;
  #failedMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;

  constructor(parts: FallbackParts) {
    this.#parts = parts;
  }

  /** The initial instances have not arrived yet. */
  get isPending(): boolean {
    return this.#isPending;
  }

  /** Does nothing if the watch has already started. */
  begin(): void {
    const { clock, options, service, watchSet } = this.#parts;
    if (this.#set !== undefined || clock.monotonicMs() - this.#failedMs < clientLimits.resolverRetryMs) return;
    const failed = (): void => {
      this.#set = undefined;
      this.#failedMs = clock.monotonicMs();
      this.#isPending = false;
      this.#parts.onChange();
    };
    const { filter, namespace } = options;
    try {
      const changed = (): void => this.#changed(set);
      const set: WatchedSet = watchSet({
        service,
        namespace,
        filter,
        fallback: true,
        onChange: changed,
        onFailed: failed,
      });
      this.#set = set;
      this.#isPending = true;
      set.ready().then(changed, () => undefined);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#failedMs = clock.monotonicMs();
    }
  }

  /** Returns the local instances, plus remote ones to cover any shortfall. */
  mix(own: CallableSet<Candidate>): CallableSet<Candidate> {
    const { clock, onChange } = this.#parts;
    this.#timer?.cancel();
    if (this.#places.length === 0) return own;
    const atLeast = this.#atLeast;
    const counted = this.#recovery.count(countCallable(own), atLeast, clock.monotonicMs());
    if (this.#recovery.isRising) this.#timer = clock.setTimer(stepMs, onChange, { unref: true });
    return withFallback(own, this.#places, { atLeast, counted });
  }

  /** The fallback clusters that are unreachable. */
  get staleClusters(): string[] {
    return this.#places.filter(({ isStale }) => isStale).map(({ cluster }) => cluster);
  }

  /** Returns a signal that aborts when the cluster becomes unreachable; undefined if it already is. */
  cutOf(cluster: string): AbortSignal | undefined {
    return this.#signals.signalOf(cluster);
  }

  close(): void {
    this.#failedMs = Number.POSITIVE_INFINITY;
    this.#timer?.cancel();
    this.#set?.close();
  }

  #changed(set: WatchedSet): void {
    const [first] = set.instances.values();
    this.#isPending = false;
    this.#atLeast = first?.elsewhere?.atLeast ?? 0;
    this.#places = this.#atLeast === 0 ? [] : placesOf(set.instances.values(), this.#parts.options);
    this.#parts.onChange();
    this.#signals.update(this.staleClusters);
  }
}
