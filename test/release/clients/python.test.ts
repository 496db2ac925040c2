// Installs the Python library as its guide says, from the wheels that `make programs` has kept.
import { execFile } from 'node:child_process';
import { cpSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { readText, root } from '../../kit/project/project.ts';
import { timeout } from './example-service.ts';
import { expectWorkingService } from './installed-service.ts';

const run = promisify(execFile);
const library = join(root, 'clients/python');
const guide = readText('docs/guides/python.md');
const example = readText('examples/python/main.py');

/** Runs a `pip install` command in a new virtual environment, and then the example. */
async function checkInstallation(command: string, variables: NodeJS.ProcessEnv): Promise<void> {
  const cwd = new Scratch().path;
  const tools = join(library, '.venv/bin');
  const python = join(cwd, 'venv/bin/python');
  await run(join(tools, 'python'), ['-m', 'venv', '--without-pip', 'venv'], { cwd });
  const env = {
    ...process.env,
    ...variables,
    PATH: `${tools}:${process.env['PATH']}`,
    PIP_PYTHON: python,
    PIP_NO_INDEX: '1',
    PIP_FIND_LINKS: pathToFileURL(join(library, '.venv/wheels')).href,
  };
  await run('sh', ['-c', `${command} --no-compile --disable-pip-version-check`], { cwd, env, timeout });
  expect(readdirSync(join(cwd, 'venv/lib'), { recursive: true })).toContainEqual(
    expect.stringMatching(/rollcall_client\/py\.typed$/),
  );
  writeFileSync(join(cwd, 'main.py'), example);
  await expectWorkingService({ command: [python, 'main.py'], cwd });
}

it('the guide shows the example', () => {
  expect(guide).toContain(example);
});

it('the example runs on the wheel', { timeout: 3 * timeout }, async () => {
  const directory = new Scratch().path;
  await run('make', ['-C', library, 'package', `OUT=${directory}`], { timeout });
  const { version } = JSON.parse(readText('package.json')) as { version: string };
  const wheel = `rollcall_client-${version.replace('-dev', '.dev0')}-py3-none-any.whl`;
  expect(readdirSync(directory)).toEqual([wheel]);
  await checkInstallation('pip install "$WHEEL[httpx]" fastapi uvicorn', { WHEEL: join(directory, wheel) });
});

it('the example runs on an installation from a git URL', { timeout: 3 * timeout }, async () => {
  const cwd = new Scratch().path;
  for (const name of ['.gitignore', 'README.md', 'pyproject.toml', 'src']) {
    cpSync(join(library, name), join(cwd, 'clients/python', name), { recursive: true });
  }
  const commit = '-c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -m library';
  for (const args of ['init', 'add .', commit]) await run('git', args.split(' '), { cwd });
  const [command = ''] = /^pip install .* git\+.*$/m.exec(guide) ?? [];
  expect(command).toContain('$REPOSITORY');
  await checkInstallation(command, { REPOSITORY: `file://localhost${pathToFileURL(cwd).pathname}` });
});
