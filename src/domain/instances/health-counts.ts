/** Instances by state. The rest of `registered` is starting or stopping. */
export interface HealthCounts {
  readonly registered: number;
  readonly callable: number;
  /** Instances that fail a check or report that they are down, and are not drained. */
  readonly failing: number;
  readonly drained: number;
}

/** What a list of services shows beside the counts. Each list has at most `serviceDetailsMax` entries. */
export interface ServiceDetails extends Pick<HealthCounts, 'drained' | 'failing'> {
  readonly versions: readonly (HealthCounts & { readonly version: string })[];
  /** The failing instances, grouped. `failure` is a rollcall.v1.CheckFailure, or 0 for the status DOWN. */
  readonly failures: readonly {
    readonly host: string;
    readonly zone: string;
    readonly failure: number;
    readonly instances: number;
  }[];
}

export const serviceDetailsMax = 16;
