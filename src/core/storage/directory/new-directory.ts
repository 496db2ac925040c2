import { logCheckpointCopyPath } from '../log/log-checkpoint.ts';
import type { Disk } from '../disk/disk.ts';
import { replaceFile } from '../disk/replace-file.ts';

/** Subdirectory in which the replacement for the data directory's content is staged. */
export const newDirectory = 'new-cluster';
/** Marks staging as complete. Lists the folder for the old parts, then the new parts, one per line. */
const wholePath = `${newDirectory}/whole`;
/** Marks that all old parts have been moved to their folder. */
const freePath = `${newDirectory}/free`;
/** Everything in a data directory except the lock and the space reserve. */
export const memberParts = [
  'identity.json',
  'hard-state',
  'log',
  logCheckpointCopyPath,
  'state',
  'fenced',
  'log-damaged',
  'replaces',
  'awaited-members',
] as const;

/** Call when the new parts are complete and synced. Once this resolves, the next start activates them. */
export async function finishNewDirectory(disk: Disk, formerFolder: string): Promise<void> {
  const names = await disk.list(newDirectory);
  await replaceFile(disk, wholePath, Buffer.from([formerFolder, ...names].join('\n')));
}

/**
 * Activates completely staged parts and moves the current ones to a separate folder. Requires the directory lock.
 * Ignores incomplete staging. After a crash at any point, another call finishes the job.
 */
export async function activateNewDirectory(disk: Disk): Promise<void> {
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
