import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { launcher } from './launcher.ts';

/** Runs `rollcall` in a child process. Rejects with its stderr if it fails. */
export async function runCommand(
  args: readonly string[],
  timeoutMs: number,
  program: string = launcher,
): Promise<string> {
  const child = spawn(process.execPath, [program, ...args], { stdio: ['ignore', 'pipe', 'pipe'], timeout: timeoutMs });
  const gone = once(child, 'exit') as Promise<[number | null]>;
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), gone]);
  if (code !== 0) throw new Error(`rollcall ${args.join(' ')} ended with ${String(code)}: ${stderr.trim()}`);
  return stdout;
}
