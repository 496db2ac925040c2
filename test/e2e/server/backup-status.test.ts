import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { planMembers, ProcessCluster } from '../../kit/processes/process-cluster.ts';
import { cli } from '../../kit/support/cli/run-cli.ts';

it('status reports why a scheduled backup failed', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-backup-status-'));
  const file = join(directory, 'no-directory');
  writeFileSync(file, '');
  const extraConfiguration = `backup: { directory: ${file} }`;
  const cluster = new ProcessCluster({ directory, members: await planMembers(1), extraConfiguration });
  try {
    cluster.startAll();
    await cluster.leader(60_000);
    await expect
      .poll(() => cli('status', '--server', cluster.clientAddresses.join(',')))
      .toMatchObject({
        exitCode: 1,
        stdout: expect.stringMatching(/member a failed to write its scheduled backup: .*no-directory/) as string,
      });
  } finally {
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  }
});
