import { describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';

const cluster = await startCluster();
const cli = (...args: readonly string[]) => cluster.cli(args);
const startCli = (...args: readonly string[]) => cluster.startCli(args);
const web = ['register', 'web', '--endpoint', 'main=http://127.0.0.1:1', '--id'] as const;

describe('the command line and a real member', () => {
  it('registers, discovers, lists and deregisters', async () => {
    const first = await cli(...web, 'web-1', ...'--persistent --version-label 1.2.3 --zone z --weight 0'.split(' '));
    expect(first.stdout).toMatch(/^registered web\/web-1: incarnation \d+, revision \d+\n$/);
    const again = await cli(...web, 'web-1', '--persistent', '--if-absent');
    expect(again.exitCode).toBe(exitCodes.conflict);
    const found = JSON.parse((await cli('discover', 'web', '--output', 'json')).stdout) as object;
    expect(found).toMatchObject({
      schema: 'rollcall.discover.v1',
      known: true,
      exact: true,
      consistency: 'linearizable',
      instances: [{ id: 'web-1', version: '1.2.3', weight: 0, zone: 'z', leaseId: 0, status: 'up' }],
    });
    expect((await cli('services', '--prefix', 'we')).stdout).toMatch(/\nweb +1 +\d+ +\w.*\n$/);
    expect((await cli('deregister', 'web', '--id', 'web-1', '--incarnation', '999')).exitCode).toBe(exitCodes.conflict);
    expect((await cli('deregister', 'web', '--id', 'web-1')).stdout).toMatch(/^deregistered web\/web-1/);
    const absent = await cli('deregister', 'web', '--id', 'web-1');
    expect([absent.exitCode, absent.stdout]).toEqual([exitCodes.ok, '']);
    expect(absent.stderr).toContain('was not registered');
  });

  it('reports unknown services and rejected requests', async () => {
    for (const args of [
      ['discover', 'nobody'],
      ['watch', 'nobody', '--once'],
    ]) {
      const { exitCode, stderr } = await cli(...args);
      expect([exitCode, stderr]).toEqual([exitCodes.notFound, expect.stringContaining('is unknown in namespace')]);
    }
    const short = await cli(...web, 'short', '--ttl', '999ms');
    expect([short.exitCode, short.stderr]).toEqual([exitCodes.usage, expect.stringContaining('ttl_ms')]);
    expect((await cli(...web, 'x', '--lease', '424242')).exitCode).toBe(exitCodes.notFound);
  });

  it('keeps an instance alive beyond its TTL and deregisters it on exit, as a watch confirms', async () => {
    const watch = startCli('watch', 'web');
    await until(() => watch.stdout().includes('there at revision'), 'the snapshot');
    const keeper = startCli(...web, 'kept', '--ttl', '6s', '--keep-alive');
    await until(() => watch.stdout().includes('+ web/kept'), 'it is registered');
    await cluster.clock.advance(20_000);
    keeper.interrupt();
    expect(await keeper.exitCode).toBe(exitCodes.ok);
    await until(() => watch.stdout().includes('- web/kept  deregistered'), 'it is deregistered');
    expect(watch.stdout()).not.toContain('expired');
    watch.interrupt();
    expect(await watch.exitCode).toBe(exitCodes.ok);
  });

  it('exits --keep-alive with an error if the instance is taken over or deregistered', async () => {
    const keep = [...web, 'taken', '--ttl', '10s', '--keep-alive'];
    const first = startCli(...keep);
    await until(() => first.stdout().includes('registered web/taken'), 'the first');
    const second = startCli(...keep);
    expect(await first.exitCode).toBe(exitCodes.conflict);
    expect(first.stderr()).toMatch(/\nerror: web\/taken is no longer registered: .* as incarnation \d+\n/);
    await until(() => second.stdout().includes('took over web/taken'), 'the second');
    const refused = await cli(...keep, '--if-absent');
    expect([refused.exitCode, refused.stdout]).toEqual([exitCodes.conflict, '']);
    await cli('deregister', 'web', '--id', 'taken');
    expect(await second.exitCode).toBe(exitCodes.conflict);
    expect(second.stderr()).toContain('another client deregistered it');
    const third = startCli(...keep, '--if-absent', '--output', 'json');
    await until(() => third.stdout() !== '', 'the third');
    const { leaseId, replaced } = JSON.parse(third.stdout()) as { leaseId: number; replaced: boolean };
    const { stdout } = await cli('discover', 'web', '--output', 'json');
    expect([replaced, JSON.parse(stdout)]).toEqual([
      false,
      expect.objectContaining({ instances: [expect.objectContaining({ leaseId })] }),
    ]);
    third.interrupt();
    expect(await third.exitCode).toBe(exitCodes.ok);
  });

  it('replays changes and exits with --since and --once', async () => {
    const { stdout } = await cli(...web, 'since-1', '--persistent', '--output', 'json');
    const { revision } = JSON.parse(stdout) as { revision: number };
    await cli('deregister', 'web', '--id', 'since-1', '--reason', 'to see it');
    const since = ['--since', String(revision)];
    const told = await cli('watch', 'web', ...since, '--once');
    expect(told.stdout).toMatch(/^- web\/since-1 {2}deregistered: to see it {2}\(revision \d+\)\n$/);
    const elsewhere = await cli('watch', 'web', ...since, '--cluster-id', 'a'.repeat(32), '--once');
    expect(elsewhere.stdout).toMatch(/ there at revision \d+, .*; this replaces everything above/);
  });

  it('shows the member as leader', async () => {
    const { stdout, exitCode } = await cli('cluster', 'status');
    expect(exitCode).toBe(exitCodes.ok);
    expect(stdout.split('\n')[1]).toMatch(/^a +leader /);
  });
});
