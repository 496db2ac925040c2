import { defaultTextMapGetter, defaultTextMapSetter, ROOT_CONTEXT, trace, TraceFlags } from '@opentelemetry/api';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import { detectResources, envDetector, resourceFromAttributes } from '@opentelemetry/resources';
import { AlwaysOffSampler, AlwaysOnSampler, type Sampler, TracerProvider } from '@opentelemetry/sdk-trace';
import { CallSpan, spanKinds, type SpanSource, type SpanTools, type IncomingCall } from '../../domain/call-span.ts';
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { TokenBucket } from '../../base/token-bucket.ts';
import { spanLimits, SpanQueue } from './span-queue.ts';

/** The key `tracing` of members and gateways. */
export interface TracingSettings {
  /** OTLP/HTTP URL; '' disables tracing. */
  readonly endpoint: string;
  readonly samplePercent: number;
  readonly callsPerSecondMax: number;
}

export interface SpanExportOptions {
  readonly settings: TracingSettings;
  /** Attributes of the process, such as `service.name`. OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES win. */
  readonly resource: Readonly<Record<string, string>>;
  readonly clock: Clock;
  readonly random: Random;
  /** @param cause `rate`: above `callsPerSecondMax`. `queue`: the collector is slow. `collector`: it fails. */
  readonly onDropped: (cause: 'rate' | 'queue' | 'collector', spans: number) => void;
  /** At most once in `spanLimits.pauseMs`. */
  readonly onFailed: (message: string, error: unknown) => void;
}

const asServer = { kind: spanKinds.server };
const percentSteps = 1_000_000;
const propagator = new W3CTraceContextPropagator();

/** Traces calls of a member or gateway and exports the spans to a collector. Registers no global state. */
export class SpanExport implements SpanSource {
  readonly #options: SpanExportOptions;
  readonly #queue: SpanQueue;
  readonly #recording: SpanTools;
  readonly #silent: SpanTools;
  /** Separate buckets keep anonymous callers from exhausting the rate limit of authenticated ones. */
  readonly #buckets: Readonly<Record<'known' | 'others', TokenBucket>>;

  constructor(options: SpanExportOptions) {
    const { clock, onDropped, settings } = (this.#options = options);
    const resource = resourceFromAttributes(options.resource).merge(detectResources({ detectors: [envDetector] }));
    const exporter = new OTLPTraceExporter({ url: settings.endpoint, timeoutMillis: spanLimits.exportMsMax });
    const onFailed = (error: unknown): void =>
      options.onFailed('cannot export spans: start the collector, or correct tracing.endpoint', error);
    const queue = (this.#queue = new SpanQueue({ exporter, clock, onDropped, onFailed }));
    const toolsOf = (sampler: Sampler): SpanTools => {
      const parts = { sampler, resource, spanProcessors: [queue] };
      const tracer = new TracerProvider(parts).getTracer('rollcall');
      return {
        clock,
        start: (name, given, parent) => tracer.startSpan(name, given, parent as typeof ROOT_CONTEXT),
        within: trace.setSpan as unknown as SpanTools['within'],
        inject: (context, headers) => propagator.inject(context as typeof ROOT_CONTEXT, headers, defaultTextMapSetter),
      };
    };
    this.#recording = toolsOf(new AlwaysOnSampler());
    this.#silent = toolsOf(new AlwaysOffSampler());
    const bucket = (): TokenBucket => new TokenBucket(settings.callsPerSecondMax, clock);
    this.#buckets = { known: bucket(), others: bucket() };
  }

  begin(call: IncomingCall): CallSpan | undefined {
    const { isKnown, isStream = false, name } = call;
    const parent = propagator.extract(ROOT_CONTEXT, call, defaultTextMapGetter);
    const flags = trace.getSpanContext(parent)?.traceFlags;
    const isWanted = flags === undefined || (flags & TraceFlags.SAMPLED) !== 0;
    // An anonymous caller could choose its trace id, so sampling is random rather than based on the id.
    const decides = isKnown && flags !== undefined;
    if (isWanted && (decides || this.#isDrawn())) {
      // Without a span the headers stay unchanged, so the services behind this process still record the call.
      if (isStream || !this.#hasCapacity(isKnown)) return undefined;
      return new CallSpan(this.#recording, name, asServer, parent);
    }
    // An authenticated caller's sampling decision is still propagated downstream.
    return decides ? undefined : new CallSpan(this.#silent, name, asServer, parent);
  }

  /** Flushes queued spans for up to `graceMs`. */
  close(graceMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.setTimer(graceMs, resolve);
      void this.#queue.shutdown().then(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  #isDrawn(): boolean {
    const { random, settings } = this.#options;
    return random.below('sample', percentSteps) < (settings.samplePercent / 100) * percentSteps;
  }

  #hasCapacity(isKnown: boolean): boolean {
    const { isPaused } = this.#queue;
    if (!isPaused && this.#buckets[isKnown ? 'known' : 'others'].take()) return true;
    this.#options.onDropped(isPaused ? 'collector' : 'rate', 1);
    return false;
  }
}
