import type { InstanceOperation } from '../../simulator/linearizability/types.ts';
import type { PlaceName } from '../places/place.ts';
import type { Violation } from '../verdict/judge.ts';
import type { Slice } from './throughput-tracker.ts';

/** The plan of a run, determined by its seed. */
export interface RunPlan {
  readonly seed: number;
  readonly members: number;
  /** Names of faults, one after the other. */
  readonly faults: readonly string[];
  /** The total rate across all clients. */
  readonly actionsPerSecond: number;
}

/** The result of one fault. Timestamps are in ms since the start of the run. */
export interface FaultResult {
  readonly name: string;
  readonly text: string;
  readonly beginMs: number;
  readonly healMs: number;
  /** The time from healing until all members follow one leader and have caught up. */
  readonly recoveryMs: number;
  /** The longest time without an acknowledged write between injection and recovery. */
  readonly unavailableMs: number;
  /** When that began. */
  readonly unavailableFromMs: number;
  /** Operations started during the downtime. If there were none, the downtime is meaningless. */
  readonly begunMeanwhile: number;
  /** Successful operations per second before the fault. */
  readonly rateBefore: number;
  /** Evidence that the fault took effect, or ''. */
  readonly evidence: string;
}

export interface RunResult {
  readonly plan: RunPlan;
  /** 'nowhere' if the environment setup failed. */
  readonly place: PlaceName | 'nowhere';
  readonly formMs: number;
  readonly durationMs: number;
  readonly faults: readonly FaultResult[];
  readonly operations: {
    readonly ok: number;
    readonly refused: number;
    readonly failed: number;
    readonly unknown: number;
  };
  readonly watchSteps: number;
  /** The duration of each member startup. */
  readonly startsMs: readonly number[];
  /** Why the run is inconclusive, or '' if it is valid. */
  readonly voidBecause: string;
  readonly violations: readonly Violation[];
  /** Why linearizability could not be decided for a key, or ''. */
  readonly undecided: string;
  readonly slices: readonly Slice[];
  /** See Judgement. */
  readonly history: readonly InstanceOperation[];
  /** Resource use before and after the load, for the member that grew most. */
  readonly usage: { readonly residentBytes: readonly [number, number]; readonly handles: readonly [number, number] };
}
