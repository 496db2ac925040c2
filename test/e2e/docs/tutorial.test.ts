// Types the tutorial's commands into one shell, because they share functions, variables and background jobs.
import { spawn } from 'node:child_process';
import { expect, it, onTestFinished, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { readText, root } from '../../kit/project/project.ts';
import { blocksOf, type Step, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { comparable, patternOf } from '../../kit/support/docs/reader.ts';
import { TerminalCommand } from '../../kit/support/docs/terminal.ts';

const waiting = { timeout: 60_000, interval: 100 };
/** A rollout takes its time. */
const ending = { ...waiting, timeout: 150_000 };
/** A reader types more slowly than changes spread, so the test may repeat these commands. */
const readOnly = /^(?:curl|calls|rollcall (?:resolve|map))/;

/** The counts of a canary vary a little. */
const masked = (text: string) => text.replace(/^ +\d\d? /gm, 'SOME ').replace(/^ +/gm, '');

function openShell(server: string) {
  const shell = spawn('bash', { cwd: root, env: { ...process.env, ROLLCALL_SERVER: server }, detached: true });
  onTestFinished(() => void process.kill(-must(shell.pid, 'the shell'), 'SIGKILL'));
  let output = '';
  shell.stdout.on('data', (text) => (output += String(text)));
  // Bash's own standard error has only notices about jobs.
  shell.stderr.resume();
  shell.stdin.write(`rollcall() { '${launcher}' "$@" 2>&1; }\n`);
  return {
    output: () => output.replace(/\[exit \d+\]/, ''),
    async type(command: string): Promise<void> {
      output = '';
      shell.stdin.write(`${command}\nprintf '[exit %d]' $?\n`);
      await vi.waitFor(() => expect(output, `output of ${command}`).toContain('[exit'), ending);
      expect(output, `output of ${command}`).toContain('[exit 0]');
    },
  };
}

it('the tutorial works as written, and no call fails', async () => {
  const first = await freePortRange(9);
  const page = readText('docs/guides/tutorial.md')
    .replaceAll('7400', `${first + 5}`)
    .replace(/\b808(\d)\b/g, (_, offset) => `${first + Number(offset)}`);
  const [install, dev, ...steps] = blocksOf(page).flatMap(({ text }) => stepsOf(text));
  expect([install?.command, dev?.command]).toEqual(['npm ci && npm link', 'rollcall dev']);
  let member: TerminalCommand | undefined;
  onTestFinished(() => member?.end());
  const inFirstTerminal = async ({ command, output = [] }: Step) => {
    await member?.end();
    const line = command.replace('rollcall', `exec '${launcher}'`);
    const started = (member = new TerminalCommand(`${line} --port ${first + 5}`, root, process.env));
    await vi.waitFor(() => expect(comparable(started.output)).toMatch(patternOf(output)), waiting);
  };
  await inFirstTerminal(must(dev, 'the first member'));

  const shell = openShell(`127.0.0.1:${first + 5}`);
  const responses: string[] = [];
  for (const { command, output = [] } of steps) {
    if (command.startsWith('rollcall dev')) {
      await inFirstTerminal({ command, output });
      continue;
    }
    const isRepeatable = readOnly.test(command);
    if (!isRepeatable) await shell.type(command);
    await vi.waitFor(
      async () => {
        if (isRepeatable) await shell.type(command);
        if (command === 'calls') responses.push(...shell.output().trimEnd().split('\n'));
        expect(comparable(masked(shell.output())), `output of ${command}`).toMatch(patternOf(output.map(masked)));
      },
      { ...waiting, interval: isRepeatable ? 2_000 : waiting.interval },
    );
  }
  expect(responses.filter((line) => !/ from (?:shop|stock) v\d$/.test(line))).toEqual([]);
});

it('the TypeScript guide shows the example service', () => {
  expect(readText('docs/guides/typescript.md')).toContain(readText('examples/typescript/main.ts'));
});
