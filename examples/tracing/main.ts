// Makes one trace: shop calls checkout through a gateway, and checkout changes a setting and calls payments.
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import * as openTelemetry from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { W3CTraceContextPropagator } from '@opentelemetry/core';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
import { resourceFromAttributes } from '@opentelemetry/resources';
import { SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { RollcallClient } from 'rollcall';

const { context, propagation, SpanKind, trace } = openTelemetry;
const collector = process.env['OTEL_EXPORTER_OTLP_ENDPOINT'] ?? 'http://127.0.0.1:4318';
const server = process.env['ROLLCALL_SERVER'] ?? '127.0.0.1:7400';
const [role = 'shop'] = process.argv.slice(2);

// The SDK of this program. Most programs get these lines from @opentelemetry/sdk-node.
const provider = new TracerProvider({
  resource: resourceFromAttributes({ 'service.name': role }),
  spanProcessors: [new SimpleSpanProcessor({ exporter: new OTLPTraceExporter({ url: `${collector}/v1/traces` }) })],
});
trace.setGlobalTracerProvider(provider);
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
propagation.setGlobalPropagator(new W3CTraceContextPropagator());
const tracer = trace.getTracer('example');

/** Serves at two ports until the shop has ended. */
async function serve(answer: (client: RollcallClient) => Promise<number>): Promise<void> {
  // This option is all that Rollcall needs.
  const client = new RollcallClient({ servers: server, openTelemetry });
  const session = client.openSession();
  const traced = ({ headers }: IncomingMessage): Promise<number> =>
    tracer.startActiveSpan('GET /', { kind: SpanKind.SERVER }, propagation.extract(context.active(), headers), (span) =>
      answer(client).finally(() => span.end()),
    );
  for (const id of [`${role}-1`, `${role}-2`]) {
    const http = createServer((request, response) => {
      void traced(request).then((status) => response.writeHead(status).end());
    });
    await once(http.listen(0, '127.0.0.1').unref(), 'listening');
    const { port } = http.address() as AddressInfo;
    const endpoints = [{ name: 'main', protocol: 'http', address: '127.0.0.1', port }];
    await session.register({ service: role, id, endpoints });
  }
  process.send?.('ready');
  await once(process, 'disconnect');
  await session.close();
  client.close();
}

async function startGateway(folder: string): Promise<{ readonly child: ChildProcess; readonly url: string }> {
  const file = join(folder, 'gateway.yaml');
  const own = { listen: '127.0.0.1:0', anonymous: true, services: { checkout: {} } };
  writeFileSync(file, JSON.stringify({ ...own, registry: { servers: [server] }, tracing: { endpoint: collector } }));
  const command = fileURLToPath(import.meta.resolve('rollcall/dist/cli/launcher.cjs'));
  const child = spawn(process.execPath, [command, 'gateway', '--config', file], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  for await (const line of createInterface(child.stdout)) {
    const address = /"callers":"([^"]+)"/.exec(line)?.[1];
    if (address !== undefined) return { child, url: `http://${address}` };
  }
  throw new Error('the gateway has not started');
}

async function shop(): Promise<void> {
  const services = ['checkout', 'payments'].map((name) => fork(fileURLToPath(import.meta.url), [name]));
  await Promise.all(services.map((child) => once(child, 'message')));
  const folder = mkdtempSync(join(tmpdir(), 'rollcall-tracing-'));
  const gateway = await startGateway(folder).finally(() => rmSync(folder, { recursive: true }));
  await tracer.startActiveSpan('GET', { kind: SpanKind.CLIENT }, async (span) => {
    const headers = {};
    propagation.inject(context.active(), headers);
    const response = await fetch(`${gateway.url}/checkout/`, { headers });
    await response.text();
    span.end();
    process.stdout.write(`status ${response.status}, trace ${span.spanContext().traceId}\n`);
  });
  gateway.child.kill();
  for (const child of services) child.disconnect();
}

let calls = 0;
if (role === 'shop') await shop();
else if (role === 'payments') await serve(async () => 200);
else {
  await serve(async (client) => {
    // The gateway repeats the first call at the other instance.
    if (++calls === 1) return 503;
    await client.config.put('checkout/last-order', `${calls}`);
    return (await client.fetch('payments', '/')).status;
  });
}
await provider.shutdown();
