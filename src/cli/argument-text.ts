import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { CliError, exitCodes } from './exit-codes.ts';

/**
 * Rejects arguments that are not valid UTF-8, in which Node has replaced the invalid bytes with U+FFFD.
 *
 * @throws CliError
 */
export function checkArgumentText(args: readonly string[]): void {
  const garbled = args.find((arg) => arg.includes('\ufffd'));
  if (garbled === undefined || cameInUtf8()) return;
  const message = `the argument "${garbled}" is not in UTF-8`;
  throw new CliError(exitCodes.usage, message, 'use a terminal that writes UTF-8, or put it into a file');
}

/** U+FFFD may be what the user typed. Only Linux shows the original bytes. */
function cameInUtf8(): boolean {
  try {
    return isUtf8(readFileSync('/proc/self/cmdline'));
  } catch {
    return true;
  }
}
