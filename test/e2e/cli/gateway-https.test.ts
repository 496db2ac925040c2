import { createServer } from 'node:https';
import { expect, it } from 'vitest';
import { createCa, issue } from '../../../src/server/tls/certificate-authority.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { closedPort } from '../../kit/fixtures/free-ports.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

it("a gateway accepts a certificate for the service's name, or for its serverName", async () => {
  const nowMs = Date.now();
  const ca = await createCa('Test', nowMs);
  const { certificate: cert, key } = await issue(ca, { name: 'x', uri: 'rollcall://client/x', hosts: ['pay'], nowMs });
  const server = createServer({ cert, key }, (_, response) => response.end('paid'));
  const [cluster, port] = await Promise.all([startCluster(), closedPort()]);
  const client = cluster.client();
  const services = { pay: {}, alias: { serverName: 'pay', host: 'other' }, stock: {} };
  const endpoints = [{ protocol: 'https', address: '127.0.0.1', port: await listen(server) }];
  for (const service of Object.keys(services)) {
    await client.register({ instance: { service, endpoints }, lifetime: { persistent: true } });
  }
  const config = { listen: `127.0.0.1:${port}`, registry: { servers: [cluster.servers] }, services, anonymous: true };
  const file = cluster.scratch.write('gateway.yaml', JSON.stringify(config));
  const environment = { NODE_EXTRA_CA_CERTS: cluster.scratch.write('ca.pem', ca.certificate) };
  const gateway = new RollcallProcess(['gateway', '--config', file], environment);

  const get = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).text();
  for (const [service, text] of Object.entries({ pay: 'paid', alias: 'paid', stock: 'to stock has failed' })) {
    await expect.poll(() => get(`/${service}/`)).toContain(text);
    await expect.poll(() => get(`/dispatch?name=${service}`)).toContain(text);
  }
  await gateway.says('is for another name');
});
