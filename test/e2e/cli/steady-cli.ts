// Commands for tests that compare all of standard error, on a machine where a member may respond slowly.
import { type CliResult, cliWith as plainCliWith } from '../../kit/fixtures/run-cli.ts';

/** Runs a command with standard input, and omits its notices of a slow response. */
export async function cliWith(stdin: string, ...args: readonly string[]): Promise<CliResult> {
  const result = await plainCliWith(stdin, ...args);
  return { ...result, stderr: result.stderr.replace(/^no answer yet: .*; retrying\n/gm, '') };
}

export function cli(...args: readonly string[]): Promise<CliResult> {
  return cliWith('', ...args);
}
