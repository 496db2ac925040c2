import { Counter, Gauge, Histogram, Registry } from 'prom-client';
import type { CallReport } from './call-record.ts';
import type { ServedService } from '../listener/gateway-server.ts';

const buckets = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30];

/** A gateway's metrics. Service labels name only services that it follows, so callers cannot add any. */
export class GatewayMetrics {
  readonly contentType: string;
  readonly #services: ReadonlyMap<string, ServedService>;
  readonly #statuses = new Set<number>();
  readonly #registry = new Registry();
  readonly #calls = new Counter({
    name: 'rollcall_gateway_calls_total',
    help: 'Calls that ended, by the HTTP status that the caller got. Without a service: those that named none.',
    labelNames: ['service', 'status'],
    registers: [this.#registry],
  });
  readonly #seconds = new Histogram({
    name: 'rollcall_gateway_call_seconds',
    help: 'Time from the request headers to the end of the response.',
    labelNames: ['service'],
    buckets,
    registers: [this.#registry],
  });
  readonly droppedSpans = new Counter({
    name: 'rollcall_gateway_dropped_spans_total',
    help: 'Spans that the collector does not get: above the rate, in a full queue, or because the collector fails.',
    labelNames: ['cause'],
    registers: [this.#registry],
  });

  constructor(services: ReadonlyMap<string, ServedService>) {
    this.#services = services;
    this.contentType = this.#registry.contentType;
    this.#gauge(services, 'rollcall_gateway_instances', 'Instances that this gateway may call.', ({ resolver }) => {
      return resolver.endpoints.length;
    });
    const avoided = 'Instances that this gateway avoids, because calls to them have failed.';
    this.#gauge(services, 'rollcall_gateway_avoided_instances', avoided, ({ resolver }) => resolver.avoided);
  }

  ended({ durationMs, service: name, status }: CallReport): void {
    const service = this.#services.has(name) ? name : '';
    this.#statuses.add(status);
    this.#calls.inc({ service, status });
    if (service !== '') this.#seconds.observe({ service }, durationMs / 1_000);
  }

  /** Removes the series of a service that the gateway no longer follows. */
  forget(service: string): void {
    for (const status of this.#statuses) this.#calls.remove({ service, status });
    this.#seconds.remove({ service });
  }

  text(): Promise<string> {
    return this.#registry.metrics();
  }

  #gauge(
    services: ReadonlyMap<string, ServedService>,
    name: string,
    help: string,
    valueOf: (service: ServedService) => number,
  ): void {
    const gauge: Gauge<'service'> = new Gauge({
      name,
      help,
      labelNames: ['service'],
      registers: [this.#registry],
      collect: () => {
        gauge.reset();
        for (const service of services.values()) gauge.set({ service: service.name }, valueOf(service));
      },
    });
  }
}
