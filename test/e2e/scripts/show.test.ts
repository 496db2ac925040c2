import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { homeAt } from '../../../scripts/demo/home.ts';
import { isAlive, readRunRecord } from '../../../scripts/demo/run-record.ts';
import { steps } from '../../../scripts/demo/steps.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { fakePlatform } from '../../kit/fixtures/platform.ts';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { root } from '../../kit/project/project.ts';

/** One run of scripts/demo/demo.ts and what it has printed so far. */
class ShowProcess {
  output = '';
  readonly #child: ChildProcess;
  readonly #ended: Promise<number | null>;

  constructor(args: readonly string[]) {
    const { NO_COLOR: _unset, ...env } = process.env;
    const script = join(root, 'scripts/demo/demo.ts');
    this.#child = spawn(process.execPath, ['--import', import.meta.resolve('tsx'), script, ...args], {
      cwd: root,
      env,
    });
    this.#ended = once(this.#child, 'exit').then(([code]) => code as number | null);
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        this.output += text;
      });
    }
    cleanUp(() => {
      this.signal('SIGTERM');
      return this.#ended;
    });
  }

  /** The pids of all processes that the demo reported starting. */
  get pids(): number[] {
    return [...this.output.matchAll(/\bpid (\d+)/g)].map(([, pid]) => Number(pid));
  }

  exitCode(): Promise<number | null> {
    return this.#ended;
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }
}

describe('npm start', () => {
  let directory: string;
  beforeEach(() => void (directory = new Scratch().path));

  const show = (...args: string[]) => new ShowProcess(['--directory', directory, ...args]);

  function expectNobodyLeft(run: ShowProcess, processes: number): void {
    expect(run.output).toContain(`${processes} processes were started, none is left`);
    expect(run.pids.filter(isAlive)).toEqual([]);
    expect(existsSync(join(directory, 'show.json'))).toBe(false);
  }

  it('runs every step on the data of an interrupted run, and leaves nothing running', async () => {
    // Both runs use the same ports. Reserve them in this process, so that no other test takes one.
    await homeAt(directory);
    const first = show();
    await expect.poll(() => first.output).toContain('registered through');
    const started = readRunRecord(join(directory, 'show.json'))?.processes ?? [];
    expect(started).toHaveLength(9);
    const ended = started.filter(({ pid }) => !isAlive(pid));
    first.signal('SIGTERM');
    expect(await first.exitCode()).toBe(143);
    expect(first.output).toContain('interrupted: SIGTERM');
    // On a busy machine, the show may have come to the step in which it kills an instance.
    for (const { pid } of ended) expect(first.output).toContain(`pid ${pid} killed with SIGKILL`);
    expectNobodyLeft(first, 9);
    expect(started.filter(({ pid }) => isAlive(pid))).toEqual([]);

    const second = show('--once');
    const exitCode = await second.exitCode();
    // Reporters truncate long output, and the cause is near the end.
    expect([exitCode, second.output.match(/FAILED.*/s)?.[0]]).toEqual([0, undefined]);
    expect(second.output).toContain('start 2 on this data');
    const summary = second.output.slice(second.output.indexOf('Summary'));
    for (const { title } of steps) expect(summary).toContain(title);
    expect(summary.match(/^ {2}✓/gm)).toHaveLength(steps.length);
    expect(summary).toMatch(/All 7 steps held, in/);
    // Three members, one of them twice, six of the fleet and a newcomer.
    expectNobodyLeft(second, 11);
    // Not a terminal: plain text.
    expect(second.output).not.toContain('\u001b');
  });

  const options = { cwd: root, encoding: 'utf8', timeout: 60_000 } as const;

  it('passes options on to the demo', () => {
    const { status, stdout } = spawnSync('npm', ['start', '--', '--help'], options);
    expect([status, stdout]).toEqual([0, expect.stringContaining('Usage: npm start')]);
  });

  it('points to WSL on Windows', () => {
    const env = fakePlatform('win32');
    const { status, stderr } = spawnSync(process.execPath, ['scripts/demo/check-platform.ts'], { ...options, env });
    expect([status, stderr]).toEqual([1, expect.stringMatching(/^The demo does not run on Windows: .*WSL 2/)]);
  });

  it('names the step that failed, shows the logs, and leaves nothing running', async () => {
    const file = join(directory, 'b');
    writeFileSync(file, 'a file where a data directory should be');
    const run = show('--once');
    expect(await run.exitCode()).toBe(1);
    expect(run.output).toContain(
      '✗ FAILED: Three members agree on a leader: member b exited unexpectedly: exit code 1',
    );
    expect(run.output).toMatch(/^ {2}next: .+ start it again$/m);
    expect(run.output).toContain(`The end of ${join(directory, 'logs/b.log')}`);
    expect(run.output).toContain(`${file}: `);
    expectNobodyLeft(run, 3);
  });
});
