import { execFileSync } from 'node:child_process';
import { chmodSync, copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export const undoProgram = 'undo.mjs';

/**
 * Compiles the shim into a temporary directory, next to the program that undoes unsynced writes. Both are removed on
 * exit. Returns undefined without Linux or a C toolchain; faults that need the shim are then skipped.
 */
export function buildShim(): string | undefined {
  if (process.platform !== 'linux') return undefined;
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-shim-'));
  // Members may be another user.
  chmodSync(directory, 0o755);
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  const library = join(directory, 'shim.so');
  const source = join(import.meta.dirname, 'shim.c');
  try {
    execFileSync('cc', ['-shared', '-fPIC', '-O2', '-Wall', '-o', library, source, '-ldl', '-lpthread']);
  } catch {
    // If the compiler exists, it has already printed its error.
    return undefined;
  }
  chmodSync(library, 0o755);
  copyFileSync(join(import.meta.dirname, undoProgram), join(directory, undoProgram));
  chmodSync(join(directory, undoProgram), 0o644);
  return library;
}
