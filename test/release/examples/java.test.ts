import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeAll, describe, it, type TestContext } from 'vitest';
import { root } from '../../kit/project/project.ts';
import type { Command } from './example-program.ts';
import { expectCallableWatch } from './client-rules.ts';
import { expectEncryption } from './encryption.ts';
import { expectSmallestRegistration } from './smallest-registration.ts';
import { expectSurvival } from './survival.ts';
import { expectToken } from './token.ts';

const cwd = join(root, 'examples/java');
const buildMs = 240_000;

/** What keeps the example from being built on this machine; '' if nothing does. */
let missing = '';

beforeAll(() => {
  // A test fetches nothing: Maven must have all libraries and plugins already.
  const args = ['--offline', '--quiet', '--batch-mode', 'package'];
  const build = spawnSync('mvn', args, { cwd, encoding: 'utf8', timeout: buildMs });
  if (build.status === 0) return;
  const output = build.error?.message ?? `${build.stdout}${build.stderr}`;
  const causes = /ENOENT|JAVA_HOME|No compiler|release version|in offline mode/;
  missing = output.split('\n').find((line) => causes.test(line)) ?? '';
  if (missing === '') throw new Error(`mvn package ended with ${build.status ?? build.signal}: ${output}`);
}, buildMs);

function example(context: TestContext): Command {
  if (missing !== '') context.skip(`needs Java 17, Maven and \`mvn package\` in examples/java: ${missing}`);
  return { file: 'java', args: ['-jar', 'target/example.jar'], cwd };
}

describe('the example in Java', () => {
  it('survives the loss of any member', (context) => expectSurvival(example(context)), 240_000);

  it('watches only callable instances', (context) => expectCallableWatch(example(context)));

  it('sends the smallest registration', (context) => expectSmallestRegistration(example(context)));

  it('uses TLS and its certificate', (context) => expectEncryption(example(context)));

  it('sends its token', (context) => expectToken(example(context)));
});
