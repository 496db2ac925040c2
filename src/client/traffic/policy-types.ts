import type { FailOpenMode } from '../../domain/routing/callable-set.ts';
import type { CallOptions, Consistency, Header } from '../registry-types.ts';
import type { Fallback } from './remote-types.ts';

export type { FailOpenMode };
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

/** Give exactly one policy. `null` removes it. */
export interface SetPolicyOptions extends CallOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
  readonly route?: Route | null | undefined;
  readonly tls?: ServiceTls | null | undefined;
  /** For a fallback, the service `*` sets the default for the namespace. */
  readonly fallback?: Fallback | null | undefined;
  /** Whether failing instances may be called. The service `*` sets the default for the namespace. */
  readonly failOpen?: FailOpenMode | null | undefined;
  /** The reason for the change; at most 256 bytes. */
  readonly reason?: string | undefined;
}

export interface PolicySet {
  /** Watchers that have acknowledged its revision know the route. */
  readonly header: Header;
  /** The service had a policy of this kind before. */
  readonly existed: boolean;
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
