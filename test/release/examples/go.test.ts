import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, type TestContext } from 'vitest';
import { root } from '../../kit/project/project.ts';
import type { Command } from './example-program.ts';
import { expectCallableWatch, expectMoveWithoutRenewals } from './client-rules.ts';
import { expectEncryption } from './encryption.ts';
import { expectResolution } from './resolution.ts';
import { expectSmallestRegistration } from './smallest-registration.ts';
import { expectSurvival } from './survival.ts';
import { expectToken } from './token.ts';

const cwd = join(root, 'examples/go');
const folder = mkdtempSync(join(tmpdir(), 'rollcall-example-go-'));
const file = join(folder, 'example');
/** Compiling the generator for the first time takes a minute of two cores. */
const buildMs = 240_000;

/** What the tool prints where it fails, '' where it works. A test fetches nothing: the modules must be there. */
function go(...args: string[]): string {
  const env = { ...process.env, GOPROXY: 'off', GOTOOLCHAIN: 'local' };
  const run = spawnSync('go', args, { cwd, encoding: 'utf8', env, timeout: buildMs });
  if (run.error !== undefined) return run.error.message;
  return run.status === 0 ? '' : `go ${args.join(' ')} ended with ${run.status ?? run.signal}: ${run.stderr}`;
}

/** What keeps the example from being built on this machine; '' if nothing does. */
let missing = '';

beforeAll(() => {
  missing = go('mod', 'download');
  if (missing !== '') return;
  const failure = go('generate') || go('vet', './...') || go('build', '-o', file, '.');
  if (failure !== '') throw new Error(failure);
}, buildMs);

afterAll(() => rmSync(folder, { recursive: true, force: true }));

function example(context: TestContext): Command {
  if (missing !== '') {
    context.skip(`needs Go 1.26 and \`go mod download\` in examples/go: ${missing.trim().split('\n').at(-1)}`);
  }
  return { file, args: [], cwd };
}

describe('the example in Go', () => {
  it('survives the loss of any member', (context) => expectSurvival(example(context)), 240_000);

  it('watches only callable instances', (context) => expectCallableWatch(example(context)));

  it('leaves a member that renews nothing', (context) => expectMoveWithoutRenewals(example(context)));

  it(
    'builds from the files that its README says to copy',
    (context) => {
      example(context);
      const copy = join(folder, 'own/program');
      const [, listed = ''] = /, copy (.+?)\. /.exec(readFileSync(join(cwd, 'README.md'), 'utf8')) ?? [];
      for (const [, name = ''] of listed.matchAll(/`(.+?)`/g))
        cpSync(join(cwd, name), join(copy, name), { recursive: true });
      cpSync(join(root, 'proto'), join(folder, 'proto'), { recursive: true });
      writeFileSync(join(copy, 'main.go'), 'package main\n\nfunc main() {}\n');
      expect(go('-C', copy, 'generate') || go('-C', copy, 'build', '.')).toBe('');
    },
    buildMs,
  );

  it('resolves a service', (context) => expectResolution(example(context)));

  it('sends the smallest registration', (context) => expectSmallestRegistration(example(context)));

  it('uses TLS and its certificate', (context) => expectEncryption(example(context)));

  it('sends its token', (context) => expectToken(example(context)));
});
