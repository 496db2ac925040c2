import type {
  MembershipOperation,
  RecordedMember,
  RecordedMembership,
} from '../../core/replica/membership/cluster-admin.ts';
import type { BackupPart, ReplicaStatus } from '../../core/replica/types.ts';
import type { Identity } from '../auth/identity.ts';
import type { CallSpan } from '../../domain/call-span.ts';
import type { RollcallError } from '../../domain/errors.ts';
import type { Uint64 } from '../../base/encoding/wire-writer.ts';
import type { ViewMatcher } from '../../core/filter/types.ts';
import type { NamespaceSummary, ServiceSummary } from '../../core/state-machine/interfaces.ts';
import type { Enforcement, Role, Rule, Verb } from '../../core/state-machine/tables/access-table.ts';
import type {
  BatchOutcome,
  ChangeEvent,
  InstanceName,
  Lifetime,
  LostInstance,
  SessionOutcome,
} from '../../core/state-machine/types.ts';
import type { WatchSink, WatchSpec } from '../../core/watch/types.ts';
import type { ServiceOutage } from '../../domain/instances/service-outage.ts';
import type * as wire from '../../gen/responses.ts';

/** Who calls and from where, as the front end saw it. */
export interface Caller extends Identity {
  /** Remote address and port, which identify an open connection. */
  readonly origin: string;
  /**
   * The deadline of the call, by the member's monotonic clock, if it has one. The leader gets it too, and proposes
   * nothing after it.
   */
  readonly deadlineMs?: number | undefined;
  /** The caller's address for other machines, if the member can see it. */
  readonly address?: () => string | undefined;
  /** The host and port that the caller has dialled. */
  readonly authority?: () => string | undefined;
  /** Set if the call is traced. */
  readonly span?: CallSpan | undefined;
}

/**
 * A spec that was decoded strictly and whose every field is within its limits. `bytes` is what the client sent, with
 * the metadata in order of its keys.
 */
export interface CheckedSpec {
  readonly name: InstanceName;
  readonly bytes: Uint8Array;
  /** Fields this version does not know; kept in `bytes`, counted in metrics. */
  readonly unknownFields: number;
}

export type Consistency = 'linearizable' | 'stale';

export interface Header extends wire.ResponseHeader {
  readonly consistency: Consistency;
}

/** A generated response whose header is present. The proto files describe its fields. */
export type WithHeader<Response> = Omit<Response, 'header'> & { readonly header: Header };

