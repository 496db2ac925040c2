/** How the members find out whether an instance works. Limits: proto/rollcall/v1/instance.proto. */
export interface HealthCheck {
  /**
   * - `tcp`: the port accepts a connection.
   * - `http`: the response has a status from 200 to 399.
   * - `grpc`: the standard health service returns SERVING.
   * - `ttl`: the service calls `reportHealth`, at least every `intervalMs`.
   * - `host`: the machine responds, even if its port refuses the connection.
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
  /** `http`: the request body. */
  readonly body?: string | undefined;
  /** `grpc`: the service to check. Default: the server as a whole. */
  readonly grpcService?: string | undefined;
  /** `http` and `grpc`: the host name to call the server by. Default: the address of the endpoint. */
  readonly host?: string | undefined;
  /** `http` and `grpc`: use TLS. The certificate is not checked. */
  readonly tls?: boolean | undefined;
  /** With `tls`: the server name (SNI). Default: `host`. */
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
  /** A persistent instance that fails for this long is deregistered. Default: never. */
  readonly removeAfterMs?: number | undefined;
}

/**
 * Why a check fails: connection refused, timeout, no route to the address, DNS failure, TLS handshake failure, a
 * response in the wrong protocol, or a bad status. With `ttl`: the service missed its deadline or reported a failure.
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
  | 'pending'
  | 'unrecognised';

/** The target of a drain: one instance, a version, a zone, or the whole service. */
export type DrainSelector =
  { readonly id: string } | { readonly version: string } | { readonly zone: string } | { readonly all: true };

/** What `drain` and `undrain` accept: a selector, or the instances on one host. */
export type DrainScope = DrainSelector | { readonly host: string };

/** An operator's drain: the instances stay registered but receive no traffic. */
export interface Drain {
  /** Undefined for the drain of a host, and for a selector from a newer version. */
  readonly selector?: DrainSelector;
  /** The drain covers the instances on this host. */
  readonly host?: string;
  /** It covers all services on that host, or in the zone of `selector`. */
  readonly allServices?: true;
  /** Except these, as `namespace/service`, of those that you may read. Absent in the condition of an instance. */
  readonly exemptServices?: readonly string[];
  readonly reason: string;
  /** Who created the drain. */
  readonly identity: string;
  /** Unix ms. */
  readonly timeMs: number;
  /** When it ends by itself, Unix ms; 0: never. */
  readonly expiresMs: number;
}

/** Reasons not to call an instance, besides its own status. */
export interface InstanceCondition {
  /** Why its check fails. Absent: it does not. */
  readonly failure?: CheckFailure;
  /** Unix ms; 0: the check does not fail. */
  readonly failingSinceMs: number;
  /** The drain that covers the instance. */
  readonly drain?: Drain;
}

/** Marks an instance of another cluster. */
export interface Elsewhere {
  readonly cluster: string;
  /** That cluster is unreachable; this is the instance's last known state. */
  readonly stale: boolean;
  /** `host:port`; '': the instance is called directly. */
  readonly gateway: string;
  /** In the watch of a fallback: its `atLeast`, and the place of the cluster in it, from 0. */
  readonly atLeast: number;
  readonly rank: number;
}
