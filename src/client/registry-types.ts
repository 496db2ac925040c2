import type { HealthCheck, InstanceCondition, Elsewhere } from './traffic/condition-types.ts';
import type { ClientError } from './client-error.ts';
import type { RouteMark } from '../domain/routing/route-parts.ts';

/** Options that every method accepts. */
export interface CallOptions {
  /** Aborting it rejects a call with CANCELLED, and closes a watch, view, resolver, session or keeper. */
  readonly signal?: AbortSignal | undefined;
}

/** The status that an instance reports. `unrecognised`: a value of a newer version. */
export type InstanceStatus = 'starting' | 'up' | 'draining' | 'down' | 'unrecognised';

export interface Endpoint {
  readonly name: string;
  /** `grpc`, `http`, ... */
  readonly protocol: string;
  /** An IP literal without brackets, or a host name. */
  readonly address: string;
  readonly port: number;
}

/** Identifies an instance. */
export interface InstanceKey {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** The name by which callers find the instance, such as `web`. */
  readonly service: string;
  /** Unique within the service. */
  readonly id: string;
}

/** An instance key with its namespace filled in, as in responses. */
export type WholeKey = Readonly<Record<keyof InstanceKey, string>>;

/** The registration data of one service instance. Limits: proto/rollcall/v1/instance.proto. */
export interface InstanceInput extends InstanceKey {
  /** 1 to 16, names unique. */
  readonly endpoints: readonly Endpoint[];
  /** Such as `1.4.0`. Routes and filters select by it. */
  readonly version?: string | undefined;
  /** 0 to 1,000,000; default 100. */
  readonly weight?: number | undefined;
  /** Labels by which callers can filter. */
  readonly tags?: readonly string[] | undefined;
  /** Keys and values that callers can read, and filter by. */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
  readonly region?: string | undefined;
  /** Callers in the same zone prefer this instance. */
  readonly zone?: string | undefined;
  /** Default `up`. */
  readonly status?: Exclude<InstanceStatus, 'unrecognised'> | undefined;
  /** How the members find out whether the instance works. Default: they do not check. */
  readonly check?: HealthCheck | undefined;
  /** Further checks, at most 63. The instance is failing if any of its checks fails. */
  readonly moreChecks?: readonly HealthCheck[] | undefined;
  /** Registration data of the Consul API, as JSON. Send it back unchanged. */
  readonly consul?: string | undefined;
}

/** Only the port of an endpoint is required: the member chooses the rest. */
export type EndpointInput = Pick<Endpoint, 'port'> & { readonly [Name in keyof Endpoint]?: Endpoint[Name] | undefined };

/**
 * The input of `register`. Only the service and an endpoint's port are required. The address defaults to the caller's,
 * unless caller and member share a machine that others can reach. The id defaults to address:port.
 */
export interface Registration extends Omit<InstanceInput, 'id' | 'endpoints'> {
  readonly id?: string | undefined;
  /** 1 to 16, names unique. */
  readonly endpoints: readonly EndpointInput[];
}

/** An instance for a session. Unlike in `register`, the id and address are required. */
export interface SessionInstance extends Omit<InstanceInput, 'endpoints'> {
  /** 1 to 16. Default of `name`: `main`, and of `protocol`: `tcp`. */
  readonly endpoints: readonly (Pick<Endpoint, 'address'> & EndpointInput)[];
}

/** A registered instance. The client never changes the object. */
export interface Instance {
  readonly namespace: string;
  readonly service: string;
  readonly id: string;
  readonly endpoints: readonly Endpoint[];
  readonly version: string;
  readonly weight: number;
  readonly tags: readonly string[];
  readonly metadata: Readonly<Record<string, string>>;
  readonly region: string;
  readonly zone: string;
  readonly status: InstanceStatus;
  /** As registered. */
  readonly check?: HealthCheck;
  /** Additional checks, as registered. */
  readonly moreChecks?: readonly HealthCheck[];
  /** Only for Consul's interface, as JSON. */
  readonly consul?: string;
  /** Its own status is `up`, its check does not fail, and no operator has drained it. */
  readonly callable: boolean;
  /** Its failing check or drain; absent if there is neither. */
  readonly condition?: InstanceCondition;
  /** Its part in the route of its service. Absent: the service has no route. */
  readonly route?: RouteMark;
  /** The percentage of its full share during its warm-up. Absent: it is warm. */
  readonly warmUpPercent?: number;
  /** Only in watches with `cluster` or `fallback`. */
  readonly elsewhere?: Elsewhere;
  /** The revision of its last registration. Pass it to update or deregister only this one. */
  readonly incarnation: number;
  readonly createRevision: number;
  readonly modifyRevision: number;
  /** Unix milliseconds by the clock of the leader at that time. */
  readonly createTimeMs: number;
  readonly modifyTimeMs: number;
  /** 0: persistent. */
  readonly leaseId: number;
}

