import { mkdirSync, mkdtempSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runProgram } from './local-place.ts';

/** Whether a tmpfs can be mounted, which needs root or `unshare -Urm`. */
export async function canMakeDisks(): Promise<boolean> {
  if (process.platform !== 'linux') return false;
  const path = mkdtempSync(join(tmpdir(), 'rollcall-probe-'));
  try {
    await makeDisk(path, 2 ** 20);
    await removeDisk(path);
    return true;
  } catch {
    return false;
  } finally {
    rmdirSync(path);
  }
}

/** Mounts a tmpfs of the given size. */
export async function makeDisk(path: string, bytes: number): Promise<void> {
  mkdirSync(path, { recursive: true });
  const { exitCode, output } = await runProgram(['mount', '-t', 'tmpfs', '-o', `size=${bytes}`, 'tmpfs', path]);
  if (exitCode !== 0) throw new Error(`no disk could be made at ${path}: ${output}`);
}

/** Does nothing if no disk is mounted. */
export async function removeDisk(path: string): Promise<void> {
  await runProgram(['umount', path]);
}
