import type { LevelRange } from '../../../domain/feature-levels.ts';
import type { SoftState } from '../../raft/types.ts';
import type { ConsensusPort } from './consensus-port.ts';
import type { ReplicaObserver } from '../events.ts';

export interface ClusterLevelOptions {
  readonly consensus: Pick<ConsensusPort, 'raiseLevel'>;
  /** The level in the state of this member. */
  readonly featureLevel: () => number;
  readonly levels: () => LevelRange;
  readonly soft: () => SoftState;
  readonly observer: Pick<ReplicaObserver, 'event'>;
  /** How often a leader checks whether all members support a higher level. */
  readonly everyTicks: number;
}

/**
 * Raises the feature level of the cluster while this member leads, once all members run a build that supports a higher
 * one. Until then, members of two versions write one log, and each may return to the older version.
 */
export class ClusterLevel {
  readonly #options: ClusterLevelOptions;
  #known: number;
  #nextTick = 0;

  constructor(options: ClusterLevelOptions) {
    this.#options = options;
    this.#known = options.featureLevel();
  }

  tick(nowTick: number): void {
    const { consensus, everyTicks, featureLevel, levels, observer, soft } = this.#options;
    const level = featureLevel();
    if (level !== this.#known) {
      this.#known = level;
      observer.event({ kind: 'feature-level', level });
    }
    // A leader only knows the current level once an entry of its own term is committed.
    if (!soft().ownTermCommitted || nowTick < this.#nextTick) return;
    this.#nextTick = nowTick + everyTicks;
    if (level < levels().max) consensus.raiseLevel(level);
  }
}
