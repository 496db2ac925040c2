import { markCopyPath } from '../log/compaction-mark.ts';
import type { Disk } from '../disk/disk.ts';
import { replaceFile } from '../disk/replace-file.ts';

/** Below the root of the data directory: the parts of another one that is to take its place. */
export const newDirectory = 'new-cluster';
/** In it, once it is whole: the folder for the former parts, then the names of the new ones, a line each. */
const wholePath = `${newDirectory}/whole`;
/** In it, once all former parts are in their folder. */
const freePath = `${newDirectory}/free`;
/** Whatever a member keeps in its data directory, but for its lock and its reserve of space. */
export const memberParts = [
  'identity.json',
  'hard-state',
  'log',
  markCopyPath,
  'state',
  'fenced',
  'log-damaged',
  'replaces',
  'awaited-members',
] as const;

/** The new parts are complete and synced. Once this resolves, the next start takes them. */
export async function finishNewDirectory(disk: Disk, formerFolder: string): Promise<void> {
  const names = await disk.list(newDirectory);
  await replaceFile(disk, wholePath, Buffer.from([formerFolder, ...names].join('\n')));
}

/**
 * Puts finished new parts in the place of the present ones, which stay in a folder of their own. The lock of the
 * directory must be held. Unfinished parts are left alone. After a crash at any point, another call completes it.
 */
export async function takeNewDirectory(disk: Disk): Promise<void> {
  const text = (await disk.read(wholePath))?.toString();
  if (text === undefined) return;
  const [former = '', ...next] = text.split('\n');
  if (!(await disk.exists(freePath))) {
    for (const part of memberParts) {
      if (!(await disk.exists(part))) continue;
      await disk.makeDirectory(former);
      await disk.rename(part, `${former}/${part}`);
    }
    if (await disk.exists(former)) await disk.syncDirectory(former);
    await disk.syncDirectory('');
    await replaceFile(disk, freePath, Buffer.alloc(0));
  }
  for (const part of next) {
    if (await disk.exists(`${newDirectory}/${part}`)) await disk.rename(`${newDirectory}/${part}`, part);
  }
  await disk.syncDirectory('');
  await disk.removeTree(newDirectory);
  await disk.syncDirectory('');
}
