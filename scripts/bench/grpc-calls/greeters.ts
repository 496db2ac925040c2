// A server process of the grpc-calls benchmark. It registers its gRPC servers through one session.
import { setTimeout as pause } from 'node:timers/promises';
import { type sendUnaryData, Server, ServerCredentials } from '@grpc/grpc-js';
import { watchersBehind } from '../../../src/cli/drain/acknowledgement.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { type Replacement, service, serviceName } from './service.ts';

/** Delays responses, so that calls are in flight during each event. */
const answerMs = 5;

const drainMsMax = 10_000;
const never = new AbortController().signal;

const [name = '', count = ''] = process.argv.slice(2);
const client = new RollcallClient();
const session = client.openSession();
const servers = new Map<string, Server>();

async function start(id: string): Promise<void> {
  const server = new Server();
  server.addService(service, {
    hello: (_call: unknown, callback: sendUnaryData<Buffer>) =>
      void setTimeout(() => callback(null, Buffer.from(id)), answerMs),
  });
  const port = await new Promise<number>((resolve, reject) => {
    const credentials = ServerCredentials.createInsecure();
    server.bindAsync('127.0.0.1:0', credentials, (error, bound) => (error === null ? resolve(bound) : reject(error)));
  });
  servers.set(id, server);
  const endpoint = { name: 'main', protocol: 'grpc', address: '127.0.0.1', port };
  await session.register({ service: serviceName, id, endpoints: [endpoint] });
}

/** Drains like `rollcall run`: the old server deregisters, then serves until its callers have seen the change. */
async function replace(id: string): Promise<void> {
  await start(`${id}+`);
  const { revision } = (await session.deregister({ service: serviceName, id })).header;
  const awaited = { namespace: 'default', service: serviceName, revision, timeoutMs: drainMsMax, signal: never };
  await watchersBehind(client, awaited, ({ watchers }) => watchers.length === 0);
  await new Promise((resolve) => servers.get(id)?.tryShutdown(resolve));
  servers.delete(id);
}

process.on('disconnect', () => process.exit());
process.on('message', ({ withinMs }: Replacement) => {
  void (async () => {
    const ids = [...servers.keys()];
    for (const id of ids) await Promise.all([replace(id), pause(withinMs / ids.length)]);
    process.send?.('replaced');
  })();
});
await Promise.all(Array.from({ length: Number(count) }, (_, i) => start(`${name}${i}`)));
process.send?.('ready');