export type Consistency = 'linearizable' | 'stale';

/** A response's freshness, and the member that sent it. */
export interface Header {
  readonly revision: number;
  /** Id of the member that responded. */
  readonly member: string;
  /** The cluster that the revision belongs to. A new cluster at the same addresses has another id. */
  readonly clusterId: string;
  readonly consistency: Consistency;
  /** The maximum staleness of the response; 0 if linearizable. */
  readonly ageMs: number;
}

/** How long an instance stays: with its own lease, with an existing one, or until it is deregistered. */
export type Lifetime = { readonly ttlMs: number } | { readonly leaseId: number } | { readonly persistent: true };

export interface RegisterOptions extends CallOptions {
  readonly instance: InstanceInput;
  /** How long it stays: under a new lease, under an existing one, or until it is deregistered. */
  readonly lifetime: Lifetime;
  /** Register only if the id is not registered; otherwise ALREADY_REGISTERED. */
  readonly ifAbsent?: boolean | undefined;
  /** Register only if this is the current incarnation; otherwise SUPERSEDED. */
  readonly ifIncarnation?: number | undefined;
}

/** Like RegisterOptions, but the instance's id and endpoint details are optional. */
export interface RegistrationOptions extends Omit<RegisterOptions, 'instance'> {
  readonly instance: Registration;
}

export interface Registered {
  readonly header: Header;
  /** As given, or as the member chose it. */
  readonly id: string;
  /** As given, or as the member completed them. */
  readonly endpoints: readonly Endpoint[];
  readonly incarnation: number;
  /** 0 for a persistent instance. */
  readonly leaseId: number;
  readonly ttlMs: number;
  /** The id was already registered and has been taken over. */
  readonly replaced: boolean;
}

/** One instance of a batch, with conditions of its own. */
export interface BatchInstance extends InstanceInput {
  /** Register only if the id is not registered; otherwise ALREADY_REGISTERED. */
  readonly ifAbsent?: boolean | undefined;
  /** Register only if this is the current incarnation; otherwise SUPERSEDED. */
  readonly ifIncarnation?: number | undefined;
  /** Only with `persistent`: leave an instance unchanged if it is already persistent with exactly this content. */
  readonly keepEqual?: boolean | undefined;
}

export interface BatchRegisterOptions extends CallOptions {
  /** 1 to 1,000, each with a different key; 1 MiB in total. */
  readonly instances: readonly BatchInstance[];
  /** Applies to all instances. With `ttlMs` they share one new lease. */
  readonly lifetime: Lifetime;
}

export interface BatchRegistered {
  /** Its revision is that of all instances that were registered. */
  readonly header: Header;
  /** 0 for persistent instances. */
  readonly leaseId: number;
  readonly ttlMs: number;
  /** One per instance, in the same order. `replaced`: the id was already registered and has been taken over. */
  readonly results: readonly {
    readonly status: 'registered' | 'replaced' | 'kept' | 'unrecognised';
    readonly incarnation: number;
  }[];
}

export interface UpdateOptions extends CallOptions {
  /** The whole new content. */
  readonly instance: InstanceInput;
  /** From the result of `register`. */
  readonly incarnation: number;
  /**
   * Update only if the instance has not changed since this revision, the `modifyRevision` that you read; otherwise
   * CHANGED_MEANWHILE. Default 0: no condition.
   */
  readonly ifModifyRevision?: number | undefined;
}

export interface SetStatusOptions extends InstanceKey, CallOptions {
  /** `up` lets it get calls. With `starting`, `draining` or `down`, it only stays registered. */
  readonly status: Exclude<InstanceStatus, 'unrecognised'>;
  /** Only this incarnation. Default 0: any. */
  readonly incarnation?: number | undefined;
}

export interface Updated {
  readonly header: Header;
  /** False if the content was already the same. */
  readonly changed: boolean;
}

export interface DeregisterOptions extends InstanceKey, CallOptions {
  /** Only this incarnation. Default 0: any. */
  readonly incarnation?: number | undefined;
  /** Shown to watchers; at most 256 bytes. */
  readonly reason?: string | undefined;
}

export interface GrantLeaseOptions extends CallOptions {
  /** How long the lease lives without a renewal, ms. */
  readonly ttlMs: number;
}

export interface RevokeLeaseOptions extends CallOptions {
  readonly leaseId: number;
  /** Shown to watchers; at most 256 bytes. */
  readonly reason?: string | undefined;
}

export interface RenewLeaseOptions extends CallOptions {
  readonly leaseId: number;
  /** The cluster that granted it, if another one could have the same addresses. Default: not checked. */
  readonly clusterId?: string | undefined;
}

