import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { planMembers } from '../../kit/cluster/member-plan.ts';

const h2spec = join(import.meta.dirname, 'build/h2spec');

it("a member's client port passes h2spec", { timeout: 600_000 }, async (context) => {
  if (!existsSync(h2spec)) context.skip('needs h2spec: run .ci/install tools');
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-h2spec-'));
  const members = await planMembers(1);
  const cluster = new Cluster({ directory, members });
  onTestFinished(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true });
  });
  cluster.startAll();
  await cluster.whole(60_000);

  const options = ['--host', '127.0.0.1', '--port', String(members[0]?.client), '--strict', '--timeout', '10'];
  const { stdout } = spawnSync(h2spec, options, { encoding: 'utf8', timeout: 500_000 });
  expect(stdout.slice(stdout.search(/^(Failures:|Finished in)/m))).toContain('146 passed, 0 skipped, 0 failed');
});
