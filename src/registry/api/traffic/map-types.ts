import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import type { Header } from '../types.ts';

/** The calls of one program to one version of a service, since its last report. */
export interface CallDigest {
  /** `namespace/service`. */
  readonly target: string;
  /** '': none, or unknown. */
  readonly version: string;
  readonly calls: number;
  readonly errors: number;
  readonly totalUs: number;
  readonly slowestUs: number;
}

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

export interface CallFigures {
  readonly callsPerMinute: number;
  readonly errorsPerMinute: number;
  readonly meanUs: number;
  readonly slowestUs: number;
}

export interface VersionFigures extends CallFigures {
  readonly version: string;
}

/** All programs of one caller that follow one service: rollcall.v1.MapArrow. */
export interface MapEdge extends CallFigures {
  /** `namespace/service`; '': only `identity` is known. */
  readonly caller: string;
  readonly identity: string;
  /** `namespace/service`. */
  readonly target: string;
  readonly programs: number;
  /** The number of those programs that report their calls. */
  readonly reporting: number;
  /** Calls without a version count only in the totals. */
  readonly versions: readonly VersionFigures[];
}

export interface GetMapResponse {
  readonly header: Header;
  readonly arrows: readonly MapEdge[];
  /** Edges with few calls are left out. */
  readonly truncated: boolean;
  readonly silentMembers: readonly string[];
}

/** A connection that follows a service. */
export interface Follower {
  readonly identity: string;
  readonly origin: string;
  /** `namespace/service`. */
  readonly target: string;
  /** The service that the client says it is. */
  readonly claim?: string | undefined;
}

/** A connection that keeps a lease or session alive. */
export interface LeaseHolder {
  readonly identity: string;
  readonly origin: string;
  readonly leaseId: number;
}