export interface LeaseRenewed {
  /** The time to live starts again. */
  readonly ttlMs: number;
}

export interface Deregistered {
  readonly header: Header;
  readonly existed: boolean;
}

export interface LeaseGranted {
  readonly header: Header;
  readonly leaseId: number;
  readonly ttlMs: number;
}

export interface LeaseRevoked {
  readonly header: Header;
  readonly existed: boolean;
  /** Instances that the lease held. */
  readonly instances: number;
}

export interface ReadOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** Default `linearizable`. */
  readonly consistency?: Consistency | undefined;
  /** Wait until the member has applied this revision, to see your own writes even with `stale`. */
  readonly minRevision?: number | undefined;
}

export type MetadataCondition =
  | { readonly key: string; readonly equals: string }
  /** One of 1 to 16 values. */
  | { readonly key: string; readonly in: readonly string[] }
  | { readonly key: string; readonly exists: true };

/** Selects instances: every condition that is set must match. */
export interface InstanceFilter {
  /** The instance has all of these tags. At most 16. */
  readonly tags?: readonly string[] | undefined;
  /** All of these conditions match. At most 16. */
  readonly metadata?: readonly MetadataCondition[] | undefined;
  /** As in `>=1.4.0 <2.0.0` or `^1.2`; instances without a semantic version do not match. */
  readonly versionRange?: string | undefined;
  /** One of these, at most 16; none: any. */
  readonly zones?: readonly string[] | undefined;
  readonly regions?: readonly string[] | undefined;
  /** One of these; none: any. `up` also matches instances without a status. */
  readonly statuses?: readonly Exclude<InstanceStatus, 'unrecognised'>[] | undefined;
  /** One of these, at most 64; none: any. */
  readonly ids?: readonly string[] | undefined;
  /** A single endpoint must match all three lists, each with at most 16 items. An empty list matches any. */
  readonly addresses?: readonly string[] | undefined;
  readonly ports?: readonly number[] | undefined;
  readonly protocols?: readonly string[] | undefined;
  /**
   * Only callable instances. Applies per instance, so the result may be empty; `resolve` then returns those excluded
   * only by a failing check.
   */
  readonly callable?: boolean | undefined;
  /** Leaves out instances that match any of these, for example all canaries. At most 4. */
  readonly except?: readonly Omit<InstanceFilter, 'except'>[] | undefined;
}

export interface DiscoverOptions extends ReadOptions {
  readonly service: string;
  /** Only matching instances. */
  readonly filter?: InstanceFilter | undefined;
  /** Instances per page. Default 0: as many as fit. */
  readonly pageSize?: number | undefined;
}

/** Fields of a result assembled from several pages. */
export interface Paged {
  /** The header of the last page. */
  readonly header: Header;
  readonly firstRevision: number;
  /** All pages have the same revision. If not, `discoverStream` gives a result as of one revision. */
  readonly exact: boolean;
}

export interface Discovered extends Paged {
  /** False if the service is unknown: it has no instances, and the history has none either. */
  readonly known: boolean;
  /** In byte order of their ids. */
  readonly instances: readonly Instance[];
}

export interface DiscoverStreamOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** Default: all services of the namespace. */
  readonly service?: string | undefined;
  /** Without `service`: only services whose names start with this. */
  readonly servicePrefix?: string | undefined;
  readonly filter?: InstanceFilter | undefined;
  /** Default `linearizable`. */
  readonly consistency?: Consistency | undefined;
  /** Timeout for the call with its retries, ms; default: the `callTimeoutMs` of the client. */
  readonly timeoutMs?: number | undefined;
}

/** A result as of one revision, of any size. */
export interface DiscoveredCut {
  readonly header: Header;
  /** The revision of all instances. A watch with `since` continues after it. */
  readonly revision: number;
  readonly instances: readonly Instance[];
}

export interface ListServicesOptions extends ReadOptions {
  readonly prefix?: string | undefined;
  readonly pageSize?: number | undefined;
}

export interface ServiceSummary {
  readonly namespace: string;
  readonly service: string;
  readonly instances: number;
  readonly modifyRevision: number;
}

export interface ServicesListed extends Paged {
  readonly services: readonly ServiceSummary[];
}

export interface ListNamespacesOptions extends Omit<ReadOptions, 'namespace'> {
  readonly prefix?: string | undefined;
  readonly pageSize?: number | undefined;
}

export interface NamespacesListed extends Paged {
  /** With at least one service that has instances. */
  readonly namespaces: readonly { readonly namespace: string; readonly services: number }[];
}

