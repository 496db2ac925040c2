/** Selects instances. Every condition that is set must hold, and each instance is evaluated independently. */
export interface InstanceFilter {
  /** Each must be among the instance's tags. Sorted by code unit, without repeats, like all lists here. */
  readonly tags: readonly string[];
  readonly metadata: readonly MetadataCondition[];
  /** As the client wrote it; '' for any version. Parsed by `parseVersionRange` when it was checked. */
  readonly versionRange: string;
  /** The instance must be in one of these zones. An empty list matches any. */
  readonly zones: readonly string[];
  readonly regions: readonly string[];
  readonly statuses: readonly InstanceStatus[];
  readonly ids: readonly string[];
  /** A single endpoint must match `addresses`, `ports` and `protocols`. An empty list matches any. */
  readonly addresses: readonly string[];
  readonly ports: readonly number[];
  readonly protocols: readonly string[];
  /** Requires that the instance is up, not failing its check, and not drained. */
  readonly callable: boolean;
  /** Excludes instances that match any of these filters. */
  readonly except: readonly InstanceFilter[];
}

/** An instance that reports no status is UP. */
export type InstanceStatus = 'STARTING' | 'UP' | 'DRAINING' | 'DOWN';

export type MetadataCondition =
  | { readonly key: string; readonly operator: 'equals' | 'in'; readonly values: readonly string[] }
  | { readonly key: string; readonly operator: 'exists' };

/**
 * A compiled filter. Matches encoded InstanceViews and decodes only the fields that it needs. It is pure, so watches
 * can share it.
 */
export interface ViewMatcher {
  /** Equivalent filters have equal keys, so their watches share batches. '' for the filter that matches all. */
  readonly key: string;
  /** The filter tests tags or metadata, which may name a role. Default: false. */
  readonly mayNameRole?: boolean;
  /** @param view An encoded rollcall.v1.InstanceView that was checked when it came in. */
  matches(view: Uint8Array): boolean;
}
