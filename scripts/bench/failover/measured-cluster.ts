import type { LoadStore } from '../../../test/kit/load/load-store.ts';

/** A cluster on 127.0.0.1: Rollcall, or another store to compare with. */
export interface MeasuredCluster {
  readonly name: string;
  /** Where each member serves clients. */
  readonly addresses: ReadonlyMap<string, string>;
  startAll(): void;
  start(id: string): void;
  /** Returns undefined if the member is not running. */
  pidOf(id: string): number | undefined;
  /** Ends a member; resolves when its process is gone. */
  kill(id: string, signal: NodeJS.Signals): Promise<void>;
  /** Sends a non-fatal signal to a member. */
  signal(id: string, signal: NodeJS.Signals): void;
  /** Resolves once all members follow one leader and have reached the commit index that it first reported. */
  whole(timeoutMs: number): Promise<Leader>;
  /** Resolves once all members have the same state. Call it only after writes have stopped. */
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
