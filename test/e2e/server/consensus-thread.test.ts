// A member exits and reports why when consensus fails, with or without a separate consensus thread.
import { spawnSync } from 'node:child_process';
import { cpSync, rmSync } from 'node:fs';
import { connect } from 'node:http2';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { planCluster, startCluster } from '../../kit/cluster/test-cluster.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { listen } from '../../kit/fixtures/servers.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { root } from '../../kit/project/project.ts';
import { failedStart } from './failed-start.ts';

describe.each([true, false])('a member with consensusThread: %s', (consensusThread) => {
  const options = { processes: true, configuration: `consensusThread: ${consensusThread}` };

  it('reports that its peer port is in use', async () => {
    const cluster = await planCluster(options);
    await listen(createServer(), cluster.member().peer);
    expect(await failedStart(cluster)).toMatch(/cannot listen: listen EADDRINUSE.*Is another member running here\?/);
  });

  it('exits with file, offset and both values if its log is older than its state', async () => {
    const cluster = await startCluster(options);
    // By itself a leader begins its term, raises the feature level, and draws the first id of a lease.
    const last = await until(async () => {
      const applied = Number((await cluster.statusOf('a'))?.appliedIndex);
      return applied >= 3 && applied;
    }, 'all that a new cluster writes');
    await cluster.kill('a', 'SIGTERM');
    const data = cluster.dataDirectoryOf('a');
    cpSync(join(data, 'log'), cluster.scratch.file('log-before'), { recursive: true });
    // Each start appends the entry by which its term begins.
    cluster.start('a');
    await until(async () => Number((await cluster.statusOf('a'))?.flushedIndex) > last);
    await cluster.kill('a', 'SIGTERM');
    rmSync(join(data, 'log'), { recursive: true });
    cpSync(cluster.scratch.file('log-before'), join(data, 'log'), { recursive: true });
    const output = await failedStart(cluster);
    expect(output).toMatch(/\.seg at byte \d+: .*the log ends with entry \d+, but entries up to \d+ were applied/);
    expect(output).toContain(`the log ends with entry ${last}, but entries up to ${last + 1} were applied`);
  });
});

it('keeps the exit code of a member that fails while its consensus thread reads requests', async () => {
  const cluster = await planCluster({ processes: true, configuration: 'consensusThread: true' });
  // An error that the member expects, since the rig takes any other for a crash.
  const failure = `process.on('SIGUSR2', () => { throw Object.assign(new Error('planned'), { syscall: 'listen' }) })`;
  cluster.start('a', [], ['--require', cluster.scratch.write('failure.cjs', failure)]);
  await cluster.ready();
  let responses = 0;
  for (let i = 0; i < 32; i++) {
    const session = connect(`http://127.0.0.1:${cluster.member().peer}`).on('error', () => {});
    const call = (): void => {
      if (session.closed || session.destroyed) return;
      const stream = session.request({ ':method': 'POST' }).on('error', () => {});
      stream.on('response', () => responses++);
      stream.on('close', call).resume().end('body');
    };
    for (let j = 0; j < 8; j++) call();
  }
  await until(() => responses > 1_000);
  expect(await cluster.kill('a', 'SIGUSR2')).toBe(1);
});

describe('a consensus thread that exits unexpectedly', () => {
  it('is reported as a fatal error', () => {
    const program = `
      import { startConsensusThread } from '${root}/src/server/threads/consensus-thread.ts';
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
    const file = new Scratch().write('program.mts', program);
    const options = { cwd: root, encoding: 'utf8', timeout: 100_000 } as const;
    const ended = spawnSync(process.execPath, ['--import', 'tsx', file], options);
    expect(ended.stderr).not.toMatch(/Error/);
    expect(ended.stdout).toMatch(/^told: .*no.*\n$/);
  });
});
