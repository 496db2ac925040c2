import type { IncomingHttpHeaders } from 'node:http';
import { callFailure } from '../../domain/call-failure.ts';
import { type CallSpan, type SpanSource, tracedMethod } from '../../domain/call-span.ts';
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import type { Caller } from '../known-callers.ts';
import { InstanceProblem, Problem } from '../problem.ts';

/** A call that has ended, for the access log and the metrics. */
export interface CallReport {
  /** '' if the request named no configured service. */
  readonly service: string;
  /** '': the gateway does not know the caller. */
  readonly caller: string;
  readonly method: string;
  readonly path: string;
  /** The HTTP status, or its equivalent for a gRPC call. */
  readonly status: number;
  readonly durationMs: number;
  /** Why the caller got no response from an instance. */
  readonly problem: string | undefined;
  /** Set if the call is traced or its instance failed. */
  readonly traceId?: string | undefined;
}

export interface CallRecordOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** Default: no tracing. */
  readonly spans?: SpanSource | undefined;
  readonly onCall: (report: CallReport) => void;
}

const traceIdBytes = 16;
const loggedFailuresMax = 20;

/** Collects a call's telemetry until it ends. */
export class CallRecord {
  service = '';
  problem: Problem | undefined;
  span: CallSpan | undefined;
  readonly #options: CallRecordOptions;
  readonly #method: string;
  readonly #url: string;
  readonly #headers: IncomingHttpHeaders;
  readonly #beganMs: number;
  readonly #failures: string[] = [];
  #caller: Caller | undefined;
  #traceId: string | undefined;

  constructor(
    options: CallRecordOptions,
    call: { readonly method?: string | undefined; readonly url?: string | undefined; headers: IncomingHttpHeaders },
  ) {
    this.#options = options;
    this.#method = call.method ?? '';
    this.#url = call.url ?? '';
    this.#headers = call.headers;
    this.#beganMs = options.clock.monotonicMs();
  }

  /** Records the caller, starts the span, and injects its context into the headers that instances receive. */
  admit(caller: Caller, isStream = false): void {
    this.#caller = caller;
    const { spans } = this.#options;
    if (spans === undefined) return;
    const { traceparent, tracestate } = this.#headers;
    this.span = spans.begin({ name: 'HTTP', traceparent, tracestate, isKnown: caller.hasToken, isStream });
    if (this.span !== undefined) Object.assign(this.#headers, this.span.headers());
  }

  /** Returns the problem to send. For anonymous callers, instance details go only to the log, under the trace id. */
  reject(problem: Problem): Problem {
    this.problem = problem;
    if (!(problem instanceof InstanceProblem)) return problem;
    const traceId = this.#ensureTraceId();
    const what = problem.status === 504 ? 'has not answered in time' : 'has failed';
    const message = this.#caller?.hasToken ? problem.message : this.#redacted(what);
    return new Problem(problem.status, message, {}, { traceId });
  }

  /** Like `reject`, for one instance in a dispatch. Connection errors contain the instance's address. */
  describeFailure(id: string, error: Error): string {
    if (this.#caller?.hasToken) return error.message;
    const { code } = callFailure(error);
    if (this.#failures.length < loggedFailuresMax) this.#failures.push(`${id}: ${error.message || code}`);
    return this.#redacted(`has failed (${code})`);
  }

  #redacted(what: string): string {
    const hint = `the log of the gateway has the reason under the trace id ${this.#ensureTraceId()}`;
    return `the call to ${this.service} ${what}; ${hint}`;
  }

  #ensureTraceId(): string {
    const given = /^\w\w-([\da-f]{32})-/.exec(String(this.#headers['traceparent']))?.[1];
    this.#traceId ??= given ?? Buffer.from(this.#options.random.bytes('trace-id', traceIdBytes)).toString('hex');
    return this.#traceId;
  }

  /** @param grpcCode Set for gRPC calls. */
  end(status: number, grpcCode?: string): void {
    const { clock, onCall } = this.#options;
    const { service, span } = this;
    const problem = this.problem?.message ?? (this.#failures.length === 0 ? undefined : this.#failures.join('; '));
    const durationMs = Math.round((clock.monotonicMs() - this.#beganMs) * 1_000) / 1_000;
    const [path = ''] = this.#url.split('?', 1);
    if (span?.isRecording) this.#endSpan(span, status, grpcCode);
    const [caller, method] = [this.#caller?.name ?? '', this.#method];
    onCall({ service, caller, method, path, status, durationMs, problem, traceId: this.#traceId });
  }

  #endSpan(span: CallSpan, status: number, grpcCode: string | undefined): void {
    const { problem, service } = this;
    this.#traceId = span.traceId;
    span.set({ 'rollcall.caller': this.#caller?.name });
    if (grpcCode === undefined) {
      const method = tracedMethod(this.#method);
      const route = service === '' ? undefined : `/${service}/*`;
      span.rename([method === '_OTHER' ? 'HTTP' : method, route ?? []].flat().join(' '));
      span.set({ 'http.request.method': method, 'http.route': route, 'http.response.status_code': status });
    } else {
      span.rename(service || 'grpc');
      span.set({ 'rpc.system.name': 'grpc', 'rpc.status_code': grpcCode });
    }
    const error = problem instanceof InstanceProblem ? problem.code : (grpcCode ?? `${status}`);
    span.end(status >= 500 ? error : undefined);
  }
}
