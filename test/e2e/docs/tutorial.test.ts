// Types the tutorial's commands into one shell, because they share functions, variables and background jobs.
import { spawn } from 'node:child_process';
import { expect, it } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { cleanUp } from '../../kit/fixtures/cleanup.ts';
import { freePortRange } from '../../kit/fixtures/free-ports.ts';
import { eventually, sleep } from '../../kit/fixtures/waiting.ts';
import { launcher } from '../../kit/processes/launcher.ts';
import { readText, root } from '../../kit/project/project.ts';
import { blocksOf, stepsOf } from '../../kit/support/docs/page-blocks.ts';
import { comparable, patternOf } from '../../kit/support/docs/reader.ts';
import { TerminalCommand } from '../../kit/support/docs/terminal.ts';

/** A reader types more slowly than changes spread, so the test may repeat these commands. */
const readOnly = /^(?:curl|calls|rollcall (?:resolve|map))/;

/** The counts of a canary vary a little. */
const masked = (text: string) => text.replace(/^ +\d\d? /gm, 'SOME ').replace(/^ +/gm, '');

function openShell(server: string) {
  const shell = spawn('bash', { cwd: root, env: { ...process.env, ROLLCALL_SERVER: server }, detached: true });
  cleanUp(() => void process.kill(-must(shell.pid, 'the shell'), 'SIGKILL'));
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
      await eventually(() => expect(output, `output of ${command}`).toContain('[exit'));
      expect(output, `output of ${command}`).toContain('[exit 0]');
    },
  };
}

// Each `rollcall dev` starts without data, so the parts can run at the same time.
it.concurrent.each([0, 1])('part %i of the tutorial works as written, and no call fails', async (part) => {
  const first = await freePortRange(9);
  const page = readText('docs/guides/tutorial.md')
    .replaceAll('7400', `${first + 5}`)
    .replace(/\b808(\d)\b/g, (_, offset) => `${first + Number(offset)}`);
  const [install, ...all] = blocksOf(page).flatMap(({ text }) => stepsOf(text));
  const starts = all.flatMap(({ command }, i) => (command.startsWith('rollcall dev') ? i : []));
  expect([install?.command, all[0]?.command, starts.length]).toEqual(['npm ci && npm link', 'rollcall dev', 2]);
  const [dev, ...steps] = all.slice(starts[part], starts[part + 1]);
  const { command: start, output: greeting = [] } = must(dev, 'the member');
  const line = `${start.replace('rollcall', `exec '${launcher}'`)} --port ${first + 5}`;
  const member = new TerminalCommand(line, root, process.env);
  cleanUp(() => member.end());
  await eventually(() => expect(comparable(member.output)).toMatch(patternOf(greeting)));

  const shell = openShell(`127.0.0.1:${first + 5}`);
  const responses: string[] = [];
  for (const { command, output = [] } of steps) {
    const isRepeatable = readOnly.test(command);
    if (!isRepeatable) await shell.type(command);
    let attempts = 0;
    await eventually(async () => {
      // Each repetition starts a process, or makes a hundred calls.
      if (isRepeatable && attempts++ > 0) await sleep(1_000);
      if (isRepeatable) await shell.type(command);
      if (command === 'calls') responses.push(...shell.output().trimEnd().split('\n'));
      expect(comparable(masked(shell.output())), `output of ${command}`).toMatch(patternOf(output.map(masked)));
    });
  }
  expect(responses.filter((each) => !/ from (?:shop|stock) v\d$/.test(each))).toEqual([]);
});

it('the TypeScript guide shows the example service', () => {
  expect(readText('docs/guides/typescript.md')).toContain(readText('examples/typescript/main.ts'));
});
