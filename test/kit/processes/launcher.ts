import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';

export const launcher = join(import.meta.dirname, '../../../dist/cli/launcher.cjs');

/** How to start a launcher or an executable. */
export function commandOf(
  program: string,
  args: readonly string[],
  nodeFlags: readonly string[] = [],
): [string, string[]] {
  return program.endsWith('.cjs') ? [process.execPath, [...nodeFlags, program, ...args]] : [program, [...args]];
}

const living = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of living) child.kill('SIGKILL');
});

/** Kills the child when this process exits. */
export function killOnExit(child: ChildProcess): void {
  living.add(child);
  child.once('exit', () => living.delete(child));
}
