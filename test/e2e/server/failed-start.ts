import { expect } from 'vitest';
import type { TestCluster } from '../../kit/cluster/test-cluster.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

/** Serves the configuration of `a` in a process that must exit with 1. Resolves with its output. */
export async function failedStart(cluster: TestCluster): Promise<string> {
  const member = new RollcallProcess(['serve', '--config', cluster.configurationFileOf('a')]);
  const code = await member.exitCode;
  const output = member.stdout + member.stderr;
  expect(code, `exit code after: ${output}`).toBe(1);
  return output;
}
