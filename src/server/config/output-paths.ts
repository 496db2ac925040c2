import { accessSync, constants, existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { readOnlyCodes } from '../../core/storage/disk/make-directories.ts';

/**
 * Resolves a configured output path; '' stays ''. A relative path is based on the configuration file's folder, or on
 * the data directory if that folder is read-only, as in containers and under systemd.
 */
export function outputPath(written: string, folder: string, dataDirectory: string): string {
  if (written === '') return '';
  const path = resolve(folder, written);
  return readOnlyCodes.has(rejectionOf(path)?.code) ? resolve(dataDirectory, written) : path;
}

/** Returns why the audit log cannot be written, or undefined if it can. Creates nothing. */
export function auditProblem(file: string, dataDirectory: string): string | undefined {
  // The member makes its data directory when it starts.
  if (file === '' || (dirname(file) === dataDirectory && !existsSync(dataDirectory))) return undefined;
  const rejection = rejectionOf(file);
  return rejection && `the audit log cannot be written: ${rejection.message}`;
}

/** Returns why the backup directory cannot be written. The member creates it and its parents as needed. */
export function backupProblem(directory: string): string | undefined {
  if (directory === '') return undefined;
  let nearest = directory;
  while (!existsSync(nearest)) nearest = dirname(nearest);
  // A file of this name is not a directory, even if the member may write to it.
  const rejection = rejectionAt(`${nearest}/.`);
  return rejection && `backups cannot be written: ${rejection.message}`;
}

/** Returns why the data directory cannot be written. */
export function dataProblem(directory: string): string | undefined {
  const rejection = existsSync(directory) ? rejectionAt(directory) : undefined;
  return rejection && `you cannot write there: ${rejection.message}`;
}

/** A missing file needs a folder in which it can be created. */
function rejectionOf(file: string): NodeJS.ErrnoException | undefined {
  return rejectionAt(existsSync(file) ? file : dirname(file));
}

function rejectionAt(path: string): NodeJS.ErrnoException | undefined {
  try {
    accessSync(path, constants.W_OK);
    return undefined;
  } catch (error) {
    return error as NodeJS.ErrnoException;
  }
}
