import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { VirtualCluster } from '../../kit/support/client/virtual-cluster.ts';
import { VirtualNetwork } from '../../kit/support/client/virtual-network.ts';

let net: VirtualNetwork;
let client: RollcallClient;

const lifetime = { persistent: true } as const;
const stock = (id: string) => ({
  service: 'stock',
  id,
  endpoints: [{ name: 'main', protocol: 'http', address: `${id}.test`, port: 80 }],
});
const parse = ({ greeting }: Readonly<Record<string, string>>) => greeting;

beforeEach(() => {
  net = new VirtualNetwork();
  vi.stubEnv('ROLLCALL_SERVER', 'a:2');
  vi.stubEnv('ROLLCALL_NAMESPACE', 'staging');
  vi.stubEnv('ROLLCALL_ZONE', 'a');
  vi.stubEnv('ROLLCALL_ID', 'front-1');
  client = RollcallClient.fromEnvironment(net.runtime());
});

afterEach(() => {
  vi.unstubAllEnvs();
  client.close();
});

it('writes and reads in its namespace, unless a call names another', async () => {
  await VirtualCluster.start(net);
  await client.register({ instance: { namespace: 'default', ...stock('production') }, lifetime });
  const { incarnation } = await client.register({ instance: stock('one'), lifetime });
  await client.update({ instance: { version: 'v2', ...stock('one') }, incarnation });
  await client.batchRegister({ instances: ['two', 'down', 'drained', 'gone'].map(stock), lifetime });
  await client.setStatus({ service: 'stock', id: 'down', status: 'down' });
  await client.drain('stock', { selector: { id: 'drained' } });
  await client.deregister({ service: 'stock', id: 'gone' });
  const { endpoints } = await client.resolve('stock');
  expect(endpoints.map(({ id, zone }) => `${id} ${zone}`).sort()).toEqual(['one a', 'two a']);
  expect((await client.discover({ service: 'stock' })).instances).toHaveLength(4);
  expect((await client.discoverStream({ service: 'stock' })).instances).toHaveLength(4);
  expect((await client.resolve('stock', { namespace: 'default' })).endpoints).toMatchObject([{ id: 'production' }]);
  await client.lock('report');
  expect((await client.listLocks()).locks).toHaveLength(1);
  expect((await client.listLocks({ namespace: 'default' })).locks).toEqual([]);
});

it('calls instances of its namespace and zone', async () => {
  await VirtualCluster.start(net);
  const instances = [stock('near'), { zone: 'b', ...stock('far') }, { namespace: 'default', ...stock('production') }];
  await client.batchRegister({ instances, lifetime });
  const resolver = client.resolver('stock');
  await resolver.ready();
  expect(new Set(Array.from({ length: 50 }, () => resolver.pick().id))).toEqual(new Set(['near']));
});

it('views the settings of its namespace, with the releases that reach its id', async () => {
  await VirtualCluster.start(net);
  await client.config.put('shop/greeting', 'staging');
  await client.config.put('shop/greeting', 'production', { namespace: 'default' });
  const view = await client.config.view({ prefix: 'shop/', parse });
  expect(view.get()).toBe('staging');
  await client.config.put('shop/greeting/.next', 'canary', { flags: 99 });
  await net.until(() => view.get() === 'canary', 'the release');
});

it('limits the wait for the first settings', async () => {
  await expect(client.config.view({ prefix: 'shop/', parse })).rejects.toMatchObject({
    reason: 'TIMEOUT',
    message: expect.stringMatching(/the settings under "shop\/" within 10000 ms: .*a:2/),
  });
});

it('names a misspelt option and an invalid variable', async () => {
  await expect(client.resolve('stock', { namspace: 'default' } as object)).rejects.toThrow('did you mean namespace?');
  vi.stubEnv('ROLLCALL_NAMESPACE', 'Staging');
  expect(() => RollcallClient.fromEnvironment()).toThrow('ROLLCALL_NAMESPACE');
});

it('gives the constructor the namespace too, but no limit for its wait', async () => {
  const warnings: string[] = [];
  const onWarning = (message: string): void => void warnings.push(message);
  const plain = net.client(['a:2'], { onWarning });
  const opening = plain.config.view({ prefix: 'shop/', parse });
  await net.elapse(15_000);
  expect(warnings).toEqual([expect.stringContaining('still waiting')]);
  await VirtualCluster.start(net);
  await client.config.put('shop/greeting', 'production', { namespace: 'default' });
  await client.config.put('shop/greeting', 'staging');
  const view = await opening;
  await net.until(() => view.get() === 'staging', 'the value');
  const named = net.client(['a:2'], { namespace: 'default' });
  expect((await named.config.view({ prefix: 'shop/', parse })).get()).toBe('production');
});
