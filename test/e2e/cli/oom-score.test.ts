import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { launcher } from '../../kit/processes/launcher.ts';

const file = '/proc/self/oom_score_adj';
const probe = `import { readFileSync } from 'node:fs';
  process.on('exit', () => process.stderr.write(readFileSync('${file}')));`;

async function scoreOf(...args: string[]): Promise<number> {
  const line = ['--import', `data:text/javascript,${encodeURIComponent(probe)}`, launcher, ...args, '--help'];
  return Number.parseInt((await promisify(execFile)(process.execPath, line)).stderr, 10);
}

it.runIf(process.platform === 'linux')('only a short-lived command is killed first when memory runs out', async () => {
  const inherited = Number(readFileSync(file, 'utf8'));
  expect(await scoreOf('config', 'export')).toBe(1_000);
  expect([await scoreOf('serve'), await scoreOf('run')]).toEqual([inherited, inherited]);
});
