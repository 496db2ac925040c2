import { spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const client = cluster.client();

/** Runs this script with the lock. */
const lock = (name: string, script: string, ...options: readonly string[]): RollcallProcess =>
  new RollcallProcess(['lock', name, ...options, '--', '/bin/sh', '-c', script], {
    ...cluster.environment,
    NOTES: scratch.file('notes'),
  });

const waits = (name: string) => until(async () => (await client.listLocks({ prefix: name })).locks[0]?.waiting === 1);

describe('rollcall lock', () => {
  it('serializes commands, gives them increasing fencing tokens, and returns their exit codes', async () => {
    const tell = 'echo "$ROLLCALL_LOCK $ROLLCALL_FENCE"';
    const first = lock('one', `${tell}; until [ -e "$NOTES" ]; do sleep 0.05; done; exit 7`);
    await first.says('one ');
    const second = lock('one', tell);
    await waits('one');
    expect(await cluster.must('locks one')).toMatch(
      /^LOCK +TOKEN +HOLDER +SINCE +WAITING\none +\d+ +anonymous \(.+\) .+ ago +anonymous \(/,
    );
    expect(await lock('one', 'true', '--no-wait').exitCode).toBe(6);
    expect(second.stdout).toBe('');
    scratch.write('notes', '');
    expect([await first.exitCode, await second.exitCode]).toEqual([7, 0]);
    const [a = 0, b = 0] = [first, second].map(({ stdout }) => Number(/^one (\d+)\n$/.exec(stdout)?.[1]));
    expect(b).toBeGreaterThan(a);
  });

  it('forwards signals, and holds the lock until the command exits', async () => {
    const onSignal = 'sleep 0.3; echo done > $NOTES.signals; exit 3';
    const first = lock('signals', `trap "${onSignal}" TERM; echo up; while :; do sleep 0.05; done`);
    await first.says('up');
    const second = lock('signals', 'cat $NOTES.signals');
    await waits('signals');
    first.signal('SIGTERM');
    expect([await first.exitCode, await second.exitCode, second.stdout]).toEqual([3, 0, 'done\n']);
  });

  it('stops its command when the lock is lost, and says so', async () => {
    const each = lock('lost', 'echo up; exec sleep 400', '--ttl', '5s');
    await each.says('up');
    const { locks } = await client.listLocks({ prefix: 'lost' });
    await client.revokeLease({ leaseId: locks[0]?.holder.leaseId ?? 0 });
    expect(await each.exitCode).toBe(6);
    expect(each.stderr).toContain('the lock lost is lost: its lease has ended');
  });

  it.concurrent.each(['SIGKILL', 'SIGSTOP'] as const)(
    'has its command killed by the guard after %s',
    async (signal) => {
      const name = `gone-${signal.toLowerCase()}`;
      const each = lock(name, 'echo $$; exec sleep 400', '--ttl', '5s');
      await each.says(/^\d+\n/);
      const pid = Number.parseInt(each.stdout, 10);
      const guard = await until(() => {
        const lines = spawnSync('ps', ['-eo', 'args'], { encoding: 'utf8' }).stdout.split('\n');
        return lines.find((line) => line.includes('kill -s KILL') && line.endsWith(` ${pid}`));
      }, 'its guard');
      // The guard's last arguments are the seconds to wait and the process group.
      expect(Number(guard.split(' ').at(-2))).toBeLessThan(5);
      each.signal(signal);
      const state = (): string => spawnSync('ps', ['-o', 'stat=', '-p', `${pid}`], { encoding: 'utf8' }).stdout;
      // A stopped parent leaves it a zombie.
      await until(() => /^(?:Z.*\n)?$/.test(state()));
      each.signal('SIGCONT');
    },
  );

  it('prints a usage hint if the command is missing', async () => {
    const { exitCode, stderr } = await cluster.cli('lock x');
    expect([exitCode, stderr]).toEqual([2, expect.stringContaining('write it after --')]);
  });

  it('leaves the options behind -- to the command', async () => {
    const command = ['sh', '-c', 'echo "$ROLLCALL_NAMESPACE $*" > "$0"', scratch.file('args')];
    await cluster.must(['lock', 'list', '-nshop', '--', ...command, 'x', '-n', 'other', '-ojson', '-A']);
    expect(scratch.read('args')).toBe('shop x -n other -ojson -A\n');
  });
});
