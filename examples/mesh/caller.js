// Calls the health service of a target such as xds:///web, again and again, and prints each result.
import { setTimeout as sleep } from 'node:timers/promises';
import grpc from '@grpc/grpc-js';
import xds from '@grpc/grpc-js-xds';

/** A HealthCheckResponse with the status SERVING. With generated stubs, only the lines up to `client` are needed. */
const serving = Buffer.from([0x08, 0x01]);

xds.register();
// TLS if `rollcall secure` orders it for the service.
const credentials = new xds.XdsChannelCredentials(grpc.credentials.createInsecure());
const client = new grpc.Client(process.argv[2] ?? 'xds:///web', credentials);

/** @param {Buffer} bytes */
const same = (bytes) => bytes;

/** @returns {Promise<string>} */
function check() {
  return new Promise((resolve) => {
    const options = { deadline: Date.now() + 30_000 };
    client.makeUnaryRequest('/grpc.health.v1.Health/Check', same, same, Buffer.alloc(0), options, (error, answer) => {
      if (error) resolve(`failed: ${error.message}`);
      else resolve(serving.equals(answer) ? 'SERVING' : 'NOT_SERVING');
    });
  });
}

for (;;) {
  console.log(await check());
  await sleep(20);
}
