import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { startCluster } from '../../kit/cluster/test-cluster.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const cluster = await startCluster();
const client = cluster.client();

/** Like most scripts, this one does not forward signals. It prints the id of the process that it starts. */
const script = 'sleep 1000 & echo "worker $!"; wait; echo done';

function start(args: readonly string[], text = script): RollcallProcess {
  return new RollcallProcess([...args, '--', '/bin/sh', '-c', text], cluster.environment);
}

async function workerOf(each: RollcallProcess): Promise<number> {
  await each.says(/^worker \d+\n/m);
  return Number(/^worker (\d+)\n/m.exec(each.stdout)?.[1]);
}

/** A zombie does not count as running. */
function isRunning(pid: number): boolean {
  return /^[^Z]/.test(spawnSync('ps', ['-o', 'stat=', '-p', `${pid}`], { encoding: 'utf8' }).stdout);
}

const run = ['run', 'group', '--endpoint', 'main=http://127.0.0.1:9', '--no-wait', '--drain-timeout', '100ms'];
const lock = ['lock', 'group'];
const watch = ['watch', 'group'];
const watchOnce = ['watch', 'group', '--once'];

describe('a descendant of the command', () => {
  it.each([
    ['run', 'SIGTERM', run],
    ['run', 'SIGINT', run],
    ['run', 'SIGHUP', run],
    ['lock', 'SIGTERM', lock],
    ['lock', 'SIGINT', lock],
    ['watch', 'SIGTERM', watch],
    ['watch --once', 'SIGTERM', watchOnce],
  ] as const)('is stopped with rollcall %s after %s', async (_, signal, args) => {
    const each = start(args);
    const worker = await workerOf(each);
    each.signal(signal);
    await each.exitCode;
    expect(isRunning(worker)).toBe(false);
  });

  it('is killed after the grace period if it ignores SIGTERM', async () => {
    const each = start(['lock', 'deaf', '--grace', '300ms'], `(trap '' TERM; ${script}) & wait`);
    const worker = await workerOf(each);
    each.signal('SIGTERM');
    expect(await each.exitCode).toBe(128 + 15);
    expect(isRunning(worker)).toBe(false);
    expect(each.stderr).toContain('what /bin/sh has started still runs 300ms after SIGTERM: killing it');
  });

  it('is stopped before another process acquires a lost lock', async () => {
    const each = start(['lock', 'lost-group', '--ttl', '5s']);
    const worker = await workerOf(each);
    const { locks } = await client.listLocks({ prefix: 'lost-group' });
    await client.revokeLease({ leaseId: locks[0]?.holder.leaseId ?? 0 });
    expect(await each.exitCode).toBe(6);
    expect(isRunning(worker)).toBe(false);
  });

  it('is stopped if its service exits by itself', async () => {
    const each = start(run, 'sleep 1000 & echo "worker $!"; exit 3');
    const worker = await workerOf(each);
    expect(await each.exitCode).toBe(3);
    expect(isRunning(worker)).toBe(false);
  });

  it.each([
    ['lock', lock],
    ['watch --once', watchOnce],
  ])('keeps running, with a warning, if the command of rollcall %s exits by itself', async (_, args) => {
    const each = start(args, 'sleep 1000 >&- 2>&- & echo "worker $!"');
    const worker = await workerOf(each);
    expect(await each.exitCode).toBe(0);
    expect(isRunning(worker)).toBe(true);
    expect(each.stderr).toContain('/bin/sh has exited, but processes that it started still run');
    process.kill(worker);
  });
});

const hasNamespaces = spawnSync('unshare', ['-rpf', '--mount-proc', 'true']).status === 0;

it.skipIf(!hasNamespaces)('rollcall lock leaves no zombies in a container without an init process', async () => {
  // Until the guard of the lock has been replaced twice. Only zombies that are never reaped count.
  const text = `guard() { ps -eo pid,args | awk '/sleep .* [k]ill/ { print $1 }'; }
    for i in 1 2; do
      last=$(guard); until now=$(guard) && [ -n "$now" ] && [ "$now" != "$last" ]; do sleep 0.1; done
    done
    for i in $(seq 200); do sleep 0.1; zombies=$(ps -eo stat= | grep -c Z) || break; done
    echo $zombies`;
  const command = ['lock', 'zombies', '--ttl', '5s', '--', '/bin/sh', '-c', text];
  const args = ['-rpf', '--mount-proc', process.execPath, launcher, '--server', cluster.servers, ...command];
  const { stdout } = await promisify(execFile)('unshare', args);
  expect(stdout).toBe('0\n');
});
