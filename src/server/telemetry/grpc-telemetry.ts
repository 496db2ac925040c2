import type { Incidents } from '../../registry/problems/incidents.ts';
import { allMethods } from '../../registry/api/methods/all.ts';
import type { Clock } from '../../base/clock.ts';
import type { CallOutcome, GrpcObserver, MethodName, RejectionCause } from '../../frontends/grpc/observer.ts';
import type { Logger } from '../../daemon/telemetry/logger.ts';
import type { MemberMetrics } from './metrics.ts';
import { LogThrottle } from './log-throttle.ts';

export interface GrpcTelemetryOptions {
  readonly metrics: MemberMetrics;
  readonly logger: Logger;
  readonly incidents?: Incidents;
  readonly clock: Clock;
  /** Unary calls that take longer are logged. */
  readonly slowMs: number;
}

/** Minimum interval between client-triggered log lines of the same kind. */
const lineEveryMs = 10_000;

/** Streaming and blocking methods, whose duration does not measure latency. */
const lasting: ReadonlySet<MethodName> = new Set(
  allMethods.filter((method) => !('handle' in method)).map(({ name }) => name),
);

/** Records gRPC metrics, and logs slow calls and rejections. Never logs request contents. */
export class GrpcTelemetry implements GrpcObserver {
  readonly #options: GrpcTelemetryOptions;
  readonly #gate: LogThrottle;

  constructor(options: GrpcTelemetryOptions) {
    this.#options = options;
    this.#gate = new LogThrottle(options.clock, lineEveryMs);
  }

  callEnded(method: MethodName, outcome: CallOutcome, durationMs: number): void {
    const { metrics, slowMs } = this.#options;
    const isLasting = lasting.has(method) || method.startsWith('envoy.');
    metrics.calls.add(method, outcome, isLasting ? undefined : durationMs / 1_000);
    if (isLasting || durationMs <= slowMs) return;
    this.#log('warn', `slow ${method}`, 'a slow call', { method, code: outcome, ms: Math.round(durationMs) });
  }

  streamsChanged(method: 'KeepAlive' | 'Session' | 'Watch', open: number): void {
    this.#options.metrics.openStreams.set({ method }, open);
  }

  connectionsChanged(open: number): void {
    this.#options.metrics.connections.set(open);
  }

  connectionRejected(cause: RejectionCause, address: string): void {
    this.#options.metrics.connectionsRejected.inc({ cause });
    // TCP health checks from load balancers connect without sending anything.
    const level = cause === 'connections' || cause === 'address' ? 'warn' : 'debug';
    const limit = cause === 'address' ? 'limits.connectionsPerAddressMax' : 'limits.connectionsMax';
    if (level === 'warn')
      this.#options.incidents?.note('overloaded', `connections are rejected at ${limit}`, '', limit);
    this.#log(level, `refused ${cause}`, 'a connection was refused', { cause, address });
  }

  requestFailed(error: unknown): void {
    this.#options.incidents?.note('internal-errors', 'a request has failed with an internal error', '');
    this.#log('error', 'failed', 'a request failed with an internal error', { err: error });
  }

  unknownFields(count: number): void {
    this.#options.metrics.unknownSpecFields.inc(count);
  }

  #log(
    level: 'debug' | 'warn' | 'error',
    kind: string,
    message: string,
    fields: Readonly<Record<string, unknown>>,
  ): void {
    const held = this.#gate.pass(kind);
    if (held === undefined) return;
    this.#options.logger[level](held === 0 ? fields : { ...fields, alike: held }, message);
  }
}
