import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'vitest';
import { root } from '../../kit/project/project.ts';
import type { Command } from './example-program.ts';
import { expectCallableWatch } from './client-rules.ts';
import { expectEncryption } from './encryption.ts';
import { expectSmallestRegistration } from './smallest-registration.ts';
import { expectSurvival } from './survival.ts';
import { expectToken } from './token.ts';

const cwd = join(root, 'examples/javascript');

function example(context: TestContext): Command {
  // Node would also find the packages of the repository: the example is to need no others than its own.
  if (!existsSync(join(cwd, 'node_modules'))) context.skip('needs its packages: run `npm ci` in examples/javascript');
  return { file: process.execPath, args: ['main.js'], cwd };
}

describe('the example in JavaScript', () => {
  it('survives the loss of any member', (context) => expectSurvival(example(context)), 240_000);

  it('watches only callable instances', (context) => expectCallableWatch(example(context)));

  it('sends the smallest registration', (context) => expectSmallestRegistration(example(context)));

  it('uses TLS and its certificate', (context) => expectEncryption(example(context)));

  it('sends its token', (context) => expectToken(example(context)));
});
