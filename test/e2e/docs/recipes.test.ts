import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { readText } from '../../kit/project/project.ts';

it('`reload.sh` in the README gives nginx the available instances, and keeps the old list if there are none', () => {
  const [, script = ''] = must(/^```\n(#!\/bin\/sh\n.*?)^```$/ms.exec(readText('README.md')), 'a script in README.md');
  const cwd = mkdtempSync(join(tmpdir(), 'rollcall-recipe-'));
  /** Runs it with a `rollcall` that answers like `rollcall resolve`. */
  const listed = (servers: string, exitCode: number): string => {
    writeFileSync(join(cwd, 'rollcall'), `#!/bin/sh\nprintf '${servers}'\nexit ${exitCode}\n`, { mode: 0o755 });
    writeFileSync(join(cwd, 'nginx'), '#!/bin/sh\necho "nginx $*"\n', { mode: 0o755 });
    const run = spawnSync('sh', ['-c', script], {
      cwd,
      encoding: 'utf8',
      env: { PATH: `${cwd}:${process.env['PATH']}` },
    });
    expect([run.stdout, run.stderr, run.status]).toEqual([exitCode === 0 ? 'nginx -s reload\n' : '', '', exitCode]);
    return readFileSync(join(cwd, 'upstream.conf'), 'utf8');
  };
  try {
    const servers = 'server 10.0.0.1:80;\nserver [::1]:80;\n';
    expect(listed('10.0.0.1:80\\n[::1]:80\\n', 0)).toBe(servers);
    expect(listed('', 3)).toBe(servers);
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
});
