import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';

it('replaces the lists of a Spring file as a whole, each in one change', async () => {
  const cluster = await startCluster();
  const { config } = cluster.client();
  const scratch = new Scratch();
  const imported = (yaml: string, options = ''): Promise<string> =>
    cluster.must(`config import ${scratch.write('edge.yml', yaml)} --format spring --prefix edge/${options}`);
  const keys = async (): Promise<string[]> =>
    (await config.list({ prefix: 'edge/routes' })).entries.map(({ key }) => key);
  await imported('routes: [{ id: a, filters: [token] }, { id: b }]');
  for (const key of ['routes', 'routes-timeout', 'routes[0]/id/.next', 'routes[1]/id/.next'])
    await config.put(`edge/${key}`, 'x');
  const before = await keys();

  const others = Array.from({ length: 126 }, (_, i) => `other${i}: 1\n`).join('');
  const edited = `${others}routes: [{ id: b }]`;
  expect(JSON.parse(await imported(edited, ' --dry-run -o json'))).toMatchObject({
    deleted: ['edge/routes', 'edge/routes[0]/filters[0]', 'edge/routes[1]/id', 'edge/routes[1]/id/.next'],
  });
  expect(await keys()).toEqual(before);

  expect(await imported(edited)).toContain('- edge/routes[0]/filters[0]');
  expect(await keys()).toEqual(['edge/routes-timeout', 'edge/routes[0]/id', 'edge/routes[0]/id/.next']);
  const [{ entry }, { entries }] = [await config.get('edge/routes[0]/id'), await config.history('edge/routes[1]/id')];
  const first = await config.get('edge/other0');
  expect([entry?.text, entries[0]?.deleted]).toEqual(['b', true]);
  expect(entry?.modifyRevision).toBeLessThan(first.entry?.modifyRevision ?? 0);
});

it('empties a list, but keeps its secrets and the other entries of a map', async () => {
  const cluster = await startCluster();
  const { config } = cluster.client();
  for (const key of ['dbs[0]/url', 'pages[500]']) await config.put(`app/${key}`, 'x');
  await config.put('app/dbs[0]/password', 'x', { secret: true });
  const file = new Scratch().write('app.yml', 'dbs: []\npages: { "[0]": z, "[404]": a }');
  const keysAfter = async (options: string): Promise<string[]> => {
    await cluster.must(`config import ${file} --format spring --prefix app/${options}`);
    return (await config.list({ prefix: 'app/' })).entries.map(({ key }) => key.slice(4));
  };
  expect(await keysAfter('')).toEqual(['dbs', 'dbs[0]/password', 'pages[0]', 'pages[404]', 'pages[500]']);
  expect(await keysAfter(' --secret')).toEqual(['dbs', 'pages[0]', 'pages[404]', 'pages[500]']);
});