export interface RegisterRequest {
  readonly spec: CheckedSpec;
  /** The spec as the client sent it, if defaults were added here. */
  readonly asked?: Uint8Array;
  readonly lifetime: Lifetime;
  readonly ifAbsent: boolean;
  readonly ifIncarnation: number;
  readonly requestId: string;
}
export interface RegisterResponse extends Omit<WithHeader<wire.RegisterResponse>, 'instance'> {
  /** The registered spec, if defaults were added here. */
  readonly chosen?: Uint8Array;
}
export interface BatchRegisterItem {
  readonly spec: CheckedSpec;
  readonly ifAbsent: boolean;
  readonly ifIncarnation: number;
  readonly keepEqual: boolean;
}
export interface BatchRegisterRequest {
  readonly items: readonly BatchRegisterItem[];
  readonly lifetime: Lifetime;
  readonly requestId: string;
}
export interface BatchRegisterResponse extends Omit<WithHeader<wire.BatchRegisterResponse>, 'results'> {
  readonly results: readonly BatchOutcome[];
}
export interface UpdateRequest {
  readonly spec: CheckedSpec;
  readonly incarnation: number;
  /** 0: no condition. */
  readonly ifModifyRevision: number;
  readonly requestId: string;
}
export interface SetStatusRequest {
  readonly name: InstanceName;
  /** A rollcall.v1.InstanceStatus. */
  readonly status: number;
  readonly incarnation: number;
  readonly requestId: string;
}
export type UpdateResponse = WithHeader<wire.UpdateResponse>;
export interface DeregisterRequest {
  readonly name: InstanceName;
  readonly incarnation: number;
  readonly requestId: string;
  readonly reason: string;
}
export type DeregisterResponse = WithHeader<wire.DeregisterResponse>;
export interface GrantLeaseRequest {
  readonly ttlMs: number;
  readonly requestId: string;
}
export type GrantLeaseResponse = WithHeader<wire.GrantLeaseResponse>;
export interface RevokeLeaseRequest {
  readonly leaseId: number;
  readonly requestId: string;
  readonly reason: string;
}
export type RevokeLeaseResponse = WithHeader<wire.RevokeLeaseResponse>;
export interface RenewLeaseRequest {
  readonly leaseId: number;
  /** The cluster of the lease; '' if the client does not know it. */
  readonly clusterId: string;
}
export interface GetLeaseRequest {
  readonly leaseId: number;
  readonly consistency: Consistency;
  readonly minRevision: number;
}
export interface GetLeaseResponse extends Omit<WithHeader<wire.GetLeaseResponse>, 'session'> {
  readonly isSession: boolean;
}
export interface RenewResponse extends wire.KeepAliveResult {
  readonly status: 'renewed' | 'unknown' | 'unavailable';
}
export interface DiscoverRequest {
  readonly namespace: string;
  readonly service: string;
  readonly consistency: Consistency;
  readonly minRevision: number;
  /** 0: as many as fit. */
  readonly pageSize: number;
  readonly pageToken: string;
  readonly matcher: ViewMatcher;
}
export interface DiscoverResponse extends Omit<WithHeader<wire.DiscoverResponse>, 'instances'> {
  /** Encoded InstanceViews, in byte order of ids. They belong to the state: do not change them. */
  readonly views: readonly Uint8Array[];
}
export interface ListServicesRequest {
  readonly namespace: string;
  readonly prefix: string;
  readonly consistency: Consistency;
  readonly minRevision: number;
  readonly pageSize: number;
  readonly pageToken: string;
}
export interface ListServicesResponse extends Omit<WithHeader<wire.ListServicesResponse>, 'services'> {
  readonly services: readonly ServiceSummary[];
}
export type ListNamespacesRequest = Omit<ListServicesRequest, 'namespace'>;
export interface ListNamespacesResponse extends Omit<WithHeader<wire.ListNamespacesResponse>, 'namespaces'> {
  readonly namespaces: readonly NamespaceSummary[];
}
export interface ListChangesRequest {
  readonly namespace: string;
  /** '': all services. */
  readonly service: string;
  /** '': of all instances. */
  readonly id: string;
  readonly consistency: Consistency;
  readonly minRevision: number;
  readonly pageSize: number;
  /** 0: the latest. */
  readonly beforeRevision: number;
  readonly timeline?: boolean;
}
export interface ListChangesResponse extends Omit<WithHeader<wire.ListChangesResponse>, 'changes'> {
  /** The latest first. */
  readonly changes: readonly ChangeEvent[];
}

export interface WatchCreateRequest extends Omit<WatchSpec, 'linearizable' | 'replaces'> {
  /** The cluster of `resumeRevision`; '' if the client does not know it. */
  readonly clusterId: string;
  readonly consistency: Consistency;
  /** Follow the service in this other cluster. */
  readonly cluster?: string;
  /** Follow it in the clusters of its fallback. */
  readonly fallback?: boolean;
}

/**
 * One client's watch stream. `create` returns at once; an error of one watch ends that watch. If the id is in use, the
 * existing watch ends too. If the client does not read the ends of its watches, `create` throws RollcallError
 * OVERLOADED, and the front end ends the stream.
 */
export interface WatchSession {
  create(request: WatchCreateRequest): void;
  cancel(watchId: Uint64): void;
  /** An ack of an unsent revision ends that watch with INVALID_FIELD. */
  ack(watchId: Uint64, revision: number): void;
  drained(): void;
  close(): void;
  /** No watch is open or being opened, and all is sent: a client that has closed its side is then done. */
  readonly idle: boolean;
  /** Called when `idle` becomes true. */
  onIdle(listener: () => void): void;
}

/** The sending side of a client's stream. */
export interface StreamSink extends WatchSink {
  /** Ends the stream. Anything but a RollcallError is reported as an internal error. */
  fail(error: unknown): void;
}

