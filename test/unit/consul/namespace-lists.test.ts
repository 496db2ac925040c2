import { expect, it } from 'vitest';
import { SeededRandom } from '../../../src/base/random.ts';
import type { Check, Node, ServiceEntry } from '../../../src/frontends/consul/shapes.ts';
import { register, ttl } from '../../kit/doubles/consul-checks.ts';
import { ConsulCluster } from '../../kit/doubles/consul-cluster.ts';
import { registerBody } from '../../kit/doubles/registry-driver.ts';
import { cases, firstSeed } from '../../kit/project/effort.ts';

const services = ['db', 'native', 'web', 'web-2'];
type Choose = <T>(choices: readonly T[]) => T;

/** Some of these fail, for example if the check does not exist. */
function change(cluster: ConsulCluster, pick: Choose, ns: string): Promise<unknown> {
  const [Name, from] = [pick(['db', 'web', 'web-2']), pick(['10.0.0.1', '10.0.0.2'])];
  const put = (path: string, body?: object) => () => cluster.call(`PUT ${path}ns=${ns}`, body, { from });
  const update = { Status: pick(['passing', 'passing', 'critical']), Output: pick(['one', 'two "ü"']) };
  const service = put('agent/service/register?', { Name, Port: 80, Tags: [pick(['x', 'y'])], Check: ttl(Name, '1h') });
  const native = registerBody({ namespace: ns, service: 'native', id: pick(['1', '2']) }, pick(['1.0.0', '2.0.0']));
  return pick<() => Promise<unknown>>([
    service,
    service,
    put(`agent/service/deregister/${Name}?`),
    put(`agent/service/maintenance/${Name}?enable=${pick([true, false])}&`),
    put(`agent/check/update/${Name}?`, update),
    put('agent/check/register?', ttl('disk', '1h')),
    put('agent/check/update/disk?', update),
    put('catalog/register?', { Node: from, Address: from, NodeMeta: { rack: pick(['1', '2']) } }),
    () => cluster.outcome(cluster.execute('a', native)),
    () => cluster.enforce({ team: [`read service ${ns}/${pick(['web*', 'db', '*'])}`, 'read service default/web'] }),
  ])();
}

/** Compares each list with what `health/service`, which has no view, shows to the same caller. */
async function expectLists(cluster: ConsulCluster, ns: string, as: string, at: string, step: number): Promise<void> {
  const get = async (path: string): Promise<unknown> => {
    const { status, text } = await cluster.call(`GET ${path}&stale&ns=${ns}`, undefined, { as, at });
    return status === 403 ? [] : JSON.parse(text);
  };
  const entries = (await cluster.json(`health/service/consul?ns=${ns}`)) as ServiceEntry[];
  // A new parameter avoids the shared response of the last step.
  for (const name of ['consul-nodes', ...services]) {
    entries.push(...((await get(`health/service/${name}?step=${step}`)) as ServiceEntry[]));
  }
  const inRack = entries.filter((entry) => entry.Node.Meta['rack'] === '1');
  const checks = checksOf(entries);
  expect(await get('health/state/any?')).toEqual(checks);
  expect(await get('health/state/critical?')).toEqual(checks.filter(({ Status }) => Status === 'critical'));
  expect(await get('health/state/any?filter=Output==one')).toEqual(checks.filter(({ Output }) => Output === 'one'));
  expect(await get('health/state/any?node-meta=rack:1')).toEqual(checksOf(inRack));
  expect(await get('catalog/services?')).toEqual(tagsOf(entries));
  expect(await get('catalog/services?node-meta=rack:1')).toEqual(tagsOf(inRack));
  const tagged = entries.filter(({ Service }) => Service.Tags.includes('x'));
  expect(await get('catalog/services?filter=x+in+ServiceTags')).toEqual(tagsOf(tagged));
  expect(await get('catalog/nodes?')).toEqual(nodesOf(entries));
  expect(await get('catalog/nodes?filter=Meta.rack==1')).toEqual(nodesOf(inRack));
}

function unique<T>(items: readonly T[], keyOf: (item: T) => string): T[] {
  return items.filter((item, at) => items.findIndex((other) => keyOf(other) === keyOf(item)) === at);
}

function checksOf(entries: readonly ServiceEntry[]): Check[] {
  const checks = entries.flatMap(({ Checks }) => Checks);
  return unique(checks, (check) => [check.Node, check.ServiceID, check.CheckID, check.Status].join());
}

function nodesOf(entries: readonly ServiceEntry[]): Node[] {
  const nodes = entries.filter(({ Service }) => Service.Service !== 'native').map((entry) => entry.Node);
  return unique(nodes, (node) => node.Node).sort((a, b) => (a.Node < b.Node ? -1 : 1));
}

function tagsOf(entries: readonly ServiceEntry[]): Record<string, string[]> {
  const tags: Record<string, string[]> = {};
  for (const { Service: name, Tags } of entries.map(({ Service }) => Service)) {
    if (name !== 'consul-nodes') tags[name] = [...new Set([...(tags[name] ?? []), ...Tags])].sort();
  }
  return tags;
}

const seeds = Array.from({ length: cases(3) }, (_, at) => firstSeed + at);

it.each(seeds)('lists equal the plain computation after each change, seed %i', async (seed) => {
  const random = new SeededRandom(seed);
  const pick: Choose = (choices) => choices[random.below('choice', choices.length)] as (typeof choices)[number];
  const cluster = await ConsulCluster.started({ viewBytesMax: { b: 5_000 } });
  await cluster.enforce({ team: ['read service default/web*'] });
  for (let step = 0; step < 60; step++) {
    const ns = pick(['default', 'default', 'default', 'shop']);
    await change(cluster, pick, ns);
    await cluster.run(20);
    await cluster.hashes();
    for (const as of ['root', 'team']) await expectLists(cluster, ns, as, pick(['a', 'a', 'b']), step);
  }
});

it('lists a node to a team whose service was not the first on it', async () => {
  const cluster = await ConsulCluster.started();
  for (const Name of ['db', 'web']) await register(cluster, { Name });
  await cluster.enforce({ team: ['read service default/web'] });
  expect(await cluster.json('catalog/nodes', { as: 'team' })).toHaveProperty('0.Node', '10.0.0.1');
});

it('unites the tags of a large service under its original name, and indents lists on request', async () => {
  const cluster = await ConsulCluster.started();
  const tags = Array.from({ length: 70 }, (_, at) => String(10 + at));
  for (const ID of tags) await register(cluster, { Name: 'Web', ID, Port: Number(ID), Tags: [ID] });
  expect(await cluster.json('catalog/services')).toEqual({ consul: [], Web: tags });
  for (const path of ['health/state/any', 'health/state/critical', 'catalog/services', 'catalog/nodes']) {
    const { text } = await cluster.call(`GET ${path}?pretty`);
    expect(text).toBe(`${JSON.stringify(await cluster.json(path), undefined, 4)}\n`);
  }
});
