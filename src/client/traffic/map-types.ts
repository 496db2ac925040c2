import type { CallOptions, Header } from '../types.ts';

export interface MapOptions extends CallOptions {
  /** Of `service`. Default `default`. */
  readonly namespace?: string | undefined;
  /** Only the arrows from and to this service. Default: all, of all namespaces. */
  readonly service?: string | undefined;
}

/** All programs of one caller that follow one service. The figures are those of their last reports. */
export interface MapArrow {
  /** `namespace/service`; '': the member knows only `identity`. */
  readonly caller: string;
  /** Such as `cert:shop` or `anonymous`; '' if there is a `caller`. */
  readonly identity: string;
  /** The service that is called, as `namespace/service`. */
  readonly target: string;
  readonly programs: number;
  /** Those of them that count their calls. With 0, nothing is known about calls. */
  readonly reporting: number;
  /** Each attempt counts. */
  readonly callsPerMinute: number;
  /** There was no instance, it was not reached, or it has answered with an error of its own. */
  readonly errorsPerMinute: number;
  readonly meanUs: number;
  readonly slowestUs: number;
}

export interface MapRead {
  readonly header: Header;
  /** By caller, then by service. Only those between services that you may read. */
  readonly arrows: readonly MapArrow[];
  /** There are too many: those with the fewest errors and calls are left out. */
  readonly truncated: boolean;
  /** Their clients are missing. */
  readonly silentMembers: readonly string[];
}
