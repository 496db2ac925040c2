import { access, constants, mkdir, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { StorageError } from '../../../domain/errors.ts';

/** Accessible to the owner only. */
const directoryMode = 0o700;

/** Error codes that indicate a read-only location. */
export const readOnlyCodes: ReadonlySet<string | undefined> = new Set(['EROFS', 'EACCES', 'EPERM']);

/**
 * Creates a member's data directory (an absolute path) if it is missing.
 *
 * @throws StorageError 'refused' if this process may not write there, otherwise 'io'.
 */
export async function makeDataDirectory(root: string): Promise<void> {
  try {
    await makeDirectories(root);
    await access(root, constants.W_OK);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (!readOnlyCodes.has(code)) {
      throw new StorageError('io', root, `could not create the directory: ${message}`, { cause: error });
    }
    const text =
      `the member may not write to its data directory (${message}). ` +
      'Let its user write there, or give this member another directory';
    throw new StorageError('refused', root, text, { cause: error });
  }
}

/**
 * Creates a directory and any missing parents, one level at a time. Node's recursive mkdir hangs if a parent exists but
 * accepts no entries, as under /proc.
 *
 * @param path Absolute.
 */
export async function makeDirectories(path: string): Promise<void> {
  if (await made(path)) return;
  await makeDirectories(dirname(path));
  if (!(await made(path))) throw new Error(`cannot create ${path}: its parent does not allow subdirectories`);
}

/** Returns false if the parent is missing. */
async function made(path: string): Promise<boolean> {
  try {
    await mkdir(path, { mode: directoryMode });
    return true;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST' && (await stat(path)).isDirectory()) return true;
    // At the root there is no further parent to make.
    if (code === 'ENOENT' && dirname(path) !== path) return false;
    throw error;
  }
}
