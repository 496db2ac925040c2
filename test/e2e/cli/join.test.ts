import { describe, expect, it, vi } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { planMember } from '../../kit/cluster/member-plan.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { until } from '../../kit/fixtures/waiting.ts';

interface Members {
  readonly members: readonly { readonly memberId: string; readonly kind: string }[];
}

const exits = new Map<string, number | null>();
const cluster = await startCluster({ processes: true, onExit: (id, code) => exits.set(id, code) });
cluster.join(await planMember('d'), ['--read-replica']);
await until(() => cluster.logOf('d').includes('"event":"joined"'));

async function kinds(): Promise<string[]> {
  const { members } = JSON.parse(await cluster.must('cluster members --output json')) as Members;
  return members.map(({ memberId, kind }) => `${memberId} ${kind}`);
}

describe('a member that joins a running cluster', () => {
  it('is listed as a read replica, and serves the commands that prefer it', async () => {
    await expect.poll(() => cluster.must('cluster status')).toMatch(/^d +learner \(read replica\) +0 /m);
    expect((await cluster.cli('status --timeout 10s')).stdout).toContain('\n1 read replica: d\n');
    vi.stubEnv('ROLLCALL_SERVER', cluster.addressOf('a'));
    vi.stubEnv('ROLLCALL_PREFERRED_SERVER', cluster.addressOf('d'));
    cleanUp(() => vi.unstubAllEnvs());
    const listing = async (...flags: string[]) => (await cli('services', '--output', 'json', ...flags)).stdout;
    await expect.poll(() => listing()).toMatch(/"member": ?"d"/);
    expect(await listing('--server', cluster.addressOf('a'))).toMatch(/"member": ?"a"/);
  });

  it('is added as a learner, promoted, becomes leader, and is permanently removed', async () => {
    await expect.poll(kinds).toEqual(['a voter', 'd learner']);
    // By default, promote rejects a lagging learner.
    const promoted = await until(async () => {
      const result = await cluster.cli('cluster promote d');
      return result.exitCode !== exitCodes.conflict && result;
    });
    expect([promoted.exitCode, promoted.stdout.split('\n')[0]]).toEqual([exitCodes.ok, 'd is a voter']);
    expect(promoted.stderr).toMatch(/^warning: 2 voters, an even number/);
    expect(await cluster.cli('cluster transfer d')).toMatchObject({ stdout: 'd leads\n', stderr: '' });
    expect(await cluster.must('cluster status')).toMatch(/^a +follower .*\nd +leader /m);
    await cluster.must('cluster remove d');
    expect(await kinds()).toEqual(['a voter']);
    expect(await until(() => exits.get('d'))).toBe(exitCodes.other);
    expect(cluster.logOf('d')).toContain('member d was removed from cluster');
  });
});
