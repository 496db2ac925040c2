import type { MethodName } from '../../registry/auth/permissions.ts';
import type { StatusCode } from '../../domain/errors.ts';

export type { MethodName };

export type CallOutcome = 'OK' | StatusCode;

/**
 * Why a connection was closed before its first call: too many connections in total or from its address, no frame in
 * time, TLS, HTTP/1 or something else instead of HTTP/2, or a failed socket.
 */
export type RejectionCause = 'connections' | 'address' | 'silent' | 'tls' | 'http1' | 'garbage' | 'broken';

/** Gets the events of the gRPC front end, for metrics and the log. Must not throw. */
export interface GrpcObserver {
  /** A call that ended; `durationMs` since its request was complete, for streams since they opened. */
  callEnded(method: MethodName, outcome: CallOutcome, durationMs: number): void;
  streamsChanged(method: 'KeepAlive' | 'Session' | 'Watch' | 'Follow' | 'ConfigWatch' | 'Xds', open: number): void;
  connectionsChanged(open: number): void;
  connectionRejected(cause: RejectionCause, address: string): void;
  /** A request failed with an internal error. By default this is fatal, so that tests notice. */
  requestFailed?(error: unknown): void;
  /** Fields of a spec that this version does not know. */
  unknownFields(count: number): void;
}
