import { execFile } from 'node:child_process';
import { chmodSync, cpSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { vi } from 'vitest';
import type { Publishable } from '../../../scripts/release/archives.ts';
import { must } from '../../../src/base/assert.ts';
import { readText, repositoryPaths, root } from '../../kit/project/project.ts';
import type { Scratch } from '../../kit/fixtures/scratch.ts';

// The pages name a release, while package.json may have a version between two.
export const version = must(
  /rollcall-([\d.]+)-linux/.exec(readText('docs/guides/install.md'))?.[1],
  'a version in install.md',
);

/** Builds the executable `rollcall` from a copy of the sources, and these files of a release. */
export async function makeRelease(release: Scratch, makers: readonly ((given: Publishable) => void)[]): Promise<void> {
  const [documents, sources, executable] = [release.file('documents'), release.file('clone'), release.file('rollcall')];
  for (const path of repositoryPaths()) cpSync(join(root, path), join(sources, path));
  // This stands for `npm ci`.
  symlinkSync(join(root, 'node_modules'), join(sources, 'node_modules'));
  const build = /`(\S+)`, on Linux \| `npm ci && (.+)`/.exec(readText('docs/guides/install.md'));
  const [, made = '', command = ''] = must(build, 'the command that makes the file in install.md');
  await promisify(execFile)('sh', ['-c', command], { cwd: sources });
  renameSync(join(sources, made), executable);
  cpSync(join(root, 'cluster-configs'), join(documents, 'cluster-configs'), { recursive: true });
  chmodSync(release.path, 0o755);
  const given = { version, executable, documents, homepage: 'https://code.example/rollcall' };
  // The usual levels would take three times as long.
  vi.stubEnv('GZIP', '-1');
  vi.stubEnv('DPKG_DEB_COMPRESSOR_LEVEL', '1');
  for (const make of makers) {
    make({ ...given, architecture: 'x64', out: release.path, work: release.path });
  }
  vi.unstubAllEnvs();
}
