import { beforeAll, expect, it } from 'vitest';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';

const nodes = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
let cluster: ConsulCluster;

beforeAll(async () => {
  cluster = await ConsulCluster.started();
  const web = { Name: 'web', Port: 80, Check: { TTL: '1h', Status: 'passing' } };
  for (const from of nodes) await cluster.call('PUT agent/service/register', web, { from });
  const outside = { Node: 'Rds', Address: '10.0.0.9', NodeMeta: { rack: '7' }, Check: { Name: 'ping' } };
  await cluster.call('PUT catalog/register', outside);
});

it.each([
  ['health/service/web?passing&', '0.Node.Node'],
  ['catalog/service/web?', '0.Node'],
  ['health/state/any?', '0.Node'],
  ['catalog/nodes?', '0.Node'],
])('%snear lists the node of each caller first, and keeps the other entries', async (path, first) => {
  const all = (await cluster.json(path)) as unknown[];
  for (const from of nodes) {
    const near = (await cluster.json(`${path}near=_agent`, { from })) as unknown[];
    expect(near).toHaveProperty(first, from);
    expect(new Set(near)).toEqual(new Set(all));
    expect(await cluster.json(`${path}near=${from}`)).toEqual(near);
  }
  expect(await cluster.json(`${path}near=unknown`)).toEqual(all);
});

it.each(['health/state/any?node-meta=rack:7', 'health/node/RDS'])('%s lists the checks of one node', async (path) => {
  expect(await cluster.json(path)).toMatchObject([{ Node: 'Rds', CheckID: 'ping' }]);
});

it('describes the agent with the fields that Nomad reads', async () => {
  const DebugConfig = { ConnectEnabled: false, GRPCPort: -1 };
  expect(await cluster.json('agent/self')).toMatchObject({ DebugConfig, Member: { Tags: { segment: '' } } });
});
