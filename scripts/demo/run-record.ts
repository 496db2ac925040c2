import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** A process of a run, by name and id. */
export interface RunProcess {
  readonly name: string;
  readonly pid: number;
}

/** The pids of a run, saved so that the next run can report leftover processes. */
export interface RunRecord {
  /** The process of `npm start` itself. */
  readonly pid: number;
  readonly processes: readonly RunProcess[];
}

/** Replaces the record atomically. */
export function writeRunRecord(file: string, record: RunRecord): void {
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(`${file}.new`, `${JSON.stringify(record, null, 2)}\n`);
  renameSync(`${file}.new`, file);
}

export function removeRunRecord(file: string): void {
  rmSync(file, { force: true });
}

/** Returns undefined if the record is missing or unreadable: it is only advisory. */
export function readRunRecord(file: string): RunRecord | undefined {
  if (!existsSync(file)) return undefined;
  try {
    const value: unknown = JSON.parse(readFileSync(file, 'utf8'));
    return isRunRecord(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Whether a process with this pid exists. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return true;
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    return error instanceof Error && 'code' in error && error.code === 'EPERM';
  }
}

/** Finds the recorded processes that are still running. Pids are reused, so the command line must match too. */
export function survivors(record: RunRecord): { readonly show: boolean; readonly processes: readonly RunProcess[] } {
  return {
    show: isAlive(record.pid) && isOurs(record.pid),
    processes: record.processes.filter(({ pid }) => isAlive(pid) && isOurs(pid)),
  };
}

function isOurs(pid: number): boolean {
  try {
    return /launcher\.cjs|scripts\/demo/.test(commandLineOf(pid));
  } catch {
    return false;
  }
}

/** macOS has no /proc, and small Linux images have no `ps`. */
function commandLineOf(pid: number): string {
  if (existsSync('/proc/self/cmdline')) return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  return execFileSync('ps', ['-ww', '-o', 'command=', '-p', `${pid}`], { encoding: 'utf8' });
}

function isRunRecord(value: unknown): value is RunRecord {
  if (typeof value !== 'object' || value === null || !('pid' in value) || !('processes' in value)) return false;
  return typeof value.pid === 'number' && Array.isArray(value.processes) && value.processes.every(isRunProcess);
}

function isRunProcess(value: unknown): value is RunProcess {
  if (typeof value !== 'object' || value === null || !('pid' in value) || !('name' in value)) return false;
  return typeof value.pid === 'number' && typeof value.name === 'string';
}
