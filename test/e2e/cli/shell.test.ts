import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { beforeEach, describe, expect, it } from 'vitest';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { planCluster, startCluster } from '../../kit/cluster/test-cluster.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import { cli } from '../../kit/fixtures/run-cli.ts';
import { eventually, sleep, until } from '../../kit/fixtures/waiting.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { root } from '../../kit/project/project.ts';
import { RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const cluster = await startCluster();
const { scratch } = cluster;
const client = cluster.client();
const environment = { ...process.env, ...cluster.environment };
const program = `"${process.execPath}" "${launcher}"`;

/** Runs a shell command line. `$ROLLCALL` is the program. */
async function shell(line: string, name: string = 'bash') {
  const child = spawn(name, ['-c', line.replaceAll('$ROLLCALL', program)], { cwd: root, env: environment });
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
  return { status: child.exitCode, stdout, stderr };
}

describe('standard output', () => {
  beforeEach((context) => {
    if (process.platform !== 'linux') context.skip('needs /dev/full and /proc, which only Linux has');
  });

  it('ends an idle watch when its reader closes the pipe', async () => {
    const { status, stdout } = await shell('$ROLLCALL watch unread | head -1; exit ${PIPESTATUS[0]}');
    expect([status, stdout]).toEqual([0, expect.stringMatching(/^0 instances there at revision \d+, .+\n$/)]);
  });

  it('ends a watch quietly if a write finds it closed', async () => {
    const watch = new RollcallProcess(['watch', 'web', '--output', 'json'], environment);
    await watch.says('\n');
    watch.process.stdout?.destroy();
    await cluster.must('register web --id unread --persistent --endpoint main=http://127.0.0.1:1');
    expect([await watch.exitCode, watch.stdout.split('\n').length, watch.stderr]).toEqual([0, 2, '']);
  });

  it.each([['$ROLLCALL services'], ['$ROLLCALL watch'], ['$ROLLCALL services --output json']])(
    'reports a full disk as a write error, not a bug: %s > /dev/full',
    async (line) => {
      const { status, stderr } = await shell(`${line} > /dev/full`);
      expect([status, stderr]).toEqual([1, expect.stringContaining('standard output could not be written')]);
      expect(stderr).not.toContain('    at ');
    },
  );

  it('does not block the exit of a watch if its reader has stalled', async () => {
    const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
    const metadata = { text: 'x'.repeat(7_000) };
    const items = Array.from({ length: 100 }, (_, i) => ({ service: 'large', id: `i${i}`, endpoints, metadata }));
    await client.batchRegister({ instances: items, lifetime: { persistent: true } });
    // Nobody reads what it prints.
    const watch = spawn(process.execPath, [launcher, 'watch', 'large', '--output', 'json'], {
      env: environment,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    cleanUp(() => watch.kill('SIGKILL'));
    await once(watch.stdout, 'readable');
    await sleep(500);
    watch.kill('SIGTERM');
    expect(await once(watch, 'exit')).toEqual([0, null]);
  });
});

it('an empty variable counts as not set', async () => {
  const { status } = await shell('ROLLCALL_OUTPUT= ROLLCALL_TIMEOUT= ROLLCALL_CA= $ROLLCALL services');
  expect(status).toBe(0);
});

it('`check` reads a relative path', async () => {
  const { status, stdout } = await shell('$ROLLCALL check cluster-configs/three-members/a.yaml');
  expect([status, stdout]).toEqual([0, expect.stringContaining('ok: configuration of member a')]);
});

it.runIf(process.platform === 'linux')('invalid UTF-8 is rejected in an argument, and U+FFFD is not', async () => {
  const register = (tag: string) =>
    shell(`$ROLLCALL register s --id a --endpoint m=p://h:1 --persistent --dry-run --tag ${tag}`);
  const { status, stderr } = await register(`"$(printf 'Jos\\351')"`);
  expect([status, stderr]).toEqual([2, expect.stringContaining('argument 10 is not in UTF-8')]);
  expect((await register('\ufffd')).status).toBe(0);
});

it.each(['my files', "it's $HOME (1)"])('a shell can load the client.env of `init` in the folder %s', async (name) => {
  const { stdout } = await cli('init', '--members', 'a=[::1]', '--directory', scratch.file(name));
  const loaded = await shell(`set -e; ${/set -a.*set \+a/.exec(stdout)?.[0]}; printenv ROLLCALL_CA`, 'sh');
  expect(loaded.stdout).toBe(`${scratch.file(name)}/clients/operator/ca.crt\n`);
});

it('a member from the files of `init` accepts only the operator', async () => {
  const [port, folder] = [await freePortRange(3), scratch.file('enforced')];
  const { stdout } = await cli('init', '--members', `a=127.0.0.1:${port}`, '--directory', folder);
  const member = { id: 'a', client: port, peer: port + 1, http: port + 2, configuration: `${folder}/a/member.yaml` };
  const enforced = await planCluster({ processes: true, members: [member] });
  enforced.startAll();
  const asOperator = (line: string) => shell(`${/set -a.*set \+a/.exec(stdout)?.[0]}; $ROLLCALL --timeout 2m ${line}`);
  // A command ends at once while the member does not listen yet.
  await eventually(async () => expect(await asOperator('config set colour blue')).toMatchObject({ status: 0 }));
  // TLS alone keeps an anonymous caller out. Only enforcement denies one that has a certificate but no role.
  await cli('certs', 'client', 'web', '--directory', folder);
  const own = `${folder}/clients/web`;
  for (const [flags, reason] of [
    ['', 'needs a client certificate or a token'],
    [`--certificate ${own}/client.crt --key ${own}/client.key`, 'cert:web'],
  ] as const) {
    const { exitCode, stderr } = await enforced.cli(`--timeout 2m --ca ${own}/ca.crt ${flags} config set colour red`);
    expect([exitCode, stderr]).toEqual([exitCodes.denied, expect.stringContaining(reason)]);
  }
  expect((await asOperator('config get colour')).stdout).toContain('blue');
});

it('Ctrl-Z also suspends the command of run, until the shell resumes both', async (context) => {
  if (process.platform !== 'linux') context.skip('reads states in /proc, which only Linux has');
  const command = `sh -c 'echo $$ > ${scratch.file('command')}; exec sleep 400'`;
  const run = `${program} run stopped --no-wait --no-drain --endpoint main=http://127.0.0.1:9 -- ${command}`;
  scratch.write('job', `${run} & echo $! > ${scratch.file('run')}; wait -f $!`);
  // Job control needs a terminal, which `script` from util-linux provides.
  const job = spawn('script', ['-qec', `bash -m ${scratch.file('job')}`, '/dev/null'], {
    env: environment,
    stdio: 'ignore',
  });
  cleanUp(() => job.kill('SIGKILL'));
  const pids = (): number[] => ['run', 'command'].map((name) => Number(scratch.read(name)));
  await until(() => !pids().includes(0), 'both run');
  const [group = 0] = pids();
  const states = (): string => pids().map(stateOf).join('');
  await until(() => states() === 'SS', 'both wait');
  process.kill(-group, 'SIGTSTP');
  await until(() => states() === 'TT', 'both are stopped');
  process.kill(-group, 'SIGCONT');
  await until(() => states() === 'SS', 'both go on');
  process.kill(group, 'SIGTERM');
  await once(job, 'exit');
  expect(states()).toBe('');
});

/** The process state: `S` sleeping, `T` stopped, '' no such process. */
function stateOf(pid: number): string {
  try {
    return / ([A-Z]) /.exec(readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/^.*\)/, ''))?.[1] ?? '';
  } catch {
    return '';
  }
}
