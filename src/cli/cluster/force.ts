import { Option } from 'commander';
import type { Command } from 'commander';
import type { CliContext, CliIo } from '../context.ts';
import { CliError, exitCodes } from '../exit-codes.ts';

export interface ForceFlags {
  readonly force?: true;
  readonly yes?: true;
}

/** Adds --force, which explains its risk and prompts, and --yes. */
export function withForce(command: Command, description: string): Command {
  return command
    .addOption(new Option('--force', description))
    .addOption(new Option('--yes', 'with --force: do not ask for confirmation on a terminal'));
}

/**
 * Explains the risk of --force, and prompts for confirmation on a terminal.
 *
 * @throws CliError 1 if the user declines: nothing was sent.
 */
export async function confirmForce(context: CliContext, { force, yes }: ForceFlags, risk: string): Promise<boolean> {
  if (force !== true) return false;
  const { output, io } = context;
  output.message(`warning: --force ${risk}`);
  await confirmOrThrow(io, yes);
  return true;
}

/**
 * Prompts for confirmation on a terminal, unless --yes is given.
 *
 * @throws CliError 1 if the user declines: nothing was changed.
 */
export async function confirmOrThrow(
  { prompt }: CliIo,
  yes: boolean | undefined,
  hint: string = 'see the state of the members: `rollcall cluster status`; --yes does not ask',
): Promise<void> {
  if (yes === true || prompt === undefined) return;
  const response = await prompt('continue? [y/N] ');
  if (/^y(?:es)?$/i.test(response.trim())) return;
  throw new CliError(exitCodes.other, 'nothing was changed: the answer was not yes', hint, {
    reason: 'CANCELLED',
    code: 'CANCELLED',
  });
}
