import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { beforeAll, describe, it, type TestContext } from 'vitest';
import { root } from '../../kit/project/project.ts';
import type { Command } from './example-program.ts';
import { expectCallableWatch, expectMoveWithoutRenewals } from './client-rules.ts';
import { expectEncryption } from './encryption.ts';
import { expectResolution } from './resolution.ts';
import { expectSmallestRegistration } from './smallest-registration.ts';
import { expectSurvival } from './survival.ts';
import { expectToken } from './token.ts';

const cwd = join(root, 'examples/python');
const python = join(cwd, '.venv/bin/python');

let isInstalled = false;

beforeAll(() => {
  isInstalled = spawnSync(python, ['-c', 'import grpc, grpc_tools, google.rpc.status_pb2']).status === 0;
  if (!isInstalled) return;
  const { status, stderr } = spawnSync(python, ['generate.py'], { cwd, encoding: 'utf8' });
  if (status !== 0 || stderr !== '') throw new Error(`generate.py ended with ${status}: ${stderr}`);
});

function example(context: TestContext): Command {
  if (!isInstalled) context.skip('needs Python 3.10 with grpcio: run the first command of examples/python/README.md');
  return { file: python, args: ['main.py'], cwd };
}

describe('the example in Python', () => {
  it('survives the loss of any member', (context) => expectSurvival(example(context)), 240_000);

  it('watches only callable instances', (context) => expectCallableWatch(example(context)));

  it('leaves a member that renews nothing', (context) => expectMoveWithoutRenewals(example(context)));

  it('resolves a service', (context) => expectResolution(example(context)));

  it('sends the smallest registration', (context) => expectSmallestRegistration(example(context)));

  it('uses TLS and its certificate', (context) => expectEncryption(example(context)));

  it('sends its token', (context) => expectToken(example(context)));
});