/** A stream that carries many subscriptions. */
export interface SubscriptionStream extends Pick<WatchSession, 'close' | 'drained' | 'idle' | 'onIdle'> {
  /** Handles one request. An exception ends the stream. */
  receive(bytes: Uint8Array): void;
}

/** The first message of a session's stream. */
export interface SessionOpenRequest {
  /** 0: a new session. */
  readonly sessionId: number;
  readonly ttlMs: number;
  readonly requestId: string;
  /** The stream's sequence number within the session, from 2; 0 for a new session. */
  readonly attachment: number;
  /** The cluster of `sessionId`; '' if the client does not know it. */
  readonly clusterId: string;
}

/** Any later message of a session's stream. */
export type SessionMessage =
  | {
      readonly kind: 'write';
      readonly sequence: number;
      readonly operations: readonly CheckedOperation[];
    }
  | { readonly kind: 'end-wait' }
  | { readonly kind: 'ping'; readonly pingId: Uint64 };

export type CheckedOperation =
  | {
      readonly kind: 'register';
      readonly spec: CheckedSpec;
      readonly restore: boolean;
      readonly ownIncarnation: number;
      /** The member has filled defaults into `spec`. */
      readonly hasDefaults?: true;
    }
  | { readonly kind: 'update'; readonly spec: CheckedSpec; readonly incarnation: number }
  | {
      readonly kind: 'deregister';
      readonly name: InstanceName;
      readonly incarnation: number;
      readonly reason: string;
      /** Set for `retire`: the timeout of the drain that comes first. */
      readonly drainMs?: number;
    };

/** A message to a session's client. */
export type SessionResponse =
  | ({ readonly kind: 'opened' } & WithHeader<wire.SessionOpened>)
  | {
      readonly kind: 'written';
      readonly header: Header;
      readonly sequence: number;
      readonly results: readonly SessionResult[];
    }
  | ({ readonly kind: 'pong' } & wire.SessionPong)
  | { readonly kind: 'lost'; readonly lost: LostInstance }
  /** The member is about to stop, or has no leader. */
  | { readonly kind: 'going' };

/** `message` is '' unless the operation was rejected. */
export interface SessionResult extends SessionOutcome {
  readonly message: string;
  /** The registered spec, if it has defaults. */
  readonly instance?: Uint8Array | undefined;
  readonly unacknowledgedWatchers?: number;
}

/** Receives a session's responses. */
export interface SessionSink {
  send(response: SessionResponse): void;
  /** The stream is over: with an error, or undefined after the client's half-close was carried out. Called once. */
  end(error: RollcallError | undefined): void;
}

/**
 * One stream of a session. Handles writes one after the other, and pings in parallel. While `full` is true, the front
 * end must not read more until `onCapacity` calls its listener.
 */
export interface SessionCall {
  receive(message: SessionMessage): void;
  /** The client has closed its side: finishes its writes, then ends the session and removes its instances. */
  halfClose(): void;
  /** The stream broke. Sends nothing more, but finishes writes in progress, and the session stays alive. */
  close(): void;
  readonly full: boolean;
  onCapacity(listener: () => void): void;
}

/**
 * The use cases behind every front end. Requests are parsed (form and limits checked by the functions of
 * api/parse-*.ts) before they come here. All promises reject with RollcallError only; anything else is a broken
 * invariant.
 */
