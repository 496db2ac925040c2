import type { CallOptions, Header, Instance, InstanceFilter, InstanceKey, ReadOptions } from '../types.ts';
import type { FallbackReport } from './remote-types.ts';

/** How the members find out whether an instance works. Bounds: proto/rollcall/v1/instance.proto. */
export interface HealthCheck {
  /**
   * - `tcp`: the port accepts a connection.
   * - `http`: the answer has a status from 200 to 399.
   * - `grpc`: the standard health service answers SERVING.
   * - `ttl`: the service calls `reportHealth`, at least every `intervalMs`.
   * - `host`: the machine answers, even if its port refuses the connection.
   * - `unrecognised`: of a newer version; left out when the instance is sent back.
   */
  readonly kind: 'tcp' | 'http' | 'grpc' | 'ttl' | 'host' | 'unrecognised';
  /** Name of the endpoint. Default: the first. */
  readonly endpoint?: string | undefined;
  /** Default: the port of the endpoint. */
  readonly port?: number | undefined;
  /** `http`: path and query. Default `/`. */
  readonly path?: string | undefined;
  /** `http`: default `GET`. */
  readonly method?: string | undefined;
  /** `http`: sent with the request. */
  readonly headers?: readonly { readonly name: string; readonly value: string }[] | undefined;
  /** `http`: the same. */
  readonly body?: string | undefined;
  /** `grpc`: the service to ask for. Default: the server as a whole. */
  readonly grpcService?: string | undefined;
  /** `http` and `grpc`: the host name to call the server by. Default: the address of the endpoint. */
  readonly host?: string | undefined;
  /** `http` and `grpc`: use TLS. The certificate is not checked. */
  readonly tls?: boolean | undefined;
  /** With `tls`: the name to ask for. Default: `host`. */
  readonly tlsName?: string | undefined;
  /** Default 10,000; `ttl`: how long the service may be silent, default 30,000. */
  readonly intervalMs?: number | undefined;
  /** Default 2,000. */
  readonly timeoutMs?: number | undefined;
  /** Passes in a row until a failing instance works again. Default 2. */
  readonly rise?: number | undefined;
  /** Failures in a row until the instance is failing. Default 2; the first check decides at once. */
  readonly fall?: number | undefined;
  /** The members change the status of the instance from `starting` to `up` once the check passes. */
  readonly awaitsPass?: boolean | undefined;
  /** A persistent instance that fails for so long is deregistered. Default: never. */
  readonly removeAfterMs?: number | undefined;
}

/**
 * Why a check fails: the port refuses connections, no answer came in time, there is no way to the address, the host
 * name has no address, the TLS handshake fails, the answer is none of its protocol, or it has a bad status. With `ttl`:
 * the service was silent for too long, or has reported a failure.
 */
export type CheckFailure =
  | 'refused'
  | 'timeout'
  | 'unreachable'
  | 'name'
  | 'tls'
  | 'protocol'
  | 'status'
  | 'silent'
  | 'reported'
  | 'unrecognised';

/** What an operator takes out: one instance, a version, a zone, or the whole service. */
export type DrainSelector =
  | { readonly id: string }
  | { readonly version: string }
  | { readonly zone: string }
  | { readonly all: true };

/** Instances that an operator has taken out: they stay registered, and nobody calls them. */
export interface Drain {
  /** Undefined: of a newer version. */
  readonly selector?: DrainSelector;
  readonly reason: string;
  /** Who did it. */
  readonly identity: string;
  /** Unix ms. */
  readonly timeMs: number;
  /** When it ends by itself, Unix ms; 0: never. */
  readonly expiresMs: number;
}

/** What speaks against a call, besides the status that the instance reports. */
export interface InstanceCondition {
  /** Why its check fails. Absent: it does not. */
  readonly failure?: CheckFailure;
  /** Unix ms; 0: the check does not fail. */
  readonly failingSinceMs: number;
  /** The drain that covers the instance. */
  readonly drain?: Drain;
}

export interface ResolveOptions extends ReadOptions {
  /** Only endpoints with this name. */
  readonly endpoint?: string | undefined;
  /** Only endpoints with this protocol. */
  readonly protocol?: string | undefined;
  /** Your own zone: its instances come first. */
  readonly zone?: string | undefined;
  /** At most so many instances. Default and maximum 1,000. */
  readonly limit?: number | undefined;
  /** Who you are, any text: the same caller gets the same order. Default: each answer has another order. */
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
  /** Of the endpoint. */
  readonly name: string;
  readonly weight: number;
  readonly zone: string;
  readonly version: string;
  /** Absent: this one. Otherwise `id` and `zone` begin with it, as in `eu/web-1`. */
  readonly cluster?: string;
}

export interface Resolved {
  /** With `cluster`: `stale` if that does not answer, and its gateway if nothing is called directly there. */
  readonly place?: { readonly cluster: string; readonly stale: boolean; readonly gateway: string };
  readonly header: Header;
  /** One per instance, the best first. */
  readonly endpoints: readonly ResolvedEndpoint[];
  /** It has instances that only a failing check keeps out: no other is callable, or too few for the route. */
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
  /** Absent if it is persistent, or if no leader answers. */
  readonly lease?: {
    readonly ttlMs: number;
    /** Since the last renewal, or since the present leader took over. */
    readonly ageMs: number;
  };
  /** Of each member that checks it. */
  readonly checks: readonly {
    readonly member: string;
    /** Since its last check. */
    readonly ageMs: number;
    /** What it found last. One failure does not make the instance failing yet. */
    readonly failure?: CheckFailure;
    /** Why the member refuses to check the address; '': it does not. The instance counts as working. */
    readonly refused: string;
  }[];
}

export interface Explained {
  /** Of the last page. */
  readonly header: Header;
  /** False if the service is unknown. */
  readonly known: boolean;
  /** In byte order of their ids. */
  readonly instances: readonly InstanceReport[];
  /** No instance is callable, and `resolve` returns those that only a failing check keeps out. */
  readonly degraded: boolean;
  /** All drains of the service, also those that cover no instance now. */
  readonly drains: readonly Drain[];
  /** Absent: the service has no fallback. */
  readonly fallback?: FallbackReport;
}

export interface DrainOptions extends CallOptions {
  /** Default `default`. */
  readonly namespace?: string | undefined;
  readonly selector: DrainSelector;
  /** Why; at most 256 bytes. */
  readonly reason?: string | undefined;
  /** How long it lasts, 1,000 to 31,536,000,000 (a year). Default: until `undrain`. */
  readonly ttlMs?: number | undefined;
}

export interface Drained {
  /** Watchers that have acknowledged its revision do not call the instances any more. */
  readonly header: Header;
  /** How many instances are covered now. */
  readonly instances: number;
}

export type UndrainOptions = Omit<DrainOptions, 'ttlMs'>;

export interface Undrained {
  readonly header: Header;
  readonly existed: boolean;
}

export interface ListWatchersOptions extends CallOptions {
  /** Default `default`. */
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
  /** It has said that it obeys routes. */
  readonly obeysRoutes: boolean;
}

export interface WatchersListed {
  readonly header: Header;
  /** At most 1,000 of each member. */
  readonly watchers: readonly Watcher[];
  /** Members that did not answer: their watchers are unknown. */
  readonly silentMembers: readonly string[];
}

export interface ReportHealthOptions extends InstanceKey, CallOptions {
  /** The instance does not work. Default false: it does. */
  readonly failing?: boolean | undefined;
  /** Only this incarnation. Default 0: any. */
  readonly incarnation?: number | undefined;
}

export interface HealthReported {
  /** Report again within this time. */
  readonly ttlMs: number;
}
