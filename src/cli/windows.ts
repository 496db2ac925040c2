import type { Command } from 'commander';
import { isWindows, wslHint } from '../base/system-platform.ts';
import { CliError, exitCodes } from './exit-codes.ts';
import { pathOf } from './habits/aliases.ts';

/** Servers, and commands that write a data directory or start a program. They need POSIX syncs, signals or a shell. */
const posixCommands: ReadonlySet<string> = new Set([
  'dev',
  'serve',
  'agent',
  'gateway',
  'sync',
  'notify',
  'run',
  'lock',
  'config edit',
  'cluster recover',
  'snapshot restore',
]);

/**
 * Rejects what cannot work on Windows, before it changes anything.
 *
 * @param hasCommand There is a command after `--`.
 * @throws CliError
 */
export function checkWindows(action: Command, hasCommand: boolean): void {
  const what = isWindows() ? posixPartOf(action, hasCommand) : undefined;
  if (what !== undefined) throw new CliError(exitCodes.usage, `${what} does not run on Windows`, wslHint);
}

function posixPartOf(action: Command, hasCommand: boolean): string | undefined {
  const path = pathOf(action);
  if (posixCommands.has(path) && action.getOptionValue('intoRunning') === undefined) return path;
  if (path === 'rollout' && action.getOptionValue('check') !== undefined) return 'rollout --check';
  return hasCommand ? `${path} with a command after --` : undefined;
}
