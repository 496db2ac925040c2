// Installs the Go module by the commands of its guide. `make programs` in clients/go has downloaded its dependencies.
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { testDirectory } from './example-service.ts';
import { expectWorkingService } from './installed-service.ts';

const root = join(import.meta.dirname, '../../..');
const timeout = 600_000;
const guide = readFileSync(join(root, 'docs/guides/go.md'), 'utf8');
const gitConfiguration = `[protocol]
allow = never
[protocol "file"]
allow = always
[user]
name = test
email = test@example.com
`;

function guideBlock(text: string): string {
  const block = [...guide.matchAll(/^```\w+\n(.*?)^```$/gms)].find(([whole]) => whole.includes(text))?.[1];
  if (block === undefined) throw new Error(`the guide has no block with "${text}"`);
  return block;
}

/** Unpacks the package, runs the commands in a new module beside it, and checks the guide's service. */
async function checkInstallation(directory: string, commands: readonly string[]): Promise<void> {
  const cwd = join(directory, 'shop');
  mkdirSync(cwd);
  writeFileSync(join(cwd, 'main.go'), guideBlock('package main'));
  writeFileSync(join(directory, 'gitconfig'), gitConfiguration);
  const env = { ...process.env, GOPROXY: 'off', GOSUMDB: 'off', GIT_CONFIG_GLOBAL: join(directory, 'gitconfig') };
  const run = (file: string, ...args: string[]) => promisify(execFile)(file, args, { cwd, env, timeout });
  await run('make', '-C', join(root, 'clients/go'), 'package', `OUT=${directory}`);
  const script = ['tar -xzf ../rollcall-go-*.tar.gz -C ..', 'go mod init shop', ...commands, 'go build -o service .'];
  await run('sh', '-ec', script.join('\n'));
  await expectWorkingService({ command: [join(cwd, 'service')], cwd });
}

it('the Go guide shows the example', () => {
  expect(guideBlock('package main')).toBe(readFileSync(join(root, 'examples/go/main.go'), 'utf8'));
});

it('the Go module works when installed from its package', { timeout }, async () => {
  const directory = testDirectory();
  await checkInstallation(directory, [guideBlock('=../rollcall-go')]);
  expect(readFileSync(join(directory, 'shop/go.mod'), 'utf8')).toContain('=> ../rollcall-go');
});

it('the Go module works when installed from a git URL', { timeout }, async () => {
  const directory = testDirectory();
  await checkInstallation(directory, [
    'mkdir -p ../rollcall/clients',
    'mv ../rollcall-go ../rollcall/clients/go',
    '(cd ../rollcall; git init -q -b main; git add .; git commit -q -m "Add the module")',
    guideBlock('insteadOf').replace('/srv', directory),
    guideBlock('GOPRIVATE'),
  ]);
  expect(readFileSync(join(directory, 'shop/go.mod'), 'utf8')).toMatch(/clients\/go v0\.0\.0-\d{14}-[0-9a-f]{12}/);
});
