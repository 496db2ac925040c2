import type { Disk } from './disk.ts';
import { parentOf } from './disk-path.ts';

const temporarySuffix = '.tmp';

/**
 * Replaces a small file atomically: writes and syncs a temporary file, renames it, and syncs the directory. Durable
 * when it resolves. Calls on one path must not overlap.
 */
export async function replaceFile(disk: Disk, path: string, content: Uint8Array): Promise<void> {
  const temporary = path + temporarySuffix;
  await disk.writeWhole(temporary, content);
  await disk.rename(temporary, path);
  await disk.syncDirectory(parentOf(path));
}

/** Removes what a crash in `replaceFile` left behind. */
export async function removeTemporary(disk: Disk, path: string): Promise<void> {
  if (await disk.exists(path + temporarySuffix)) await disk.remove(path + temporarySuffix);
}
