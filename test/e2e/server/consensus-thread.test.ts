// A member exits and reports why when consensus fails, with or without a separate consensus thread.
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { Cluster } from '../../kit/cluster/cluster.ts';
import { type MemberPlan, planMembers } from '../../kit/cluster/member-plan.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { root } from '../../kit/project/project.ts';

describe.each([true, false])('a member with consensusThread: %s', (consensusThread) => {
  let directory: string;
  let plan: MemberPlan;
  let cluster: Cluster;

  beforeEach(async () => {
    directory = mkdtempSync(join(tmpdir(), 'rollcall-consensus-thread-'));
    plan = must((await planMembers(1))[0], 'a member');
    const configuration = `consensusThread: ${consensusThread}`;
    cluster = new Cluster({ directory, members: [plan], configuration });
  });

  afterEach(async () => {
    await cluster.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  /** Runs the member, which is expected to end by itself. */
  function run(): { readonly code: number | null; readonly output: string } {
    const args = [join(root, 'dist/cli/launcher.cjs'), 'serve', '--config', join(directory, 'a.yaml')];
    const ended = spawnSync(process.execPath, args, { cwd: directory, encoding: 'utf8', timeout: 100_000 });
    return { code: ended.status, output: ended.stdout + ended.stderr };
  }

  it('reports that its peer port is in use', async () => {
    const other = createServer();
    other.listen(plan.peer, '127.0.0.1');
    await once(other, 'listening');
    const { code, output } = run();
    other.close();
    expect(code).toBe(1);
    expect(output).toMatch(/cannot listen: listen EADDRINUSE.*Is another member running here\?/);
  });

  it('exits with file, offset and both values if its log is older than its state', async () => {
    cluster.start('a');
    await cluster.leader(50_000);
    // By itself a leader begins its term, raises the feature level, and draws the first id of a lease.
    const last = await until(async () => {
      const { featureLevel, featureLevelMax, appliedIndex } = (await cluster.statusOf('a')) ?? {};
      const applied = Number(appliedIndex ?? 0);
      return featureLevel === featureLevelMax && applied >= 3 ? applied : undefined;
    }, 'all that a new cluster writes');
    await cluster.kill('a', 'SIGTERM');
    const data = cluster.dataDirectoryOf('a');
    cpSync(join(data, 'log'), join(directory, 'log-before'), { recursive: true });
    // Each start appends the entry by which its term begins.
    cluster.start('a');
    await until(async () => {
      const status = await cluster.statusOf('a');
      return Number(status?.flushedIndex ?? 0) > last ? true : undefined;
    }, 'a flush of the next term');
    await cluster.kill('a', 'SIGTERM');
    rmSync(join(data, 'log'), { recursive: true });
    cpSync(join(directory, 'log-before'), join(data, 'log'), { recursive: true });
    const { code, output } = run();
    expect(code).toBe(1);
    expect(output).toMatch(/\.seg at byte \d+: .*the log ends with entry \d+, but entries up to \d+ were applied/);
    expect(output).toContain(`the log ends with entry ${last}, but entries up to ${last + 1} were applied`);
  });
});

describe('a consensus thread that exits unexpectedly', () => {
  it('is reported as a fatal error', () => {
    const program = `
      import { startConsensusThread } from '${root}/src/server/consensus-thread.ts';
      import { SystemClock } from '${root}/src/base/system-clock.ts';
      import { replicaTimes } from '${root}/src/core/replica/times.ts';
      const ticks = { tickMs: 50, heartbeatTicks: 2, electionTicksMin: 10, electionTicksMax: 20 };
      const where = { memberId: 'a', dataDirectory: '/dev/null/no', segmentBytes: 4194304, host: '127.0.0.1', port: 0 };
      const consensus = startConsensusThread({
        ...where,
        ...ticks,
        clock: new SystemClock(),
        times: replicaTimes(50, 2, 10, 20),
        onDiskWrite: () => undefined,
        onPriority: () => undefined,
      });
      consensus.attach({ onFatal: (error) => process.stdout.write(\`told: \${error.message}\\n\`) });
      await consensus.listen().catch(() => undefined);
    `;
    // A file: a thread takes over the arguments of its process, and with them what `--eval` runs.
    const folder = mkdtempSync(join(tmpdir(), 'rollcall-thread-'));
    const file = join(folder, 'program.mts');
    writeFileSync(file, program);
    const options = { cwd: root, encoding: 'utf8', timeout: 100_000 } as const;
    const ended = spawnSync(process.execPath, ['--import', 'tsx', file], options);
    rmSync(folder, { recursive: true });
    expect(ended.stderr).not.toMatch(/Error/);
    expect(ended.stdout).toMatch(/^told: .*no.*\n$/);
  });
});
