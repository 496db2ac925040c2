import { expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { readText } from '../../kit/project/project.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';
import { serve } from '../../kit/support/sync/helpers.ts';

it('a file without `export` only reads its registry, and `sync remove` does not contact it', async () => {
  const cluster = await startCluster();
  const recorded = JSON.parse(readText('test/integration/sync/recorded/nacos.json')) as Record<string, object>;
  const methods = new Set<string>();
  let isShutDown = false;
  const url = await serve(({ method, url: { pathname } }, response) => {
    methods.add(method);
    return isShutDown ? void response.destroy() : recorded[pathname.includes('/service/') ? 'services' : 'instances'];
  });
  const file = cluster.scratch.write('sync.yaml', `registries: {old: {kind: nacos, url: "${url}", import: ["*"]}}`);
  await cluster.must('register web --id 1 --persistent --endpoint main=http://127.0.0.1:1');

  const sync = new RollcallProcess(['sync', '--config', file], cluster.environment);
  await sync.says('wrote copies');
  sync.signal('SIGTERM');
  expect(await sync.exitCode).toBe(0);
  isShutDown = true;
  expect((await cluster.cli(`sync remove old --config ${file}`)).stdout).toMatch(/removed 1 copy .*\nremoved 0 copies/);
  expect([...methods]).toEqual(['GET']);
  expect((await cluster.cli(`export --to etcd=${url}`)).stderr).toContain('--format is required for an export');
});
