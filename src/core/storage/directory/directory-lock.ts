import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Level } from 'level';
import { isError } from '../../../base/is-error.ts';
import { StorageError } from '../../../domain/errors.ts';
import { makeDataDirectory, makeDirectories } from '../disk/make-directories.ts';

export interface DirectoryLock {
  /** Releases the lock. Process exit does so too. */
  release(): Promise<void>;
}

/**
 * Locks the directory `root` (absolute; created if missing) for this process. Call it before touching anything inside.
 * Node has no file locking, so this opens an empty LevelDB at `root`/lock, whose lock is released however the process
 * ends.
 *
 * @throws StorageError 'refused' if any process, including this one, holds the lock; 'io' on other failures.
 */
export async function lockDirectory(root: string): Promise<DirectoryLock> {
  const path = join(root, 'lock');
  await makeDataDirectory(root);
  try {
    await makeDirectories(path);
    const database = await openEmpty(path);
    return { release: () => database.close() };
  } catch (error) {
    if (isLocked(error)) {
      throw new StorageError(
        'refused',
        root,
        'the data directory is in use by another process. Stop that process, or give this member another directory',
        { cause: error },
      );
    }
    throw new StorageError('io', root, `could not lock the data directory: ${textOf(error)}`, { cause: error });
  }
}

/** Includes causes: LevelDB reports "Database failed to open", and only the cause mentions a full disk. */
function textOf(error: unknown): string {
  if (!isError(error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message}: ${textOf(error.cause)}`;
}

/**
 * The database is never synced, so a power loss may corrupt it. It holds no data and is then wiped, except for the LOCK
 * file: if that were replaced, two processes could hold the old and the new one at once.
 */
async function openEmpty(path: string): Promise<Level> {
  try {
    return await opened(path);
  } catch (error) {
    if (isLocked(error)) throw error;
    const names = await readdir(path);
    for (const name of names) if (name !== 'LOCK') await rm(join(path, name), { recursive: true, force: true });
    return opened(path);
  }
}

async function opened(path: string): Promise<Level> {
  const database = new Level(path);
  await database.open();
  return database;
}

function isLocked(error: unknown): boolean {
  if (!isError(error)) return false;
  return ('code' in error && error.code === 'LEVEL_LOCKED') || isLocked(error.cause);
}
