// `npm install --global` from a git URL, which takes the last commit. npm works offline here: run `.ci/install packages`
// first.
import { execFile } from 'node:child_process';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { readText, root } from '../../kit/project/project.ts';

const run = promisify(execFile);
const versionsOf = (name: string): string[] =>
  readText(`test/release/packages/${name}-versions.txt`).trim().split('\n');

/** Starts a member, which loads LevelDB from the installed dependencies. */
const withRegistry = `
  require('rollcall/testkit').startRegistry().then((registry) => (console.log(registry.address), registry.stop()))`;

it.each(versionsOf('npm'))(
  'npm %s installs the command with its dependencies',
  async (version) => {
    const cwd = new Scratch().path;
    const [tools, prefix] = [join(cwd, 'tools'), join(cwd, 'global')];
    const install = ['install', '--no-audit', '--no-fund', '--prefix'];
    await run('npm', [...install, tools, `npm@${version}`, `node@${versionsOf('node').at(-1)}`], { cwd });
    // npm starts `npm` from the PATH in the clone.
    const env = { ...process.env, PATH: [join(tools, 'node_modules/.bin'), process.env['PATH']].join(delimiter) };
    await run('npm', [...install, prefix, '--global', '--allow-git=root', `git+file://${root}`], { cwd, env });

    const { stdout } = await run(join(prefix, 'bin/rollcall'), ['--version'], { cwd, env });
    expect(stdout).toMatch(/^\d+\.\d+\.\d+/);
    const member = await run('node', ['--eval', withRegistry], { cwd: join(prefix, 'lib'), env });
    expect(member.stdout).toMatch(/^127\.0\.0\.1:\d+\n$/);
  },
  900_000,
);
