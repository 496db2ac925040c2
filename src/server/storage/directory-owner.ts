import { access, constants, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { StorageError } from '../../domain/errors.ts';
import { memberParts, newDirectory } from '../../core/storage/directory/new-directory.ts';

/**
 * For commands that write a stopped member's files, which only their owner can read afterwards.
 *
 * @throws StorageError 'refused' if the member seems to run as another user.
 */
export async function checkOwner(root: string, uid: number | undefined = process.geteuid?.()): Promise<void> {
  const { owner, path } = await nearestOwner(join(root, 'identity.json'));
  // A volume often belongs to root, and is writable for the member's group.
  if (uid === undefined || owner === uid || owner === 0) return;
  const isParent = path.length < root.length;
  if (isParent && uid !== 0) return;
  const problem = `belongs to user ${owner}, who could not use the files that user ${uid} would write`;
  const otherwise = isParent ? `. If the member does run as root, create ${root} first` : '';
  const advice = `Run this command as the member's user: sudo -u '#${owner}' rollcall ...${otherwise}`;
  throw new StorageError('refused', path, `${problem}. ${advice}`);
}

async function nearestOwner(path: string): Promise<{ readonly owner: number; readonly path: string }> {
  try {
    return { owner: (await stat(path)).uid, path };
  } catch (error) {
    if (dirname(path) === path) throw error;
    return nearestOwner(dirname(path));
  }
}

/**
 * Finds files that a command under `sudo` left behind, before the storage fails on one of them.
 *
 * @throws StorageError 'refused' if this process cannot use a file of the member because another user owns it.
 */
export async function checkAccess(root: string): Promise<void> {
  const uid = process.geteuid?.();
  if (uid === undefined) return;
  const check = async (path: string): Promise<void> => {
    // The storage reports all other errors.
    const found = await stat(path).catch(() => undefined);
    if (found === undefined) return;
    if (found.uid !== uid && (await isDenied(path))) {
      const problem = `belongs to user ${found.uid}, and this process runs as user ${uid} (EACCES)`;
      const advice = `If this is the member's user and data directory, run: sudo chown -R ${uid} ${root}`;
      throw new StorageError('refused', path, `${problem}. ${advice}`);
    }
    if (!found.isDirectory()) return;
    const names = path === root ? [...memberParts, newDirectory, 'lock'] : await readdir(path).catch(() => []);
    await Promise.all(names.map((name) => check(join(path, name))));
  };
  await check(root);
}

function isDenied(path: string): Promise<boolean> {
  return access(path, constants.R_OK | constants.W_OK).then(
    () => false,
    (error: unknown) => (error as NodeJS.ErrnoException).code === 'EACCES',
  );
}
