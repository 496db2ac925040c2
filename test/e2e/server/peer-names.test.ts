import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';

const scratch = new Scratch();
scratch.write('resolv.conf', 'nameserver 127.0.0.53\n');
scratch.write('nsswitch.conf', 'hosts: files dns\n');

/** Runs a command in its own network namespace, with the test resolver. */
function runApart(...command: readonly string[]) {
  const replaced = ['resolv.conf', 'nsswitch.conf'].map((file) => `mount --bind ${scratch.file(file)} /etc/${file}`);
  const script = ['ip link set lo up', ...replaced, 'exec "$@"'].join(' && ');
  const args = ['-rmn', 'sh', '-c', script, 'sh', ...command];
  return spawnSync('unshare', args, { cwd: root, encoding: 'utf8', timeout: 290_000 });
}

it('keeps quorum and reconnects while peer DNS names change, disappear or resolve slowly', (context) => {
  const isThere = runApart('true').status === 0;
  if (!isThere) context.skip('needs unshare, ip and mount, and the right to make a user namespace');
  const run = runApart(process.execPath, '--import', 'tsx', join(root, 'test/e2e/server/peer-names/renumber.ts'));
  expect(run, `${run.stderr}${run.stdout}`).toMatchObject({ status: 0, stderr: '' });
  expect(run.stdout).toMatch(/^\d{3,} acknowledged writes, \d+ ids checked, 0 failed$/m);
});
