// Reads the command definitions and help texts from the program.
import { join } from 'node:path';
import type { CommandModel } from '../../../../src/cli/completion/completion-model.ts';
import { allCommands, modelOf } from '../../../../src/cli/completion/completion-model.ts';
import { buildProgram } from '../../../../src/cli/program.ts';
import { cli, testIo } from '../../fixtures/run-cli.ts';

export const folder = join(import.meta.dirname, '../../../../docs/reference');

export function commands(): CommandModel[] {
  const program = buildProgram(testIo(), { command: undefined, quietErrors: true, done: () => {} });
  // `help` has no help text of its own.
  return allCommands(modelOf(program)).filter(({ path }) => path !== 'help');
}

export async function helpOf({ path }: Pick<CommandModel, 'path'>): Promise<string> {
  const words = path === '' ? [] : path.split(' ');
  const { stdout } = await cli(...words, '--help');
  return stdout;
}
