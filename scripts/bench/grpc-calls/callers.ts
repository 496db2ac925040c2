// A client process of the grpc-calls benchmark. Each caller has its own registry client and connections, to simulate a
// separate process.
import { setTimeout as pause } from 'node:timers/promises';
import * as grpc from '@grpc/grpc-js';
import { RollcallClient } from '../../../src/client/client.ts';
import { register } from '../../../src/client/grpc.ts';
import { type CallReport, type Failure, service, serviceName } from './service.ts';

const lanes = 2;
const restMs = 20;
/** Long enough for a busy machine to open all connections, so only a hung call times out. */
const deadlineMs = 20_000;

let calls = 0;
let slowestMs = 0;
let servers = new Set<string>();
let failures: Failure[] = [];

async function run(client: grpc.Client): Promise<void> {
  const { path, requestSerialize, responseDeserialize } = service.hello;
  const none = new grpc.Metadata();
  for (;;) {
    const startedMs = Date.now();
    const options = { deadline: startedMs + deadlineMs };
    await new Promise<void>((resolve) => {
      client.makeUnaryRequest(
        ...([path, requestSerialize, responseDeserialize, Buffer.alloc(0), none, options] as const),
        (error, id) => {
          if (error === null) servers.add(String(id));
          else failures.push({ startedMs, message: error.message });
          calls++;
          slowestMs = Math.max(slowestMs, Date.now() - startedMs);
          resolve();
        },
      );
    });
    await pause(restMs * 2 * Math.random());
  }
}

for (let i = 0; i < Number(process.argv[2]); i++) {
  // The next channel uses this registration, and keeps it.
  register(grpc, new RollcallClient());
  const credentials = grpc.credentials.createInsecure();
  const client = new grpc.Client(`rollcall:///${serviceName}`, credentials, { 'grpc.use_local_subchannel_pool': 1 });
  for (let lane = 0; lane < lanes; lane++) void run(client);
}

process.on('disconnect', () => process.exit());
process.on('message', () => {
  const report: CallReport = { calls, slowestMs, servers: [...servers], failures };
  [calls, slowestMs, servers, failures] = [0, 0, new Set(), []];
  process.send?.(report);
});
process.send?.('ready');
