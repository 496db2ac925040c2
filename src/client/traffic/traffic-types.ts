import type { CheckFailure, DrainScope, Drain } from './condition-types.ts';
import type { CallOptions, Header, Instance, InstanceFilter, InstanceKey, ReadOptions } from '../registry-types.ts';
import type { FallbackReport } from './remote-types.ts';
import type { MissingState } from '../../domain/routing/callable-set.ts';

export type {
  HealthCheck,
  CheckFailure,
  DrainScope,
  DrainSelector,
  Drain,
  InstanceCondition,
} from './condition-types.ts';

export interface ResolveOptions extends ReadOptions {
  /** Only endpoints with this name. */
  readonly endpoint?: string | undefined;
  /** Only endpoints with this protocol. */
  readonly protocol?: string | undefined;
  /** Your own zone: its instances come first. */
  readonly zone?: string | undefined;
  /** At most this many instances. Default and maximum 1,000. */
  readonly limit?: number | undefined;
  /** Any string that identifies you: the same caller gets the same order. Default: the order varies. */
  readonly caller?: string | undefined;
  /** Only matching instances. */
  readonly filter?: InstanceFilter | undefined;
  /** Another cluster. Default: this one, with the fallback of the service. */
  readonly cluster?: string | undefined;
}

/** Where to call one instance. */
export interface ResolvedEndpoint {
  /** Id of the instance. */
  readonly id: string;
  /** An IP literal without brackets, or a host name. */
  readonly address: string;
  readonly port: number;
  readonly protocol: string;
  /** The endpoint's name. */
  readonly name: string;
  readonly weight: number;
  readonly zone: string;
  readonly version: string;
  /** The remote cluster; absent if local. It also prefixes `id` and `zone`, as in `eu/web-1`. */
  readonly cluster?: string;
}

export interface RoutedEndpoint extends ResolvedEndpoint {
  /** 0: it gets calls. Higher: it is a standby. */
  readonly priority: number;
  /** Millionths of the calls within its priority, with routes, zones and weights applied. Older members send 0. */
  readonly share: number;
}

export interface Resolved {
  /** Set with `cluster`: `stale` if it is unreachable, and its gateway if instances are not called directly. */
  readonly place?: { readonly cluster: string; readonly stale: boolean; readonly gateway: string };
  readonly header: Header;
  /** One per instance, the best first. */
  readonly endpoints: readonly RoutedEndpoint[];
  /** Includes instances with failing checks, because no others are callable, or too few for the route. */
  readonly degraded: boolean;
  /** False if the service is unknown: it has no instances, and the history has none either. */
  readonly known: boolean;
  /** Instances that match the request, and how many of them are callable. */
  readonly registered: number;
  readonly callable: number;
}

export interface ExplainOptions extends ReadOptions {
  /** Only this instance. */
  readonly id?: string | undefined;
}

/** One instance, with all that decides whether it is called. */
export interface InstanceReport {
  readonly instance: Instance;
  /** Absent if it is persistent, or if no leader responds. */
  readonly lease?: {
    readonly ttlMs: number;
    /** Since the last renewal, or since the present leader took over. */
    readonly ageMs: number;
  };
  /** One result per member that checks the instance. */
  readonly checks: readonly {
    readonly member: string;
    /** Since its last check. */
    readonly ageMs: number;
    /** The last check's failure. A single failure does not yet mark the instance as failing. */
    readonly failure?: CheckFailure;
    /** Why the member will not check the address, in which case the instance counts as working; otherwise ''. */
    readonly refused: string;
    /** The status code that failed an HTTP check, if you may operate the service. */
    readonly httpStatus?: number;
  }[];
}

export interface Explained {
  /** The header of the last page. */
  readonly header: Header;
  /** False if the service is unknown. */
  readonly known: boolean;
  /** In byte order of their ids. */
  readonly instances: readonly InstanceReport[];
  /** Too few instances are callable, so `resolve` returns failing or missing ones. */
  readonly degraded: boolean;
  /** All drains of the service, also those that cover no instance now. */
  readonly drains: readonly Drain[];
  /** Absent: the service has no fallback. */
  readonly fallback?: FallbackReport;
  /** Absent: there is neither a mass expiry nor a missing instance. */
  readonly expiry?: {
    /** Instances lost in a mass expiry, or 0. */
    readonly expired: number;
    /** Expired instances that the fail-open policy `full` keeps. */
    readonly missing: number;
    /** The first 100 of them, or the requested one. */
    readonly instances: readonly {
      readonly id: string;
      readonly address: string;
      readonly port: number;
      readonly expiryTimeMs: number;
      readonly state: MissingState | 'unrecognised';
      /** Routing answers without a fallback include it. */
      readonly called: boolean;
    }[];
  };
}

export interface DrainOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  readonly selector: DrainScope;
  /** The reason for the drain; at most 256 bytes. */
  readonly reason?: string | undefined;
  /** How long it lasts, 1,000 to 31,536,000,000 (a year). Default: until `undrain`. */
  readonly ttlMs?: number | undefined;
  /** Drains what registers later, although no instance matches now. Otherwise that fails with UNKNOWN_INSTANCE. */
  readonly force?: boolean | undefined;
}

export interface Drained {
  /** Watchers that have acknowledged its revision do not call the instances any more. */
  readonly header: Header;
  /** How many instances are covered now. */
  readonly instances: number;
  /** After a recent restore, callers may keep unregistered instances. Only a drain of their id or service reaches those. */
  readonly missesKept?: true;
}

export type UndrainOptions = Omit<DrainOptions, 'force' | 'ttlMs'>;

export interface Undrained {
  readonly header: Header;
  readonly existed: boolean;
}

export interface ListWatchersOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** Only watchers that have not acknowledged this revision yet. Default: all. */
  readonly behindRevision?: number | undefined;
}

export interface Watcher {
  /** The member that serves it. */
  readonly member: string;
  readonly identity: string;
  /** Its address and port. */
  readonly origin: string;
  /** The last revision that it has acknowledged; 0: none. */
  readonly acknowledgedRevision: number;
  /** The watcher has declared that it applies routes. */
  readonly obeysRoutes: boolean;
}

/** A caller that has read a service's instances without a watch, and so cannot acknowledge changes. */
export interface RecentCaller {
  /** `consul`, `dns` or `resolve`. */
  readonly via: string;
  readonly identity: string;
  /** Without a port. For DNS, that of the resolver. */
  readonly address: string;
  /** The time since its last query. */
  readonly ageMs: number;
}

export interface WatchersListed {
  readonly header: Header;
  /** At most 1,000 of each member. */
  readonly watchers: readonly Watcher[];
  /** Members that did not respond: their watchers are unknown. */
  readonly silentMembers: readonly string[];
  /** Only without `behindRevision`: at most 100 callers of the last 15 minutes, the most recent first. */
  readonly recentCallers: readonly RecentCaller[];
  /** False if that list is full, or a member is too old or did not respond. */
  readonly recentCallersComplete: boolean;
}

export interface ReportHealthOptions extends InstanceKey, CallOptions {
  /** True reports a failure. Default false. */
  readonly failing?: boolean | undefined;
  /** Only this incarnation. Default 0: any. */
  readonly incarnation?: number | undefined;
}

export interface HealthReported {
  /** Report again within this time. */
  readonly ttlMs: number;
}
