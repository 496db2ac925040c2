import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';

it('status reports why a scheduled backup failed', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-backup-status-'));
  const file = join(directory, 'no-directory');
  writeFileSync(file, '');
  const configuration = `backup: { directory: ${file} }`;
  const cluster = new Cluster({ directory, members: await planMembers(1), configuration });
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
