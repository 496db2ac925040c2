import type { LoadStore } from '../../../test/kit/load/load-store.ts';

/** Processes on 127.0.0.1 that take writes together: ours, or another store to compare with. */
export interface MeasuredCluster {
  readonly name: string;
  /** Where each member serves clients. */
  readonly addresses: ReadonlyMap<string, string>;
  startAll(): void;
  start(id: string): void;
  /** Undefined while it does not run. */
  pidOf(id: string): number | undefined;
  /** Ends a member; resolves when its process is gone. */
  kill(id: string, signal: NodeJS.Signals): Promise<void>;
  /** Sends a signal that does not end it. */
  signal(id: string, signal: NodeJS.Signals): void;
  /**
   * Resolves once nobody is missing: all follow one leader, and have all that was committed when it was first asked
   * for.
   */
  whole(timeoutMs: number): Promise<Leader>;
  /** Resolves once all hold the same; only sensible while nothing is written. */
  settled(timeoutMs: number): Promise<void>;
  /** The connections of one client. */
  store(): LoadStore;
  /** Ends everything that was started. */
  stop(): Promise<void>;
}

export interface Leader {
  readonly id: string;
  readonly term: number;
}