export interface RegistryApi {
  register(request: RegisterRequest, caller: Caller): Promise<RegisterResponse>;
  batchRegister(request: BatchRegisterRequest, caller: Caller): Promise<BatchRegisterResponse>;
  update(request: UpdateRequest, caller: Caller): Promise<UpdateResponse>;
  setStatus(request: SetStatusRequest, caller: Caller): Promise<UpdateResponse>;
  deregister(request: DeregisterRequest, caller: Caller): Promise<DeregisterResponse>;
  grantLease(request: GrantLeaseRequest, caller: Caller): Promise<GrantLeaseResponse>;
  revokeLease(request: RevokeLeaseRequest, caller: Caller): Promise<RevokeLeaseResponse>;
  /** Never rejects for a single lease: says 'unavailable' for it. */
  renew(leaseIds: readonly number[], caller: Caller): Promise<readonly RenewResponse[]>;
  /** Renews one lease and resolves with its time to live. Rejects if it does not exist or no leader confirms it. */
  renewLease(request: RenewLeaseRequest, caller: Caller): Promise<number>;
  getLease(request: GetLeaseRequest, caller: Caller): Promise<GetLeaseResponse>;
  /** Whether this is the id of another cluster; false if either is unknown. */
  isOfAnother(clusterId: string): boolean;
  discover(request: DiscoverRequest, caller: Caller): Promise<DiscoverResponse>;
  listServices(request: ListServicesRequest, caller: Caller): Promise<ListServicesResponse>;
  listNamespaces(request: ListNamespacesRequest, caller: Caller): Promise<ListNamespacesResponse>;
  listChanges(request: ListChangesRequest, caller: Caller): Promise<ListChangesResponse>;
  openSession(request: SessionOpenRequest, sink: SessionSink, caller: Caller): SessionCall;
  openWatch(sink: WatchSink, caller: Caller): WatchSession;
}

/** One member as the responding one sees it. */
export interface MemberStatus extends Omit<wire.MemberStatus, 'kind' | 'readReplica'> {
  /** Undefined before the member knows of a cluster. */
  readonly kind: RecordedMember['kind'] | undefined;
  readonly readReplica?: boolean;
}

export interface ClusterStatus {
  readonly replica: ReplicaStatus;
  /** By member id, the responding member included. */
  readonly members: readonly MemberStatus[];
  readonly version: string;
  readonly instances: number;
  readonly services: number;
  readonly leases: number;
  readonly sessions: number;
  readonly watches: number;
  /** Streams of sessions that are open on this member. */
  readonly sessionStreams: number;
  readonly configKeys: number;
  /** Includes old versions. */
  readonly configBytes: number;
  /** Callable instances that DNS or xDS omitted in the last minute, with the reason; one for each service. */
  readonly omittedInstances: readonly string[];
  /** Parts of Consul checks that members do not honour; one check for each of at most 10 services. */
  readonly checkLimitations: readonly string[];
  readonly serviceOutages: readonly ServiceOutage[];
  /** Unix ms; 0: the member has no certificate. */
  readonly certificateExpiresMs: number;
  readonly certificateValidFromMs: number;
  /** The member does not enforce permissions. */
  readonly unenforced: boolean;
}

/** The cluster admin API. */
export interface ClusterApi {
  /** This member's local view; needs no leader. */
  status(caller: Caller): ClusterStatus;
  /** The membership according to this member's log; needs no leader. */
  listMembers(caller: Caller): Promise<RecordedMembership>;
  /** Resolves once the change is committed and in force. */
  changeMembership(request: ChangeMembershipRequest, caller: Caller): Promise<RecordedMembership>;
  /** An empty `to` picks the most up-to-date member. Resolves with the new leader. */
  transferLeadership(to: string, caller: Caller): Promise<string>;
  /** The whole state as a file, in parts. */
  backup(caller: Caller, isStale?: boolean): AsyncIterable<BackupPart>;
}

export interface ChangeMembershipRequest {
  readonly order: MembershipOperation;
  readonly force: boolean;
  /** Free text; may be empty. */
  readonly reason: string;
}

export interface WhoAmIRequest {
  /** The permission to test, if any. */
  readonly right: ({ readonly verb: Verb } & Pick<Rule, 'kind' | 'name'>) | undefined;
}

export interface WhoAmIResponse extends Omit<wire.WhoAmIResponse, 'identity'> {
  readonly actor: string;
  readonly enforcement: Enforcement;
}

export interface CreateTokenRequest {
  readonly name: string;
  /** 0: until it is revoked. */
  readonly ttlMs: number;
  /** SHA-256, 64 hexadecimal digits. */
  readonly hash: string;
  /** Adds a token to an existing name. */
  readonly renew: boolean;
}

/** All tokens of a name, or one token. */
export type RevokeTokenRequest = { readonly name: string } | { readonly id: string };

export type NamedRole = Role & { readonly name: string };
