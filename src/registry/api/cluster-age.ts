import type { Clock } from '../../base/clock.ts';
import type { Replica } from '../../core/replica/types.ts';
import { keptTargetsMs } from '../../domain/routing/routing.ts';

/** How long a new or restored cluster waits for registrations before it serves clients of another cluster. */
export const newClusterMs = 60_000;

/** Says whether the cluster was created or restored so recently that services may not have registered yet. */
export class ClusterAge {
  readonly #replica: Pick<Replica, 'state'>;
  readonly #clock: Clock;
  /** When this member got its state. */
  #sinceMs: number;

  constructor(replica: Pick<Replica, 'onReplaced' | 'state'>, clock: Clock) {
    this.#replica = replica;
    this.#clock = clock;
    this.#sinceMs = clock.monotonicMs();
    replica.onReplaced(() => (this.#sinceMs = clock.monotonicMs()));
  }

  get isNew(): boolean {
    return this.ms < newClusterMs;
  }

  /** Whether callers may still keep instances of the cluster before the restore. */
  get isRecentlyRestored(): boolean {
    return this.#replica.state.restored !== undefined && this.ms < newClusterMs + keptTargetsMs;
  }

  /** The cluster is at least this old. */
  get ms(): number {
    const { position, restored } = this.#replica.state;
    // Replicated time does not advance without writes.
    const ageMs = position.replicatedTimeMs - (restored?.replicatedTimeMs ?? 0);
    return Math.max(ageMs, this.#clock.monotonicMs() - this.#sinceMs);
  }
}
