import { expect, it } from 'vitest';
import { ensembleIn } from '../../../src/sync/config.ts';
import { dubboNodeOf, parseDubboNode } from '../../../src/sync/registries/zookeeper/dubbo-records.ts';
import { originalIn } from '../../../src/sync/registries/exported-copies.ts';
import { NodeError } from '../../../src/sync/registries/zookeeper/zookeeper-session.ts';
import { ZooKeeperTarget } from '../../../src/sync/registries/zookeeper/zookeeper-target.ts';
import { ServiceTree } from '../../../src/sync/registries/zookeeper/zookeeper-tree.ts';
import { originalWith } from '../../kit/support/sync/copies.ts';
import { linesOf, remoteOf } from '../../kit/support/sync/helpers.ts';

const url = '127.0.0.1:1';
const rulesPath = '/dubbo/config/dubbo/app.configurators';
const curator = (payload: object | null): string => JSON.stringify({ address: '10.0.0.7', port: 80, payload });

async function treeOf(
  nodes: Record<string, string>,
  hidden: ReadonlySet<string> = new Set(),
  fields: object = {},
): Promise<ServiceTree> {
  const read = <T>(path: string, value: T): Promise<T> =>
    hidden.has(path) ? Promise.reject(new NodeError(path)) : Promise.resolve(value);
  const children = (path: string): Promise<string[] | undefined> => {
    const below = Object.keys(nodes).filter((each) => each.startsWith(`${path}/`));
    return read(
      path,
      below.length === 0 ? undefined : below.map((each) => each.slice(path.length).split('/')[1] ?? ''),
    );
  };
  const tree = new ServiceTree(
    { children, data: (path) => read(path, nodes[path]), watch: (path) => read(path, path in nodes) },
    remoteOf({ kind: 'zookeeper', url, ...fields }),
  );
  await tree.read([tree.base]);
  return tree;
}

it('a connection string may have IPv6 addresses and a chroot', () => {
  expect(ensembleIn('a:1, [::1]:2/prod/eu')).toEqual({
    servers: [
      { host: 'a', port: 1 },
      { host: '::1', port: 2 },
    ],
    chroot: '/prod/eu',
  });
});

it('unreadable nodes are left out, and read again without an event', async () => {
  const hidden = new Set(['/services/a', '/services/b/1']);
  const tree = await treeOf(
    Object.fromEntries(['a/1', 'b/1', 'b/2'].map((each) => [`/services/${each}`, curator(null)])),
    hidden,
  );
  const up = (name: string): string => `${name} http://10.0.0.7:80 up`;
  expect(linesOf(tree.records.list())).toEqual(['list', 'a/*: /services/a', 'b/1: /services/b/1', up('b/2')]);
  hidden.clear();
  await tree.read([]);
  expect(linesOf(tree.records.events())).toEqual(['events', up('a/1'), up('b/1'), up('b/2')]);
});

it('a missing scope has a warning until it exists', async () => {
  const nodes: Record<string, string> = {};
  const tree = await treeOf(nodes);
  expect(tree.warnings).toEqual(['ZooKeeper has no node /services; check `scope` and `url`']);
  nodes['/services/a/1'] = curator(null);
  await tree.read(['/services']);
  expect(tree.warnings).toEqual([]);
});

it("reads kratos' nodes and Spring's weights", async () => {
  const { records } = await treeOf({
    '/services/a/1': '{"id":"1","endpoints":["grpc://10.0.0.7:9"]}',
    '/services/b/1': curator({
      '@class': 'org.springframework.cloud.zookeeper.discovery.ZookeeperInstance',
      metadata: { weight: '5' },
    }),
  });
  expect(Object.fromEntries(records.list().services)).toMatchObject({
    a: [{ endpoints: [{ protocol: 'grpc' }] }],
    b: [{ weight: 500 }],
  });
});

