import { expect, it } from 'vitest';
import { startDocumentedSync } from './registries.ts';
import {
  etcdCommand,
  listIn,
  nacosInstances,
  startEtcd,
  startNacos,
  startZooKeeper,
  zooKeeperCommand,
} from './servers.ts';
import { Site } from './site.ts';

const node = `Buffer.from('{"address":"127.0.0.1","port":8081}')`;

it.each([
  ['etcd', startEtcd, etcdCommand('put', { key: 'OrderService/1', value: '127.0.0.1:8081' })],
  [
    'nacos',
    startNacos,
    `curl -fsS -d 'serviceName=OrderService&ip=127.0.0.1&port=8081&ephemeral=false' ${nacosInstances}`,
  ],
  ['zookeeper', startZooKeeper, zooKeeperCommand(`client.mkdirp('/services/OrderService/1', ${node}, done)`)],
] as const)(
  'the status proposes the `rename` that a name in mixed case needs in %s',
  { timeout: 600_000 },
  async (name, start, register) => {
    const site = await Site.open();
    await site.sandbox.untilSucceeds(register, await start(site));
    const first = await startDocumentedSync(site, name, {});
    await site.rollcall('register orderservice --id moved --persistent --endpoint main=http://127.0.0.1:8082');
    await site.expectStatus('add `"OrderService": orderservice` to `rename`');
    await first.interrupt('SIGTERM');

    const second = await startDocumentedSync(site, name, { rename: { OrderService: 'orderservice' } });
    await site.sandbox.untilSucceeds(`${listIn[name]('OrderService')} | grep rollcall-sync`, second);
    await site.expectStatus(/^(?!.*`rename`).*current/);
    expect(second.output).not.toContain('`rename`');
  },
);
