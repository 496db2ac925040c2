import type { SimEvent } from '../../simulator/types.ts';

/** A timestamped client event or fault. */
export interface Recorded {
  readonly atMs: number;
  readonly event: SimEvent;
}

/** One status sample from a member. */
export interface StateReport {
  readonly member: string;
  readonly appliedIndex: number;
  readonly stateHash: string;
}

/** Everything that is known of a run when it is over. */
export interface RunRecord {
  readonly events: readonly Recorded[];
  readonly states: readonly StateReport[];
}

/** Records client and harness events in order. */
export class EventRecord {
  readonly events: Recorded[] = [];
  readonly #now: () => number;

  constructor(now: () => number) {
    this.#now = now;
  }

  tell(event: SimEvent): void {
    this.events.push({ atMs: this.#now(), event });
  }
}
