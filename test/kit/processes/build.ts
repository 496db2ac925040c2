import { spawnSync } from 'node:child_process';
import { root } from '../project/project.ts';

/** Brings `dist/` up to date, which is what members and commands run in tests. */
export function setup(): void {
  const run = spawnSync(process.execPath, ['--import', 'tsx', 'scripts/build/prepare.ts'], {
    cwd: root,
    encoding: 'utf8',
  });
  if (run.status !== 0) throw new Error(`scripts/build/prepare.ts failed:\n${run.stdout}${run.stderr}`);
}