it.each([
  ['configs: [{side: provider, addresses: ["10.0.0.7:20880"], parameters: {disabled: true}}]', 'draining', 0],
  ['configs: [{addresses: [0.0.0.0], parameters: {enabled: false}}]', 'draining', 0],
  ['configs: [{addresses: ["10.0.0.7:20881"], parameters: {disabled: true}}]', 'up', 0],
  ['{enabled: false, configs: [{parameters: {disabled: true}}]}', 'up', 0],
  ['configs: [{services: [a.B], parameters: {disabled: true}}]', 'up', 1],
  ['configs: [', 'up', 1],
])("Dubbo's rule %s leaves a provider %s, with %i warnings", async (rule, status, warnings) => {
  const metadata = { 'dubbo.endpoints': '[{"port":20880,"protocol":"dubbo"}]' };
  const nodes: Record<string, string> = { '/services/app/1': curator({ metadata }) };
  const tree = await treeOf(nodes);
  nodes[rulesPath] = rule;
  await tree.read([rulesPath]);
  expect([tree.records.list().services.get('app'), tree.warnings.length]).toMatchObject([[{ status }], warnings]);
});

it.each([
  [{}, { reason: expect.stringContaining('add it to `dubboTags`') }],
  [{ dubboTags: ['gray'] }, { status: 'up' }],
])('with %j, a tagged provider of Dubbo is imported only if its tag is listed', async (fields, record) => {
  const path = `/dubbo/a.B/providers/${encodeURIComponent('dubbo://10.0.0.7:20880/a.B?dubbo.tag=gray')}`;
  const { records } = await treeOf({ [path]: '' }, new Set(), { kind: 'dubbo', ...fields });
  expect(records.list().services.get('a.B')).toMatchObject([record]);
});

it('metadata cannot corrupt a Dubbo URL, and a copy that Dubbo could not call is reported', () => {
  const remote = remoteOf({ kind: 'dubbo', url, rename: { 'a.B': 'b' } });
  const endpoints = [{ name: 'main', protocol: 'grpc', address: '10.0.0.2', port: 9 }];
  const original = originalWith({
    endpoints,
    version: '7',
    metadata: { note: 'x&disabled=true', category: 'routers' },
  });
  const { name } = dubboNodeOf(remote, 'a.B', original) as { name: string };
  expect(parseDubboNode(name)).toMatchObject({
    status: 'up',
    version: undefined,
    endpoints: [{ protocol: 'tri' }],
    metadata: { category: 'providers' },
  });
  expect(dubboNodeOf(remote, 'a.b', original)).toEqual({ reason: expect.stringContaining('`rename`') });
  expect(dubboNodeOf(remote, 'a.B', originalWith())).toEqual({
    reason: expect.stringContaining('no endpoint with the protocol'),
    isIntended: true,
  });
  expect(dubboNodeOf(remote, 'a.B', { ...original, metadata: { group: 'a&b' } })).toEqual({
    reason: expect.stringContaining('cannot hold'),
    isIntended: true,
  });
  expect(dubboNodeOf(remote, 'a.B', { ...original, metadata: { 'dubbo.tag': 'a|b' } })).toEqual({
    reason: expect.stringContaining('cannot hold'),
    isIntended: true,
  });
});

it('a take-over recognises the Dubbo copies of long ids with a common prefix', () => {
  const remote = remoteOf({ kind: 'dubbo', url, rename: { 'a.B': 'web' } });
  const keyOf = (cluster: string, port: number, status: 'up' | 'draining', group = 'blue') => {
    const endpoints = [{ name: 'main', protocol: 'tri', address: '10.0.0.7', port }];
    const original = { id: 'x'.repeat(64) + port + group, endpoints, status, metadata: { group } };
    return originalIn(new ZooKeeperTarget({ ...remote, cluster }).copyOf('a.B', original));
  };
  expect(keyOf('ours', 1, 'up')).toBe(keyOf('former', 1, 'up'));
  expect(keyOf('ours', 1, 'draining')).toBe(keyOf('former', 1, 'up'));
  expect(keyOf('ours', 1, 'up', 'green')).not.toBe(keyOf('former', 1, 'up'));
  expect(keyOf('ours', 2, 'up')).not.toBe(keyOf('former', 1, 'up'));
});
