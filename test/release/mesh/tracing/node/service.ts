// Loads the library and starts background work in a request, and calls in every way that the library offers.
import { createRequire } from 'node:module';
import type * as Http from 'node:http';
import type * as Grpc from '@grpc/grpc-js';
import type * as OpenTelemetry from '@opentelemetry/api';
import type * as RollcallGrpc from '../../../../../src/client/grpc.ts';
import type * as Rollcall from '../../../../../src/client/index.ts';

// Auto-instrumentation sees `require` without a loader hook.
const require = createRequire(import.meta.url);
const grpc = require('@grpc/grpc-js') as typeof Grpc;
const http = require('node:http') as typeof Http;
const openTelemetry = require('@opentelemetry/api') as typeof OpenTelemetry;
const built = '../../../../../dist/client';
const same = (bytes: Buffer): Buffer => bytes;

async function handle(): Promise<string> {
  const { RollcallClient } = require(`${built}/index.cjs`) as typeof Rollcall;
  const { register } = require(`${built}/grpc.cjs`) as typeof RollcallGrpc;
  const client = RollcallClient.fromEnvironment({ openTelemetry });
  await client.lock(crypto.randomUUID());
  const settings = await client.config.view({ prefix: 'shop/', parse: (values) => values });
  settings.onChange(() => void client.fetch('background', '/').then(() => process.stdout.write('changed\n')));

  register(grpc, client);
  const codecs = {
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  };
  const check = { path: '/grpc.health.v1.Health/Check', requestStream: false, responseStream: false, ...codecs };
  const Health = grpc.makeGenericClientConstructor({ check }, 'Health');
  const health = new Health('rollcall:///node-grpc', grpc.credentials.createInsecure());
  await new Promise((resolve) => void health['check']?.(Buffer.alloc(0), resolve));
  return (await client.fetch('node-fetch', '/')).text();
}

http
  .createServer((_, response) => void handle().then((text) => response.end(text)))
  .listen(8004, '127.0.0.1', () => process.stdout.write('ready\n'));
