// Times `client.fetch` of one build in one setting, for scripts/bench/tracing.ts.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import * as api from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { NoopSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import type * as library from '../../../src/client/index.ts';

const calls = 10_000;

/** Microseconds for a call, the best of ten batches. */
async function measure([checkout = '', kind = '', side = '', servers = '']: readonly string[]): Promise<number> {
  const { RollcallClient } = createRequire(import.meta.url)(join(checkout, 'dist/client/index.cjs')) as typeof library;
  if (kind.endsWith('sampled')) {
    api.trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new NoopSpanProcessor()] }));
    api.context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    api.propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  }
  const response = new Response();
  globalThis.fetch = async () => response;
  const isTraced = side === 'traced' && kind !== 'option not set';
  const client = new RollcallClient({ servers, ...(isTraced && { openTelemetry: api }) });
  const parent = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), traceFlags: Number(kind === 'sampled') };
  const times = await api.context.with(api.trace.setSpanContext(api.ROOT_CONTEXT, parent), async () => {
    const all: number[] = [];
    while (all.length < 10) {
      const startMs = performance.now();
      for (let i = 0; i < calls; i++) await client.fetch('web', '/');
      all.push(((performance.now() - startMs) * 1_000) / calls);
    }
    return all;
  });
  client.close();
  return Math.min(...times);
}

process.stdout.write(`${await measure(process.argv.slice(2))}`);
