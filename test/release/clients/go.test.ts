// Installs and uses the Go module by its guide. `make programs matrix` in clients/go has downloaded what it needs.
import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { Scratch } from '../../kit/fixtures/scratch.ts';
import { expectWorkingService } from './installed-service.ts';
import { expectWorkingApplication, startShop } from './matrix.ts';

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

/** Unpacks the package, runs the commands in a new module beside it, and checks the example. */
async function checkInstallation(directory: string, commands: readonly string[]): Promise<void> {
  const cwd = join(directory, 'shop');
  mkdirSync(cwd);
  copyFileSync(join(root, 'examples/go/main.go'), join(cwd, 'main.go'));
  writeFileSync(join(directory, 'gitconfig'), gitConfiguration);
  const env = { ...process.env, GOPROXY: 'off', GOSUMDB: 'off', GIT_CONFIG_GLOBAL: join(directory, 'gitconfig') };
  const run = (file: string, ...args: string[]) => promisify(execFile)(file, args, { cwd, env, timeout });
  await run('make', '-C', join(root, 'clients/go'), 'package', `OUT=${directory}`);
  const script = ['tar -xzf ../rollcall-go-*.tar.gz -C ..', 'go mod init shop', ...commands, 'go build -o service .'];
  await run('sh', '-ec', script.join('\n'));
  await expectWorkingService({ command: [join(cwd, 'service')], cwd });
}

it('the Go module works when installed from its package', { timeout }, async () => {
  const directory = new Scratch().path;
  await checkInstallation(directory, [guideBlock('=../rollcall-go')]);
  expect(readFileSync(join(directory, 'shop/go.mod'), 'utf8')).toContain('=> ../rollcall-go');
});

it('the Go module works when installed from a git URL', { timeout }, async () => {
  const directory = new Scratch().path;
  await checkInstallation(directory, [
    'mkdir -p ../rollcall/clients',
    'mv ../rollcall-go ../rollcall/clients/go',
    '(cd ../rollcall; git init -q -b main; git add .; git commit -q -m "Add the module")',
    guideBlock('insteadOf').replace('/srv', directory),
    guideBlock('GOPRIVATE'),
  ]);
  expect(readFileSync(join(directory, 'shop/go.mod'), 'utf8')).toMatch(/clients\/go v0\.0\.0-\d{14}-[0-9a-f]{12}/);
});

describe.each([
  ['lowest', 'go.mod'],
  ['latest', 'matrix/latest.mod'],
])('with the %s dependencies', { timeout }, (_, modfile) => {
  const cwd = join(root, 'clients/go');
  const env = { ...process.env, CGO_ENABLED: '0', GOPROXY: 'off', GOTOOLCHAIN: 'local' };
  const go = (command: string, ...args: string[]) =>
    promisify(execFile)('go', [command, `-modfile=${modfile}`, ...args], { cwd, env, timeout });

  it("the library's tests pass", async () => {
    // A run that is killed has printed `ok` for its first packages, and no `FAIL`.
    const { stdout } = await go('test', '-vet=off', './...').catch((error: Error & { stdout: string }) => {
      throw new Error(`${error.message}\n${error.stdout}`);
    });
    expect(stdout).toMatch(/^ok/m);
    expect(stdout).not.toContain('FAIL');
  });

  it("the guide's service works, also without a member", async () => {
    const service = new Scratch().file('service');
    const source = guideBlock('package main')
      .replace('"io"', '"io"; "os"')
      .replace(':8081"', ':" + os.Getenv("PORT")')
      .replace('orders', 'front')
      .replace('stock', 'back');
    writeFileSync(`${service}.go`, source);
    await go('build', '-o', service, `${service}.go`);
    await expectWorkingApplication('"$SERVICE"', { SERVICE: service });
  });

  it('lists, watches, updates, checks and writes work at a real member', async () => {
    const file = new Scratch().file('operations');
    await go('build', '-o', file, join(import.meta.dirname, 'go/operations.go'));
    const shop = await startShop({ PROGRAM: file });
    const program = shop.start('"$PROGRAM"');
    await program.ended();
    expect(program.output()).toContain('ending open requests');
    expect(await shop.registered()).toBe(0);
  });
});
