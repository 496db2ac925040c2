import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { productDefaults, startCluster } from '../../kit/cluster/test-cluster.ts';

const h2spec = join(import.meta.dirname, 'build/h2spec');

it("a member's client port passes h2spec", { timeout: 600_000 }, async (context) => {
  if (!existsSync(h2spec)) context.skip('needs h2spec: run .ci/install tools');
  const cluster = await startCluster({ processes: true, configuration: productDefaults });
  const options = ['--host', '127.0.0.1', '--port', String(cluster.member().client), '--strict', '--timeout', '10'];
  const { stdout } = spawnSync(h2spec, options, { encoding: 'utf8', timeout: 500_000 });
  expect(stdout.slice(stdout.search(/^(Failures:|Finished in)/m))).toContain('146 passed, 0 skipped, 0 failed');
});
