import { join } from 'node:path';
import { it } from 'vitest';
import { root } from '../../kit/project/project.ts';
import type { Command } from './example-program.ts';
import { expectSurvival } from './survival.ts';
import { expectToken } from './token.ts';

const main = join(root, 'examples/typescript/main.ts');
const example: Command = { file: process.execPath, args: ['--import', 'tsx', main], cwd: root };

it('the example in TypeScript survives the loss of any member', () => expectSurvival(example), 240_000);

it('the example in TypeScript sends its token', () => expectToken(example));
