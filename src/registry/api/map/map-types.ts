import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import type { StreamOpener } from '../../../core/watch/types.ts';
import type { CallDigest } from '../../call-stats/tallies.ts';
import type { WithHeader } from '../types.ts';
import type * as wire from '../../../gen/responses.ts';

export interface ReportCallsRequest {
  /** `namespace/service` of the program; '': it has no name. */
  readonly name: string;
  readonly intervalMs: number;
  readonly digests: readonly CallDigest[];
}

/** The service '' stands for the whole map. */
export interface GetMapRequest extends ServiceName {
  /** Default: the last report of each program. */
  readonly windowMs?: number;
}

export type GetCallStatsRequest = Required<GetMapRequest>;

export type CallFigures = Omit<VersionFigures, 'version'>;

export type VersionFigures = wire.VersionFigures;

/** All programs of one caller that follow one service. */
export type MapEdge = wire.MapArrow;

export type GetMapResponse = WithHeader<wire.GetMapResponse>;

/** A connection that follows a service. */
export interface Follower extends StreamOpener {
  /** `namespace/service`. */
  readonly target: string;
  /** The service that the client says it is. */
  readonly claim?: string | undefined;
}

/** A connection that keeps a lease or session alive. */
export interface LeaseHolder extends StreamOpener {
  readonly leaseId: number;
}
