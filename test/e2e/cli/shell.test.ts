import type { ChildProcess } from 'node:child_process';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, beforeEach, describe, expect, inject, it } from 'vitest';
import { RollcallClient } from '../../../src/client/client.ts';
import { until } from '../../kit/fixtures/waiting.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { devDocument, RollcallProcess } from '../../kit/support/cli/rollcall-process.ts';

const scratch = new Scratch();
const address = inject('members');
const client = new RollcallClient({ servers: address.split(',') });
const environment = { ...process.env, ROLLCALL_SERVER: address, ROLLCALL: `"${process.execPath}" "${launcher}"` };
const started: RollcallProcess[] = [];

afterEach(async () => {
  await Promise.all(started.splice(0).map((each) => each.kill()));
});

afterAll(() => {
  client.close();
  scratch.remove();
});

/** Runs a shell command line with a timeout. `$ROLLCALL` is the program. */
function shell(line: string): { readonly status: number | null; readonly stdout: string; readonly stderr: string } {
  return spawnSync('bash', ['-c', line.replaceAll('$ROLLCALL', environment.ROLLCALL)], {
    env: environment,
    encoding: 'utf8',
    timeout: 50_000,
  });
}

function start(...args: readonly string[]): RollcallProcess {
  const each = new RollcallProcess(args, { ROLLCALL_SERVER: address });
  started.push(each);
  return each;
}

describe('standard output', () => {
  beforeEach((context) => {
    if (process.platform !== 'linux') context.skip('needs /dev/full and /proc, which only Linux has');
  });

  it('ends an idle watch when its reader closes the pipe', () => {
    const { status, stdout } = shell('$ROLLCALL watch unread | head -1; exit ${PIPESTATUS[0]}');
    expect([status, stdout]).toEqual([0, expect.stringMatching(/^0 instances there at revision \d+, .+\n$/)]);
  });

  it.each([['$ROLLCALL services'], ['$ROLLCALL watch'], ['$ROLLCALL services --output json']])(
    'reports a full disk as a write error, not a bug: %s > /dev/full',
    (line) => {
      const { status, stderr } = shell(`${line} > /dev/full`);
      expect([status, stderr]).toEqual([1, expect.stringContaining('standard output could not be written')]);
      expect(stderr).not.toContain('    at ');
    },
  );

  it('does not block the exit of a watch if its reader has stalled', async () => {
    const endpoints = [{ name: 'main', protocol: 'http', address: '10.0.0.1', port: 80 }];
    const metadata = { text: 'x'.repeat(7_000) };
    const items = Array.from({ length: 100 }, (_, i) => ({ service: 'large', id: `i${i}`, endpoints, metadata }));
    await client.batchRegister({ instances: items, lifetime: { ttlMs: 60_000 } });
    // Nobody reads what it prints.
    const watch = spawn(process.execPath, [launcher, 'watch', 'large', '--output', 'json'], {
      env: environment,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    try {
      await once(watch.stdout, 'readable');
      await sleep(500);
      watch.kill('SIGTERM');
      expect(await endOf(watch)).toBe(0);
    } finally {
      watch.kill('SIGKILL');
    }
  });
});

it('an empty variable counts as not set', () => {
  const { status } = shell('ROLLCALL_OUTPUT= ROLLCALL_TIMEOUT= ROLLCALL_CA= $ROLLCALL services');
  expect(status).toBe(0);
});

async function endOf(child: ChildProcess): Promise<number | null> {
  const [code] = (await once(child, 'exit', { signal: AbortSignal.timeout(20_000) })) as [number | null];
  return code;
}

describe('signals', () => {
  it('closing the terminal removes the temporary data of dev', async () => {
    const dev = start('dev', '--port', '0', '--output', 'json');
    await dev.says(devDocument);
    const { directory } = JSON.parse(devDocument.exec(dev.stdout)?.[0] ?? '') as { directory: string };
    expect(existsSync(directory)).toBe(true);
    dev.signal('SIGHUP');
    dev.signal('SIGHUP');
    expect([await dev.exitCode, existsSync(directory)]).toEqual([0, false]);
  });

  it('Ctrl-Z also suspends the command of run, until the shell resumes both', async (context) => {
    if (process.platform !== 'linux') context.skip('reads states in /proc, which only Linux has');
    const command = `sh -c 'echo $$ > ${scratch.file('command')}; exec sleep 50'`;
    const run = `${environment.ROLLCALL} run stopped --no-wait --endpoint main=http://127.0.0.1:9 -- ${command}`;
    writeFileSync(scratch.file('job'), `${run} & echo $! > ${scratch.file('run')}; wait -f $!`);
    // Job control needs a terminal, which `script` from util-linux provides.
    const job = spawn('script', ['-qec', `bash -m ${scratch.file('job')}`, '/dev/null'], {
      env: environment,
      stdio: 'ignore',
    });
    try {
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
      await endOf(job);
      expect(states()).toBe('');
    } finally {
      job.kill('SIGKILL');
    }
  });
});

/** The process state: `S` sleeping, `T` stopped, '' no such process. */
function stateOf(pid: number): string {
  try {
    return / ([A-Z]) /.exec(readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/^.*\)/, ''))?.[1] ?? '';
  } catch {
    return '';
  }
}
