import type { ViewMatcher } from '../../../core/filter/types.ts';
import type { CheckReport } from '../../health/types.ts';
import type { Drain, DrainSelector } from '../../../core/state-machine/codecs/condition-codec.ts';
import type { ServiceName } from '../../../core/state-machine/interfaces.ts';
import type { Policy, PolicyRecord } from '../../../core/state-machine/tables/policy-table.ts';
import type { RoutedEndpoint } from '../../routing/candidate.ts';
import type { Freshness } from '../fresh-state.ts';
import type { RemoteReport } from '../../routing/remote-types.ts';
import type { Header, WithHeader } from '../types.ts';
import type { GuardRequest } from '../../rollout/start-guard.ts';
import type * as wire from '../../../gen/responses.ts';

export interface ResolveRequest extends ServiceName, Freshness {
  /** Name of the endpoint; '': any. */
  readonly endpoint: string;
  /** The endpoint's protocol; '': any. */
  readonly protocol: string;
  /** The caller's zone; '' if unknown. */
  readonly zone: string;
  readonly countMax: number;
  /** Seed for a stable choice of instances; '': a random order each time. */
  readonly caller: string;
  readonly matcher: ViewMatcher;
  /** As in ClusterQuery. */
  readonly cluster?: string;
}

export interface ResolveResult {
  readonly header: Header;
  readonly endpoints: readonly RoutedEndpoint[];
  /** The result includes instances with failing checks. */
  readonly degraded: boolean;
  readonly known: boolean;
  /** Instances that match the request. */
  readonly registered: number;
  /** Matching instances that are callable. */
  readonly callable: number;
  /** Set if the request names a cluster. */
  readonly place?: { readonly cluster: string; readonly gateway: string; readonly isStale: boolean };
}

/** Where the calls to a service with a fallback go. */
export type FallbackReport = wire.FallbackReport;

export interface ListRemotesResult {
  readonly header: Header;
  readonly clusterName: string;
  readonly remotes: readonly RemoteReport[];
  readonly active: readonly FallbackReport[];
}

export interface ExplainRequest extends ServiceName, Freshness {
  /** '': all instances. */
  readonly id: string;
  readonly pageSize: number;
  readonly afterId: string;
}

export interface InstanceReport extends Omit<wire.InstanceReport, 'instance' | 'checks'> {
  /** Encoded InstanceView. It belongs to the state: do not change it. */
  readonly view: Uint8Array;
  readonly checks: readonly (CheckReport & { readonly member: string })[];
}

export interface ExplainResult {
  readonly header: Header;
  readonly known: boolean;
  readonly instances: readonly InstanceReport[];
  readonly more: boolean;
  readonly degraded: boolean;
  readonly drains: readonly Drain[];
  readonly fallback?: FallbackReport;
  readonly expiry?: wire.ExpiryReport;
}

export interface DrainRequest extends ServiceName {
  readonly selector: DrainSelector;
  readonly reason: string;
  /** 0: until it is ended. */
  readonly ttlMs: number;
  readonly force?: boolean;
}

export type DrainResponse = WithHeader<wire.DrainResponse>;

export type UndrainRequest = Omit<DrainRequest, 'force' | 'ttlMs'>;

export type UndrainResponse = WithHeader<wire.UndrainResponse>;

export interface SetPolicyRequest extends ServiceName {
  /** An empty one removes the policy of its kind. */
  readonly policy: Policy;
  readonly reason: string;
  /** Only with a route. */
  readonly guard?: GuardRequest | undefined;
  readonly ifRevision?: number | undefined;
}

export type SetPolicyResponse = WithHeader<wire.SetPolicyResponse>;

export interface GetRolloutResponse extends Omit<WithHeader<wire.GetRolloutResponse>, 'policy'> {
  readonly policy: PolicyRecord | undefined;
}

/** The service '' stands for all services of all namespaces. */
export interface ListPoliciesRequest extends ServiceName, Freshness {
  readonly history: boolean;
}

export interface ListPoliciesResponse extends Omit<WithHeader<wire.ListPoliciesResponse>, 'policies'> {
  readonly policies: readonly PolicyRecord[];
}

export interface ListWatchersRequest extends ServiceName {
  /** Only watchers that have not acknowledged this revision; 0: all. */
  readonly behindRevision: number;
}

/** Lists its fields, since members exchange it as a positional record. */
export type Watcher = Pick<wire.Watcher, 'identity' | 'origin' | 'acknowledgedRevision' | 'obeysRoutes'>;

/** A front end whose clients cache the instances of services. */
export interface WatcherSource {
  progressOf(namespace: string, service: string): Iterable<Watcher>;
}

export type ListWatchersResponse = WithHeader<wire.ListWatchersResponse>;
