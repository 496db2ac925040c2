import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { createCa, issue } from '../../../src/server/certificate-authority.ts';
import { RollcallClient } from '../../../src/client/client.ts';
import { startRegistry } from '../../../src/testkit/index.ts';
import { freePorts } from '../../kit/fixtures/free-ports.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

it("a gateway accepts a certificate for the service's name, or for its serverName", async () => {
  const nowMs = Date.now();
  const ca = await createCa('Test', nowMs);
  const { certificate: cert, key } = await issue(ca, { name: 'x', uri: 'rollcall://client/x', hosts: ['pay'], nowMs });
  const server = createServer({ cert, key }, (_, response) => response.end('paid'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const [scratch, registry, [port]] = [new Scratch(), await startRegistry(), await freePorts(1)];
  const client = new RollcallClient({ servers: registry.address });
  onTestFinished(() => {
    client.close();
    server.close().closeAllConnections();
    scratch.remove();
    return registry.stop();
  });
  const services = { pay: {}, alias: { serverName: 'pay', host: 'other' }, stock: {} };
  const endpoints = [{ protocol: 'https', address: '127.0.0.1', port: (server.address() as AddressInfo).port }];
  for (const service of Object.keys(services)) {
    await client.register({ instance: { service, endpoints }, lifetime: { persistent: true } });
  }
  const config = { listen: `127.0.0.1:${port}`, registry: { servers: [registry.address] }, services, anonymous: true };
  writeFileSync(scratch.file('gateway.yaml'), JSON.stringify(config));
  writeFileSync(scratch.file('ca.pem'), ca.certificate);
  const environment = { NODE_EXTRA_CA_CERTS: scratch.file('ca.pem') };
  const gateway = new RollcallProcess(['gateway', '--config', scratch.file('gateway.yaml')], environment);
  onTestFinished(() => gateway.kill());

  const get = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).text();
  for (const [service, text] of Object.entries({ pay: 'paid', alias: 'paid', stock: 'to stock has failed' })) {
    await expect.poll(() => get(`/${service}/`)).toContain(text);
    await expect.poll(() => get(`/dispatch?name=${service}`)).toContain(text);
  }
  await gateway.says('is for another name');
});
