import type { FailOpenMode } from '../../domain/routing/callable-set.ts';
import type { Guard } from '../../domain/routing/guarded-route.ts';
import type { ZoneMode } from '../../domain/routing/zone-loads.ts';
import type { CallOptions, Consistency, Header } from '../registry-types.ts';
import type { Fallback } from './remote-types.ts';

export type { FailOpenMode, Guard, ZoneMode };
export type { VersionShare } from '../../domain/routing/guarded-route.ts';
export type { RouteMark } from '../../domain/routing/route-parts.ts';

/** Gives the named versions their percentages of the calls to a service. All other versions share the rest. */
export interface Route {
  /** At most 8, with at most 100 percent together. */
  readonly shares: readonly { readonly version: string; readonly percent: number }[];
  /** After this time the route is reported as overdue, and stays in force. 1,000 to a year; default 7 days. */
  readonly reviewAfterMs?: number | undefined;
}

/** Names the secrets with which Envoy and proxyless gRPC clients reach a service. Their bootstraps define them. */
export interface ServiceTls {
  /** The certificate authority that signed the instances' certificates. */
  readonly trust: string;
  /** The caller's client certificate. Default: none. */
  readonly certificate?: string | undefined;
  /** The certificate of an instance must have one of these names; at most 4. Default: any name. */
  readonly names?: readonly string[] | undefined;
}

/** Makes the leader roll a version back if its calls are clearly worse than those of the others. */
export interface GuardOptions {
  /** The route must give it a share. With 100, the guard ends as `promoted`. */
  readonly version: string;
  /** The identities whose reports count, at most 8. Default: those of the guard that it continues, or else all. */
  readonly reporters?: readonly string[] | undefined;
  /** The rising percentages of a rollout, ending with 100. The route then names only `version`; members add the rest. */
  readonly steps?: readonly number[] | undefined;
  /** A step passes after this much time with comparable calls. 5 s to a day; default 2 minutes. */
  readonly stepTimeMs?: number | undefined;
  /** It also needs this many calls to the version. Default 100. */
  readonly minCalls?: number | undefined;
  /** You run a check of your own before each next step. Members then reject steps that do not set this. */
  readonly needsCheck?: boolean | undefined;
}

/** Give exactly one policy. `null` removes it. */
export interface SetPolicyOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  readonly route?: Route | null | undefined;
  /** Only with `route`. A route without it ends the present guard. */
  readonly guard?: GuardOptions | undefined;
  /** Only with `route`. Rejects with CHANGED_MEANWHILE unless the present route has this revision; 0: there is none. */
  readonly ifRevision?: number | undefined;
  readonly tls?: ServiceTls | null | undefined;
  /** For a fallback, the service `*` sets the default for the namespace. */
  readonly fallback?: Fallback | null | undefined;
  /** Whether failing instances may be called. The service `*` sets the default for the namespace. */
  readonly failOpen?: FailOpenMode | null | undefined;
  /** The time in which a new instance reaches its full share, 5 s to an hour. */
  readonly warmUpMs?: number | null | undefined;
  /** `prefer` is the default, and so removes the policy. */
  readonly zones?: ZoneMode | null | undefined;
  /** The reason for the change; at most 256 bytes. */
  readonly reason?: string | undefined;
}

export interface PolicySet {
  /** Watchers that have acknowledged its revision know the route. */
  readonly header: Header;
  /** The service had a policy of this kind before. */
  readonly existed: boolean;
  /** The version whose guard this change has ended. */
  readonly endedGuard?: string;
}

export interface ListPoliciesOptions extends CallOptions {
  /** The namespace of `service`. Default: the client's. */
  readonly namespace?: string | undefined;
  /** Default: all services of all namespaces that you may read. */
  readonly service?: string | undefined;
  /** Lists the last 100 policy changes of `service` (required), newest first. A removal is an empty policy. */
  readonly history?: boolean | undefined;
  readonly consistency?: Consistency | undefined;
  readonly minRevision?: number | undefined;
}

/** One policy of a service, with its author. A policy kind from a newer version sets none of the optional fields. */
export interface TrafficPolicy {
  readonly namespace: string;
  readonly service: string;
  readonly route?: Route & { readonly reviewAfterMs: number };
  /** Only with `route`. It stays there after it has ended, until the next change. */
  readonly guard?: Guard;
  /** 0 in a history: it was removed. */
  readonly warmUpMs?: number;
  readonly zones?: ZoneMode;
  /** Null in a history: it was removed. */
  readonly failOpen?: FailOpenMode | null;
  readonly tls?: { readonly trust: string; readonly certificate: string; readonly names: readonly string[] };
  readonly fallback?: { readonly clusters: readonly string[]; readonly atLeast: number };
  readonly identity: string;
  readonly reason: string;
  /** Unix ms. */
  readonly timeMs: number;
  readonly revision: number;
}

export interface PoliciesListed {
  readonly header: Header;
  readonly policies: readonly TrafficPolicy[];
}

export interface RolloutOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
}

/** The route of a service, and what its guard has found. */
export interface Rollout {
  readonly header: Header;
  /** Absent: the service has no route. */
  readonly policy?: TrafficPolicy;
  /** Absent unless its guard is watching. */
  readonly progress?: RolloutProgress;
}

/** What the leader has found since the guard began, or since it became the leader. */
export interface RolloutProgress {
  /**
   * `passed`: the version may get its next share. `suspect`: it looks worse, but that may be chance, or an instance has gone down. `rejecting`: it
   * responds with far more client errors. `failing`: it is clearly worse or keeps crashing, and no other version can take its calls.
   */
  readonly verdict: 'undecided' | 'passed' | 'suspect' | 'rejecting' | 'failing';
  /** Why, for people. */
  readonly detail: string;
  /** The time and the calls to the version that count for the present step. */
  readonly stepMs: number;
  readonly stepCalls: number;
  /** Of all steps. */
  readonly canary: ComparedCalls;
  readonly others: ComparedCalls;
  /** A call that takes longer counts as slow, in microseconds. 0: unknown. */
  readonly slowUs: number;
  /** The error rate, up to 1, from which these calls would probably have stopped the rollout. 0: none. */
  readonly revealedErrorRate: number;
  /** The first 8 identities that have reported calls to the version. */
  readonly reporters: readonly string[];
  /** Up to 8 versions that get calls, but are not compared, since they have appeared after the guard. */
  readonly newerVersions: readonly string[];
}

/** The calls to a guarded version, or to the others. */
export interface ComparedCalls {
  readonly calls: number;
  readonly errors: number;
  /** Calls that were rejected, such as with 404. They are no errors. */
  readonly clientErrors: number;
  /** Successful calls with a known duration, except those to instances that warm up. */
  readonly timedCalls: number;
  readonly slowCalls: number;
  /** The caller gave up before the response had ended. */
  readonly abandoned: number;
}
