import type { CallOptions, Header } from '../registry-types.ts';

export interface MapOptions extends CallOptions {
  /** The namespace of `service`. Default: the client's. */
  readonly namespace?: string | undefined;
  /** Only the edges from and to this service. Default: all, of all namespaces. */
  readonly service?: string | undefined;
}

/** A map edge: all programs of one caller that watch one service, with statistics from their last reports. */
export interface MapArrow {
  /** `namespace/service`; '': the member knows only `identity`. */
  readonly caller: string;
  /** Such as `cert:shop` or `anonymous`; '' if there is a `caller`. */
  readonly identity: string;
  /** The service that is called, as `namespace/service`. */
  readonly target: string;
  readonly programs: number;
  /** How many of these programs report calls. If 0, there are no statistics. */
  readonly reporting: number;
  /** Each attempt counts. */
  readonly callsPerMinute: number;
  /** Counts calls that found no instance, could not reach it, or got a server error. */
  readonly errorsPerMinute: number;
  readonly meanUs: number;
  readonly slowestUs: number;
  /** At most 16, those with the most errors and calls first. Calls without a version count only in the totals. */
  readonly versions: readonly VersionFigures[];
}

export interface VersionFigures extends Pick<MapArrow, 'callsPerMinute' | 'errorsPerMinute' | 'meanUs' | 'slowestUs'> {
  readonly version: string;
}

export interface MapRead {
  readonly header: Header;
  /** Edges sorted by caller, then by service. Only those between services that you may read. */
  readonly arrows: readonly MapArrow[];
  /** There were too many edges; those with the fewest errors and calls are omitted. */
  readonly truncated: boolean;
  /** Members that did not respond; their clients are missing from the map. */
  readonly silentMembers: readonly string[];
}
