import type { Clock } from '../base/clock.ts';
import type { Random } from '../base/random.ts';
import type { Connect } from './connection/channel.ts';
import type { ClientError } from './client-error.ts';
import type { ClientTls } from './connection/client-tls.ts';
import type { LeaseListener } from './leases/lease-keeper.ts';
import type { OpenTelemetryModule } from './tracing/client-spans.ts';
import type { CallOptions } from './types.ts';

export interface ClientOptions {
  /**
   * `host:port` of members, 1 to 64. One is used as long as it works; any member serves every call. Default: those of
   * the environment variable ROLLCALL_SERVER, else the members that `rollcall dev` and `npm start` run on this machine.
   */
  readonly servers?: string | readonly string[] | undefined;
  /**
   * Members to use before `servers`, such as the read replicas of this zone. After a failure, the client returns to
   * them once they work again. Default: ROLLCALL_PREFERRED_SERVER, unless `servers` is set.
   */
  readonly preferredServers?: string | readonly string[] | undefined;
  /** The namespace of every call that names none. Default: ROLLCALL_NAMESPACE, or else `default`. */
  readonly namespace?: string | undefined;
  /** This program's zone: calls prefer instances there, and instances that it registers get it. Default: none. */
  readonly zone?: string | undefined;
  /** This program's instance id. It decides which gradual releases reach its views, and its subset under a `limit`. */
  readonly id?: string | undefined;
  /**
   * How long `config.view` and `resolver.ready` wait for their first response, ms. Default: 10,000 with
   * `fromEnvironment`, otherwise no limit.
   */
  readonly startTimeoutMs?: number | undefined;
  /**
   * A directory for the last results of resolvers and views, so that the program can start while no member responds.
   * Secret settings are left out. Default: none.
   */
  readonly cacheDirectory?: string | undefined;
  /** Receives problems that fail no call. Default: Node prints them as warnings. */
  readonly onWarning?: ((message: string) => void) | undefined;
  /** Default: from the environment (see ClientTls), otherwise plaintext. */
  readonly tls?: ClientTls | undefined;
  /**
   * Authenticates this client, with or without a certificate: a Rollcall token, or a JWT such as a Kubernetes service
   * account token. Sent only over TLS or to loopback addresses. Default: read from `tokenFile`.
   */
  readonly token?: string | undefined;
  /**
   * The path of a file with the token, which is read again when it changes. Default: the environment variable
   * ROLLCALL_TOKEN_FILE, else the token in ROLLCALL_TOKEN, else none.
   */
  readonly tokenFile?: string | undefined;
  /**
   * The path of a PEM file with this program's certificate and its chain, for calls to services that restrict their
   * callers. The identity files are read again when they change. Default: ROLLCALL_IDENTITY, else none.
   */
  readonly identity?: string | undefined;
  /** The path of its key. Default: ROLLCALL_IDENTITY_KEY unless `identity` is set, else the certificate's file. */
  readonly identityKey?: string | undefined;
  /** The path of the roots that services' certificates must chain to. Default: ROLLCALL_IDENTITY_ROOTS. */
  readonly identityRoots?: string | undefined;
  /** Timeout for a call with its retries, ms; 1 to 600,000, default 10,000. At most 45,000 for writes. */
  readonly callTimeoutMs?: number | undefined;
  /** The timeout per attempt, ms; default 3,000. It starts again while a response is still arriving. */
  readonly attemptTimeoutMs?: number | undefined;
  /**
   * Try members in random order, to spread clients across them; false: in the given order. Default true. The default
   * addresses are always tried in order, because they may belong to different clusters.
   */
  readonly spread?: boolean | undefined;
  /** Fail at once if no address accepts a connection, instead of waiting for one. Default false. */
  readonly failFast?: boolean | undefined;
  /** Called after a failed attempt, before the next: with the most informative error and the elapsed time, ms. */
  readonly onRetry?: ((error: ClientError, elapsedMs: number) => void) | undefined;
  /**
   * Traces calls with the SDK of your program: `import * as openTelemetry from '@opentelemetry/api'`. Default: calls
   * are not traced.
   */
  readonly openTelemetry?: OpenTelemetryModule | undefined;
  /**
   * The name of this program on the map: `checkout` or `shop/checkout`. Default: the service of `rollcall run`, else
   * the first one that this client registers.
   */
  readonly serviceName?: string | undefined;
  /** Report this program's call counts and outcomes for the service map. Default true. */
  readonly reportCalls?: boolean | undefined;
  /**
   * Give most calls of a much slower instance to the others, unless a call has a `policy` or a `key`. Default: the
   * environment variable ROLLCALL_PASS_OVER_SLOW, else true.
   */
  readonly passOverSlow?: boolean | undefined;
  /** For simulations. Default: the clock of the system. */
  readonly clock?: Clock | undefined;
  /** For simulations. Default: the randomness of the system. */
  readonly random?: Random | undefined;
  /** How to connect to a member. Default: gRPC over sockets of this process. */
  readonly connect?: Connect | undefined;
}

export interface KeepAliveOptions extends LeaseListener, CallOptions {
  /** The initial leases to renew. Add others with `LeaseKeeper.add`. */
  readonly leaseIds?: readonly number[] | undefined;
}
