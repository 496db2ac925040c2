import { existsSync } from 'node:fs';
import { constants, cp, mkdir, mkdtemp, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { StorageError } from '../domain/errors.ts';
import { type DirectoryLock, lockDirectory } from '../core/storage/directory/directory-lock.ts';
import { memberParts, newDirectory } from '../core/storage/directory/new-directory.ts';

/**
 * Runs `use` on a temporary copy of a data directory while holding the original's lock. A dry run needs this because
 * LevelDB and the log write as soon as they are opened.
 *
 * @throws StorageError 'refused' if the member is running, 'io' if the copy fails.
 */
export async function withDirectoryCopy<R>(root: string, use: (copy: string) => Promise<R>): Promise<R> {
  const failed = (cause: unknown): never => {
    const advice = 'Set TMPDIR to a writable directory with enough free space';
    throw new StorageError('io', root, `cannot make a copy for the dry run (${String(cause)}). ${advice}`, { cause });
  };
  const copy = await mkdtemp(join(tmpdir(), 'rollcall-dry-run-'))
    // In a container, only the working directory may be writable.
    .catch(() => mkdtemp('rollcall-dry-run-').then((name) => resolve(name)))
    .catch(failed);
  let lock: DirectoryLock | undefined;
  try {
    lock = await lockThrough(copy, root);
    const options = { recursive: true, dereference: true, mode: constants.COPYFILE_FICLONE };
    for (const part of [...memberParts, newDirectory]) {
      if (existsSync(join(root, part))) await cp(join(root, part), join(copy, part), options).catch(failed);
    }
    return await use(copy);
  } catch (error) {
    if (error instanceof StorageError) error.message = error.message.replaceAll(copy, root);
    throw error;
  } finally {
    await lock?.release();
    await rm(copy, { recursive: true, force: true });
  }
}

/** Locking rewrites the files beside LOCK, so this locks the copy, whose LOCK is a symlink to the original. */
async function lockThrough(copy: string, root: string): Promise<DirectoryLock> {
  const original = join(root, 'lock', 'LOCK');
  await mkdir(join(copy, 'lock'));
  if (existsSync(original)) await symlink(original, join(copy, 'lock', 'LOCK'));
  return lockDirectory(copy);
}
