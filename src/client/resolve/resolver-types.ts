import type { ConnectionOptions } from 'node:tls';
import type { Outcome, Policy, Wish } from '../../domain/balance/balancer.ts';
import type { ResolvedEndpoint, ResolveOptions } from '../traffic/traffic-types.ts';
import type { ClientError } from '../client-error.ts';
import type { MutualTls } from '../mutual-tls/mutual-tls.ts';

/** Options shared with `resolve` have the same meaning. Without `limit`, all instances are called. */
export interface ResolverOptions
  extends Pick<
    ResolveOptions,
    'namespace' | 'endpoint' | 'protocol' | 'filter' | 'zone' | 'limit' | 'caller' | 'cluster' | 'signal'
  > {
  /**
   * Protocols in the order in which you prefer them. An instance with none of them is called at its first endpoint.
   */
  readonly prefer?: readonly string[] | undefined;
  /**
   * The caller is a gateway, and can call the gateways of other clusters.
   * @internal
   */
  readonly viaGateways?: boolean | undefined;
  /**
   * Also watch the registered instances, for `registered`.
   * @internal
   */
  readonly withInstances?: boolean | undefined;
  /**
   * Write no cache file.
   * @internal
   */
  readonly isTemporary?: boolean | undefined;
  /**
   * A caller has chosen the name, so no cache file is written before the service has had a target.
   * @internal
   */
  readonly mayNotExist?: boolean | undefined;
  /**
   * Applies without a `policy`, and unlike one still passes over a slow instance.
   * @internal
   */
  readonly defaultPolicy?: Policy | undefined;
  /** Default: `weighted-round-robin` that passes over a slow instance; see the client's `passOverSlow`. */
  readonly policy?: Policy | undefined;
  /**
   * A call with a key goes to the next instance if its own has this percentage of its share of the open calls, such as
   * 125; at least 100. Overlapping calls with one key then reach several instances. Default: no bound.
   */
  readonly loadBoundPercent?: number | undefined;
  /**
   * How long the share of a new instance grows, ms; default 10,000. 0: it gets its full share at once. A warm-up of the
   * service replaces this, except for an instance that returns after failed calls.
   */
  readonly slowStartMs?: number | undefined;
  /** Called after the instances have changed. */
  readonly onChange?: (() => void) | undefined;
  /** Called if the registry rejects the query. The resolver keeps its instances and retries later. */
  readonly onFailed?: ((error: ClientError) => void) | undefined;
}

export type PickOptions = Wish;

/** The options of Node's `fetch`, plus some for the choice and the names of the instance. */
export interface FetchOptions extends RequestInit {
  /** Equal keys go to the same instance while it is callable. */
  readonly key?: string | undefined;
  /** The `Host` header, for virtual hosts. Default: the instance's address and port. */
  readonly hostHeader?: string | undefined;
  /**
   * With HTTPS: the name that is sent in the handshake, and that the certificate must have. Default: `hostHeader`, or
   * else either the instance's address or the service's name.
   */
  readonly serverName?: string | undefined;
}

export interface ClientFetchOptions extends FetchOptions {
  /** Default: the client's. */
  readonly namespace?: string | undefined;
}

/** Where to send the next call. */
export interface PickedEndpoint extends ResolvedEndpoint {
  /**
   * Call this when the call ends: the policies use its duration and the calls in flight. Report a failure if the
   * instance was unreachable or could not respond, and it is avoided for a while.
   */
  readonly done: (outcome?: Outcome) => void;
  /**
   * The response headers have arrived. Percentiles use this time, and the mean that of `done`.
   * @internal
   */
  readonly responded?: () => void;
  /**
   * Ends the latency that shows a slow instance, if that is before `done`.
   * @internal
   */
  readonly measured?: (isError: boolean) => void;
  /**
   * Counts a successful call as an error, because its response body broke.
   * @internal
   */
  readonly bodyFailed?: () => void;
  /**
   * Counts a successful call as abandoned, after `done`, because the caller gave up on its response body.
   * @internal
   */
  readonly bodyAbandoned?: () => void;
  /**
   * Reports the body of a response below 400 as open, while `isAwaited` and until the returned function is called.
   * Before `done`, the call counts as a success with the first such report.
   * @internal
   */
  readonly bodyOpened?: (isAwaited?: () => boolean) => (() => void) | undefined;
  /**
   * The headers or a part of the body have arrived.
   * @internal
   */
  readonly received?: () => void;
  /**
   * Counts the longest pause in the body of a successful call, after `done`.
   * @internal
   */
  readonly bodyEnded?: () => void;
  /**
   * The call is tried again, after `done`.
   * @internal
   */
  readonly retried?: () => void;
  /** For an instance of a fallback: aborted when its cluster stops responding. The call would then hang. */
  readonly cut?: AbortSignal;
  /** Set if the call must use mutual TLS: the SPIFFE ID that the instance must present. */
  readonly identity?: string;
  /**
   * Set with `identity`: options for `tls.connect()` that present this program's certificate and check the instance's.
   * Reuse a connection only while picks return the same object.
   */
  readonly tls?: Readonly<ConnectionOptions>;
  /** @internal */
  readonly mutual?: MutualTls;
}