export interface WatchOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** Default: all services of the namespace. */
  readonly service?: string | undefined;
  /** Without `service`: only services whose names start with this. */
  readonly servicePrefix?: string | undefined;
  /** Only matching instances. If an instance stops matching, the watch reports `leaves`. */
  readonly filter?: InstanceFilter | undefined;
  /** Needs `service`: its instances in this other cluster. Each change comes as a reset. */
  readonly cluster?: string | undefined;
  /** Like `cluster`, for all fallback clusters of `service`. The keys of `instances` then begin with the cluster. */
  readonly fallback?: boolean | undefined;
  /** Declares that you split traffic according to `Instance.route`. `rollcall route` lists watchers that do not. */
  readonly obeysRoutes?: boolean | undefined;
  /** Acknowledge what the reader has applied: every batch except the current one. Default true. */
  readonly acks?: boolean | undefined;
  /** Continue after this revision, the `to` of a batch of an earlier watch. Default 0: start with a snapshot. */
  readonly since?: number | undefined;
  /**
   * The cluster that `since` belongs to: `header.clusterId` of the same batch, or `Watch.clusterId` with
   * `Watch.revision`. If another cluster responds, the watch starts with a reset. Default: not checked, and a revision
   * of another cluster is treated as one of this cluster.
   */
  readonly clusterId?: string | undefined;
  /** Applies to the first snapshot. Default `linearizable`. */
  readonly consistency?: Consistency | undefined;
  /** End after the snapshot, or with `since` after all changes until now. */
  readonly once?: boolean | undefined;
  /** Also deliver a progress batch when nothing has changed for this long, ms, at least 100. Default: none. */
  readonly progressIntervalMs?: number | undefined;
  /** Fail if the first batch does not arrive within this time, ms. Default: wait without limit. */
  readonly firstBatchTimeoutMs?: number | undefined;
  /** The stream broke, or the member could not continue. The watch resumes by itself. */
  readonly onInterrupted?: ((error: ClientError) => void) | undefined;
}

/** `unspecified` in a coalesced batch. */
export type RemovalCause = 'deregistered' | 'lease-expired' | 'lease-revoked' | 'unspecified' | 'unrecognised';

export type WatchEvent =
  | { readonly kind: 'put'; readonly revision: number; readonly instance: Instance }
  | {
      readonly kind: 'delete';
      readonly revision: number;
      readonly key: WholeKey;
      readonly incarnation: number;
      readonly cause: RemovalCause;
      readonly reason: string;
    }
  /** The instance still exists but no longer matches the filter of the watch. */
  | {
      readonly kind: 'leaves';
      readonly revision: number;
      readonly key: WholeKey;
      readonly incarnation: number;
    };

/**
 * One step of a watch.
 * `snapshot` and `reset`: puts of all instances as of `to`; replace what you have.
 * `delta`: the changes after `from`, which is the `to` of the previous batch, up to `to`.
 * `progress`: nothing changed up to `to`.
 */
export interface WatchBatch {
  readonly kind: 'snapshot' | 'delta' | 'reset' | 'progress';
  readonly from: number;
  readonly to: number;
  readonly events: readonly WatchEvent[];
  readonly header: Header;
  /**
   * A delta for a slow reader: it has each changed instance once, as of `to`. `delete` and `leaves` have no incarnation
   * (0) and no cause, and may name instances that the reader never received.
   */
  readonly coalesced: boolean;
  /** @internal */
  readonly hasFallbacks?: true;
}

/** How one instance of a watched set changed. */
export type SetChange =
  | { readonly kind: 'put'; readonly instance: Instance; readonly before: Instance | undefined }
  | { readonly kind: 'removed'; readonly before: Instance };

export interface WatchedSetOptions extends CallOptions, Pick<WatchOptions, 'cluster' | 'fallback' | 'obeysRoutes'> {
  /**
   * Called with each batch while some service of the cluster has a fallback.
   * @internal
   */
  readonly onFallbacks?: (() => void) | undefined;
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  /** Default: all services of the namespace. */
  readonly service?: string | undefined;
  readonly servicePrefix?: string | undefined;
  readonly filter?: InstanceFilter | undefined;
  /** Applies to the first snapshot. Default `linearizable`. */
  readonly consistency?: Consistency | undefined;
  /** How often an unchanged set is confirmed, ms, at least 100; default 5,000. Normally `ageMs` stays below it. */
  readonly progressIntervalMs?: number | undefined;
  /** Fail if the first set does not arrive within this time, ms. Default: wait without limit. */
  readonly firstBatchTimeoutMs?: number | undefined;
  /** Called after the set has changed, with all instances that differ; the first time with all instances. */
  readonly onChange?: ((changes: readonly SetChange[]) => void) | undefined;
  /** The stream broke. The set stays the same and gets older until the watch has resumed by itself. */
  readonly onInterrupted?: ((error: ClientError) => void) | undefined;
  /** Called once if the watch cannot continue: the set no longer changes. */
  readonly onFailed?: ((error: ClientError) => void) | undefined;
}
