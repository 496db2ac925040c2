/** A service that has lost most of its instances to expiry, or whose callers get failing ones. */
export interface ServiceOutage {
  readonly namespace: string;
  readonly service: string;
  readonly registered: number;
  /** Instances lost in a mass expiry, or 0. */
  readonly expired: number;
  /** Expired instances that `fail-open full` keeps for callers. */
  readonly missing: number;
  /** Instances that are called although their checks fail. */
  readonly failing: number;
  /** The service has the fail-open policy `checks`, which is the default. */
  readonly hasDefaultPolicy: boolean;
}
