import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { readText } from '../../kit/project/project.ts';

it('`reload.sh` in the manual gives nginx weights and empty services, and keeps the list if the registry fails', () => {
  const [, script = ''] = must(
    /^```\n(#!\/bin\/sh\n.*?)^```$/ms.exec(readText('docs/guides/interfaces.md')),
    'a script in interfaces.md',
  );
  const cwd = mkdtempSync(join(tmpdir(), 'rollcall-recipe-'));
  /** Runs it with a `rollcall` that answers like `rollcall resolve`. */
  const listed = (servers: string, exitCode: number): string => {
    writeFileSync(join(cwd, 'rollcall'), `#!/bin/sh\nprintf '${servers}'\nexit ${exitCode}\n`, { mode: 0o755 });
    writeFileSync(join(cwd, 'nginx'), '#!/bin/sh\necho "nginx $*"\n', { mode: 0o755 });
    writeFileSync(join(cwd, 'sleep'), '#!/bin/sh\n', { mode: 0o755 });
    const run = spawnSync('sh', ['-c', script], {
      cwd,
      encoding: 'utf8',
      env: { PATH: `${cwd}:${process.env['PATH']}` },
    });
    expect([run.stdout, run.stderr, run.status]).toEqual(exitCode === 5 ? ['', '', 1] : ['nginx -s reload\n', '', 0]);
    return readFileSync(join(cwd, 'upstream.conf'), 'utf8');
  };
  try {
    const servers = 'server 10.0.0.1:80 weight=1000;\nserver [::1]:80 weight=1;\nserver old:80 weight=1000 backup;\n';
    expect(listed('10.0.0.1:80 0 999900\\n[::1]:80 0 100\\nold:80 2 1000000\\n', 0)).toBe(servers);
    expect(listed('', 5)).toBe(servers);
    expect(listed('', 3)).toBe('server 127.0.0.1:1 down;\n');
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
});
