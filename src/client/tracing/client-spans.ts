import { CallSpan, spanKinds, type SpanTools, type TraceContext } from '../../domain/call-span.ts';
import type { Clock } from '../../base/clock.ts';
import { ClientError } from '../client-error.ts';
import { type MethodName, methods } from '../connection/methods.ts';

/** The module `@opentelemetry/api` of the program, any version 1. A copy of another version may record nothing. */
export interface OpenTelemetryModule {
  readonly trace: object;
  readonly context: object;
  readonly propagation: object;
}

interface Context {
  setValue(key: symbol, value: unknown): Context;
}

/** The subset of `@opentelemetry/api` used here. */
interface Api {
  readonly ROOT_CONTEXT: Context;
  readonly trace: {
    getTracer(name: string): { startSpan: SpanTools['start'] };
    setSpan: SpanTools['within'];
    getSpan(context: TraceContext): unknown;
  };
  readonly context: { active(): Context; with<Result>(context: Context, work: () => Result): Result };
  readonly propagation: {
    inject: SpanTools['inject'];
    extract(context: TraceContext, headers: object): TraceContext;
  };
}

/** The key of `suppressTracing` in `@opentelemetry/core`, which a library must not import. */
const suppressed = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING');
const asClient = { kind: spanKinds.client };

/**
 * Makes the spans of a client with the SDK of its program. Without one, they record nothing.
 * @internal
 */
export class ClientSpans {
  readonly #api: Api;
  readonly #tools: SpanTools;

  /** @throws ClientError INVALID_FIELD for another module. */
  constructor(given: OpenTelemetryModule, clock: Clock) {
    const api = (this.#api = given as Api);
    if (typeof api.trace?.getTracer !== 'function' || api.ROOT_CONTEXT === undefined) {
      const example = "`import * as openTelemetry from '@opentelemetry/api'`";
      throw ClientError.invalidField('openTelemetry', `is not the module @opentelemetry/api; write ${example}`);
    }
    // Also works if the program starts its SDK later.
    const tracer = api.trace.getTracer('rollcall');
    this.#tools = {
      clock,
      start: (name, options, parent) => tracer.startSpan(name, options, parent),
      within: (parent, span) => api.trace.setSpan(parent, span),
      inject: (context, headers) => api.propagation.inject(context, headers),
    };
  }

  /** Returns the trace context in the headers, or the active context if there are none. */
  parent(headers?: object): TraceContext {
    const active = this.#api.context.active();
    return headers === undefined ? active : this.#api.propagation.extract(active, headers);
  }

  /** Starts a span, and a trace if there is none. */
  begin(name: string, parent: TraceContext = this.parent()): CallSpan {
    return new CallSpan(this.#tools, name, asClient, parent);
  }

  /** Starts a child span; undefined outside a trace. */
  continued(name: string): CallSpan | undefined {
    const parent = this.parent();
    return this.#api.trace.getSpan(parent) === undefined ? undefined : this.begin(name, parent);
  }

  /** Instrumentation of `fetch` would add a second `traceparent`, and servers ignore a call with two. */
  alone<Result>(work: () => Result): Result {
    const { context } = this.#api;
    return context.with(context.active().setValue(suppressed, true), work);
  }
}

/**
 * Ends the span of a call to a member.
 *
 * @param outcome The response, or the error.
 * @internal
 */
export function endRegistrySpan(span: CallSpan, method: MethodName, outcome: unknown): void {
  const error = outcome instanceof ClientError ? outcome : undefined;
  const { header } = Object(outcome) as { readonly header?: { readonly member?: string } | null };
  span.set({
    'rpc.system.name': 'grpc',
    'rpc.method': methods[method].slice(1),
    'rpc.status_code': error?.code ?? 'OK',
    'rollcall.member': header?.member,
  });
  span.end(error?.reason);
}
