import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { eventually } from '../../kit/fixtures/waiting.ts';

it('after a restore, a drain reaches an instance that only callers know, or warns that it cannot', async () => {
  const cluster = await startCluster({ processes: true });
  const backup = cluster.scratch.file('backup');
  const register = (id: string, port: number) =>
    cluster.must(`register web --id ${id} --persistent --endpoint main=http://127.0.0.1:${port}`);
  await register('saved', 8001);
  await cluster.must(['snapshot', 'save', backup]);
  await register('kept', 8002);
  const resolver = cluster.client().resolver('web');
  const expectCalled = (...ids: string[]) =>
    eventually(() => expect(resolver.endpoints.map(({ id }) => id).sort()).toEqual(ids));
  await expectCalled('kept', 'saved');
  expect((await cluster.cli('drain web --version v0 --force')).stderr).not.toContain('restore');
  await cluster.kill('a', 'SIGKILL');
  rmSync(cluster.dataDirectoryOf('a'), { recursive: true });
  await cluster.must(['snapshot', 'restore', backup, '--config', cluster.configurationFileOf('a')]);
  cluster.start('a');
  await cluster.ready();
  // The new instance shows that the caller follows the restored cluster.
  await register('new', 8003);
  await expectCalled('kept', 'new', 'saved');
  expect((await cluster.cli('drain web --id kept --force')).stderr).not.toContain('restore');
  await expectCalled('new', 'saved');

  for (const line of ['web --version v1 --force', 'web --host 127.0.0.1', '--zone a --force'])
    expect((await cluster.cli(`drain ${line}`)).stderr).toContain('after a restore, callers may keep');
  expect((await cluster.cli('drain web --all')).stderr).not.toContain('restore');
});
