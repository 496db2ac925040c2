// What tracing adds to one call of `client.fetch`. The network is left out: its noise is larger than what is measured.
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import * as api from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { NoopSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import type * as library from '../src/client/index.ts';
import { startRegistry } from '../src/testkit/index.ts';

const usage = `Usage: node --import tsx scripts/bench-tracing.ts [--against CHECKOUT] [--rounds 7]

Each row compares this build with that of CHECKOUT, or with itself without the option \`openTelemetry\`.
`;
const root = join(import.meta.dirname, '..');
const kinds = ['option not set', 'no SDK', 'not sampled', 'sampled'];
const calls = 5_000;

/** Microseconds for a call, the best of ten batches. */
async function measure([checkout = '', kind = '', side = '', servers = '']: readonly string[]): Promise<number> {
  const { RollcallClient } = createRequire(import.meta.url)(join(checkout, 'dist/client/index.cjs')) as typeof library;
  if (kind.endsWith('sampled')) {
    api.trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new NoopSpanProcessor()] }));
    api.context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
    api.propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  }
  const answer = new Response();
  globalThis.fetch = async () => answer;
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

async function compare(against: string, rounds: number): Promise<void> {
  const registry = await startRegistry();
  const { RollcallClient } = await import('../src/client/index.ts');
  const client = new RollcallClient({ servers: registry.address });
  for (const port of [1, 2, 3]) {
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
    await client.register({ instance: { service: 'web', endpoints }, lifetime: { persistent: true } });
  }
  const run = async (...args: readonly string[]): Promise<number> => {
    const line = ['--import', 'tsx', import.meta.filename, ...args, registry.address];
    return Number((await promisify(execFile)(process.execPath, line, { timeout: 60_000 })).stdout);
  };
  for (const kind of kinds) {
    let [before, now] = [Infinity, Infinity];
    for (let round = 0; round < rounds; round++) {
      before = Math.min(before, await run(against, kind, 'plain'));
      now = Math.min(now, await run(root, kind, 'traced'));
    }
    process.stdout.write(`${kind}: ${before.toFixed(1)} and ${now.toFixed(1)} µs, ${(now - before).toFixed(1)} more\n`);
  }
  client.close();
  await registry.stop();
}

const text = { type: 'string' } as const;
const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { against: text, rounds: text, help: { type: 'boolean' } },
});
if (values.help) process.stdout.write(usage);
else if (positionals.length > 0) process.stdout.write(`${await measure(positionals)}`);
else await compare(resolve(values.against ?? root), Number(values.rounds ?? 7));
