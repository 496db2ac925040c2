// The files of this package are in its folder, or inside the single executable.
import { readdirSync, readFileSync } from 'node:fs';

/** Where the files seem to be in the executable. */
export const executableRoot = '/:rollcall:/';
/** The asset with the names of all others, one a line. */
export const assetList = 'assets.txt';

export function isInExecutable(path: string): boolean {
  return path.startsWith(executableRoot);
}

/** Do not write into the result: it may be memory of the executable. */
export function readPackageFile(path: string): Buffer {
  if (!isInExecutable(path)) return readFileSync(path);
  const asset = process.getBuiltinModule('node:sea').getRawAsset(path.slice(executableRoot.length));
  return Buffer.from(asset as ArrayBuffer);
}

export function listPackageFolder(folder: string): string[] {
  if (!isInExecutable(folder)) return readdirSync(folder);
  const prefix = `${folder.slice(executableRoot.length)}/`;
  const names = String(readPackageFile(executableRoot + assetList)).split('\n');
  return names.flatMap((name) => (name.startsWith(prefix) ? [name.slice(prefix.length)] : []));
}
