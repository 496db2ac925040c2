import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';

const canMount = spawnSync('unshare', ['-Urm', 'mount', '-t', 'tmpfs', 'tmpfs', tmpdir()]).status === 0;

const runMsMax = 280_000;

function runChaos(): SpawnSyncReturns<string> {
  const report = new Scratch().path;
  const script = [
    '-Urm',
    process.execPath,
    '--import',
    'tsx',
    join(root, 'scripts/test/chaos.ts'),
    '--place',
    'processes',
  ];
  const faults = ['--faults', 'disks-full,failing-disk', '--members', '3', '--runs', '1', '--per-run', '2'];
  const load = ['--rate', '100', '--report', report];
  return spawnSync('unshare', [...script, ...faults, ...load], { cwd: root, encoding: 'utf8', timeout: runMsMax });
}

// docs/architecture/chaos.md has the command for more of it.
it('members survive a full and a failing disk, and lose nothing that was acknowledged', {
  timeout: runMsMax + 10_000,
}, (context) => {
  if (!canMount) context.skip('needs a mount namespace of its own: unshare -Urm');
  const run = runChaos();
  expect(run.stderr).toBe('');
  // Checked first, because the list of failed tests shows only the first 400 characters of a cause.
  expect(run.stdout.match(/(VOID|VIOLATION of \S+): .*/g)?.join('\n') ?? '').toBe('');
  expect(run.error).toBeUndefined();
  expect(run.stdout).toMatch(/^GOOD: 1 runs, 0 violations, 0 void, \d{3,} operations/m);
  expect(run.status).toBe(0);
});
