import { writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { readText } from '../../kit/project/project.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { RollcallProcess, startDev } from '../../kit/support/cli/rollcall-process.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { serve } from '../../kit/support/sync/helpers.ts';

it('a file without `export` only reads its registry, and `sync remove` does not contact it', async () => {
  const scratch = new Scratch();
  onTestFinished(() => scratch.remove());
  const { address, process: member } = await startDev();
  onTestFinished(() => member.kill());
  const rollcall = (line: string) => cli('--server', address, ...line.split(' '));
  const recorded = JSON.parse(readText('test/integration/sync/recorded/nacos.json')) as Record<string, object>;
  const methods = new Set<string>();
  let isShutDown = false;
  const url = await serve(({ method, url: { pathname } }, response) => {
    methods.add(method);
    return isShutDown ? void response.destroy() : recorded[pathname.includes('/service/') ? 'services' : 'instances'];
  });
  const file = scratch.file('sync.yaml');
  writeFileSync(file, `registries: {old: {kind: nacos, url: "${url}", import: ["*"]}}`);
  expect((await rollcall('register web --id 1 --persistent --endpoint main=http://127.0.0.1:1')).stdout).toContain(
    'web',
  );

  const sync = new RollcallProcess(['--server', address, 'sync', '--config', file]);
  onTestFinished(() => sync.kill());
  await sync.says('wrote copies');
  sync.signal('SIGTERM');
  await expect.poll(() => sync.process.exitCode, { timeout: 30_000 }).toBe(0);
  isShutDown = true;
  expect((await rollcall(`sync remove old --config ${file}`)).stdout).toMatch(/removed 1 copy .*\nremoved 0 copies/);
  expect([...methods]).toEqual(['GET']);
  expect((await rollcall(`export --to etcd=${url}`)).stderr).toContain('--format is required for an export');
});
