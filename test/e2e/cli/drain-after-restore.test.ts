import { rmSync } from 'node:fs';
import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';

it('after a restore, a drain warns if it cannot reach the instances that only callers know', async () => {
  const cluster = await startCluster({ processes: true });
  const backup = cluster.scratch.file('backup');
  await cluster.must(['snapshot', 'save', backup]);
  expect((await cluster.cli('drain web --version v0')).stderr).not.toContain('restore');
  await cluster.kill('a', 'SIGKILL');
  rmSync(cluster.dataDirectoryOf('a'), { recursive: true });
  await cluster.must(['snapshot', 'restore', backup, '--config', cluster.configurationFileOf('a')]);
  cluster.start('a');
  await cluster.ready();
  for (const line of ['web --version v1', 'web --host 127.0.0.1', '--zone a --force'])
    expect((await cluster.cli(`drain ${line}`)).stderr).toContain('after a restore, callers may keep');
  for (const line of ['web --id i1', 'web --all'])
    expect((await cluster.cli(`drain ${line}`)).stderr).not.toContain('restore');
});
