import type { Latency } from '../../domain/latency.ts';
import type { CallContext } from '../../gen/peer-queries.ts';
import type { Figures } from './figures.ts';

/** The calls of one program to one version of a service, since its last report. */
export interface CallDigest extends Omit<Figures, 'latency'> {
  /** `namespace/service`. */
  readonly target: string;
  /** '': none, or unknown. */
  readonly version: string;
  readonly totalUs: number;
  readonly slowestUs: number;
  readonly byKey?: boolean;
  /** Older libraries report neither. */
  readonly latency?: Latency;
  readonly instances?: readonly InstanceTally[];
  /** The longest one of each response body. They may belong to calls of earlier reports. */
  readonly pauses?: Latency;
  /** The ages of the response bodies that are still open; see traffic.proto. */
  readonly openBodies?: Latency;
}

export interface InstanceTally extends Figures {
  /** As callers report it: it may be unregistered, or in another cluster, such as `eu/web-1`. */
  readonly id: string;
  /** One bit for each caller, by the hash of its name. */
  readonly callers?: number;
  /** Of the last report that has named it: the percentage of failed calls, and the first bucket of its latency. */
  readonly lastFailedPercent?: number;
  readonly lastQuickest?: number;
}

export interface CallerTally extends Figures {
  /** `namespace/service`, or else its identity. */
  readonly caller: string;
}

/** Its own numbers include the calls that `instances` lacks. */
export interface VersionTally extends Figures, Pick<CallDigest, 'target' | 'version'> {
  /** The successful calls of callers that are known to choose among all instances. */
  readonly unfilteredCalls: number;
  readonly context?: CallContext | undefined;
  readonly instances: readonly InstanceTally[];
  /** The callers with the most bad calls, without latency. Empty if the service has none. */
  readonly troubled: readonly CallerTally[];
  readonly unmatchedFilter: string;
}

export interface VersionTallies {
  readonly versions: readonly VersionTally[];
  readonly truncated: boolean;
}
