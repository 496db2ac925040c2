import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { programFrame } from '../../../src/base/system-program.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { readText } from '../../kit/project/project.ts';

// A stub of the CLI: uses the thread pool once, then prints the thread count.
const countThreads = `
const { readdirSync, stat } = require('node:fs');
stat('.', () => {
  const threads = readdirSync('/proc/self/task').length;
  process.stdout.write(JSON.stringify({ size: process.env.UV_THREADPOOL_SIZE, threads }));
});
`;

const scratch = new Scratch();
const launcher = scratch.write('cli/launcher.cjs', readText('dist/cli/launcher.cjs'));

describe('the launcher', () => {
  function run(main: string, env: NodeJS.ProcessEnv): { status: number | null; stdout: string; stderr: string } {
    scratch.write('cli/main.cjs', `${programFrame.begin}${main}${programFrame.end}`);
    return spawnSync(process.execPath, [launcher], { env, encoding: 'utf8' });
  }

  it('sets the thread pool size to 16, unless the environment overrides it', (context) => {
    if (process.platform !== 'linux') context.skip('counts threads in /proc, which only Linux has');
    expect(readdirSync('/proc/self/task').length).toBeGreaterThan(1);
    const { UV_THREADPOOL_SIZE: _set, ...env } = process.env;
    const counted = (extra: NodeJS.ProcessEnv): unknown => JSON.parse(run(countThreads, { ...env, ...extra }).stdout);
    const one = counted({ UV_THREADPOOL_SIZE: '1' });
    expect(one).toEqual({ size: '1', threads: expect.any(Number) });
    const base = (one as { threads: number }).threads - 1;
    expect(counted({})).toEqual({ size: '16', threads: base + 16 });
    expect(counted({ UV_THREADPOOL_SIZE: '7' })).toEqual({ size: '7', threads: base + 7 });
  });

  it('exits on a signal as PID 1, until the program installs its own handlers', (context) => {
    if (process.platform !== 'linux') context.skip('finds its number in /proc, which only Linux has');
    const preload = scratch.write('first.cjs', "Object.defineProperty(process, 'pid', { value: 1 });\n");
    const env = { ...process.env, NODE_OPTIONS: `--require ${preload}` };
    const struck = `const { readlinkSync } = require('node:fs');
      setTimeout(() => undefined, 60_000);
      process.kill(Number(readlinkSync('/proc/self')), 'SIGTERM');`;
    expect(run(struck, env)).toMatchObject({ status: 143, signal: null });
    expect(run(`process.on('SIGTERM', () => process.exit(7));\n${struck}`, env)).toMatchObject({ status: 7 });
  });

  it('does not open the debugger on SIGUSR1', (context) => {
    if (process.platform !== 'linux') context.skip('finds its number in /proc, which only Linux has');
    const struck = `const { readlinkSync } = require('node:fs');
      process.kill(Number(readlinkSync('/proc/self')), 'SIGUSR1');
      setTimeout(() => undefined, 500);`;
    expect(run(struck, process.env)).toMatchObject({ status: 0, signal: null, stderr: '' });
  });

  it('reports why the program cannot be loaded', () => {
    const result = run("throw new Error('no such luck');", process.env);
    expect(result.status).toBe(1);
    expect(result.stderr).toMatch(/^rollcall could not start: Error: no such luck/);
  });

  it('rejects a Node.js that is too old', () => {
    const preload = scratch.write(
      'older.cjs',
      "Object.defineProperty(process.versions, 'node', { value: '24.9.0' });\n",
    );
    const result = run('process.exitCode = 0;', { ...process.env, NODE_OPTIONS: `--require ${preload}` });
    expect(result.status).toBe(2);
    expect(result.stderr).toMatch(/needs Node\.js 26 or newer, this is 24\.9\.0/);
  });
});
